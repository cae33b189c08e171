//! The decider of each promise agrees with its definition, on histories and on counterexamples.

use std::collections::BTreeSet;
use std::time::Duration;

use prerequisites::history_seeds;
use testimony_checker::examination::examine;
use testimony_checker::promises::Inquiry;
use testimony_checker::{Budget, Reason, Standing, Verdict};
use testimony_history::{Model, Promise, RecordedHistory, Value};

use crate::promised::definitions::keeps;
use crate::promised::{clock_error, history, replicated, rounds};

fn agrees_with_the_definitions(model: Model) {
    let mut promises = match model {
        // Only objects with views are judged across keys.
        Model::Queue | Model::Mutex => Promise::all_for(model).split_off(1),
        _ => Promise::all_for(model),
    };
    promises.retain(|it| !testimony_checker::promises::one_pass::covers(*it));
    // For each promise: histories that keep it without being linearizable, and that break it.
    let mut counts = vec![[0, 0]; promises.len()];
    for seed in history_seeds(60, promises.len() as u64) {
        let (initial, history) = history(model, seed);
        let (budget, error) = (Budget::for_tests(), clock_error(seed));
        let inquiry = Inquiry::with_clock_error(model, Some(&initial), &history, &budget, error);
        for (promise, counts) in promises.iter().zip(&mut counts) {
            let promise = match *promise {
                Promise::Stale(_) => Promise::Stale(Duration::from_nanos(1 + seed % 7)),
                Promise::Lease(_) => Promise::Lease(Duration::from_nanos(1 + seed % 11)),
                other => other,
            };
            let verdict = inquiry.judge(promise).verdict;
            let keeps = |history| keeps(model, &initial, history, (promise, error));
            let agrees = match &verdict {
                Verdict::Linearizable(witness) => {
                    counts[0] += u32::from(
                        witness.partitions.is_empty()
                            || promise == Promise::Linearizable
                            || promise.is_of_delivery(),
                    );
                    keeps(&history)
                }
                Verdict::Illegal(found) => {
                    counts[1] += 1;
                    !keeps(&found.operations) && !keeps(&history)
                }
                Verdict::Undecided(why) => {
                    matches!(why.reason, Reason::Untested(_)) && keeps(&history)
                }
            };
            assert!(
                agrees,
                "{model} from {initial}, {promise}, seed {seed}:\n{history:?}\n{verdict:?}"
            );
        }
    }
    assert!(
        counts.iter().flatten().all(|&count| count > 0),
        "{model}: {counts:?}"
    );
}

#[test]
fn promises_of_registers_are_judged_as_defined() {
    agrees_with_the_definitions(Model::Register);
}

#[test]
fn promises_of_cas_registers_are_judged_as_defined() {
    agrees_with_the_definitions(Model::CasRegister);
}

#[test]
fn promises_of_maps_are_judged_as_defined() {
    agrees_with_the_definitions(Model::Kv);
}

#[test]
fn promises_of_counters_are_judged_as_defined() {
    agrees_with_the_definitions(Model::Counter);
}

#[test]
fn promises_of_sets_are_judged_as_defined() {
    agrees_with_the_definitions(Model::Set);
}

#[test]
fn promises_of_logs_are_judged_as_defined() {
    agrees_with_the_definitions(Model::Log);
}

#[test]
fn promises_of_queues_are_judged_as_defined() {
    agrees_with_the_definitions(Model::Queue);
}

#[test]
fn promises_of_locks_are_judged_as_defined() {
    agrees_with_the_definitions(Model::Mutex);
}

#[test]
fn the_work_on_unique_values_grows_with_the_length_of_a_history() {
    for promise in [Promise::Sequential, Promise::Causal] {
        let judge = |operations, has_bug| {
            let history = replicated(promise, operations, has_bug);
            Inquiry::of(Model::Kv, None, &history, &Budget::for_tests()).judge(promise)
        };
        let [short, long] = [1_000, 10_000].map(|operations| judge(operations, false));
        assert!(matches!(&long.verdict, Verdict::Linearizable(it) if it.partitions.is_empty()));
        assert!(
            long.steps < 15 * short.steps,
            "{promise}: {} and {}",
            short.steps,
            long.steps
        );
        let broken = judge(10_000, true);
        let found = broken.verdict.counterexample().expect("a key was emptied");
        let (shown, steps) = (found.operations.operations().len(), broken.steps);
        assert!(shown <= 4 && steps < 2 * long.steps, "{shown}, {steps}");
    }
}

/// Each promise that both the quick examination and its decider settle, with their two answers.
fn both(model: Model, initial: &Value, history: &RecordedHistory) -> Vec<(Promise, [Standing; 2])> {
    let examination = examine(model, Some(initial), history).expect("it is covered");
    let inquiry = Inquiry::of(model, Some(initial), history, &Budget::for_tests());
    let mut both = Vec::from_iter(
        examination
            .guarantees
            .by_promise()
            .map(|(promise, answer)| {
                (
                    promise,
                    [answer.standing(), inquiry.judge(promise).verdict.standing()],
                )
            }),
    );
    both.retain(|it| !it.1.contains(&Standing::Undecided));
    both
}

/// The two define the session guarantees alike as long as every answer shows updates that had
/// returned; `docs/reference/staleness.md` lists how they differ otherwise.
#[test]
fn the_examination_and_the_promises_agree_on_one_key() {
    let mut seen = BTreeSet::new();
    for model in [Model::Register, Model::Counter, Model::Set, Model::Log] {
        for seed in history_seeds(60, 4) {
            let (initial, history) = rounds(model, seed);
            for (promise, [quick, decided]) in both(model, &initial, &history) {
                assert_eq!(
                    quick, decided,
                    "{model}, {promise}, seed {seed}:\n{history:?}"
                );
                seen.insert((promise.to_string(), quick.name()));
            }
        }
    }
    assert_eq!(
        seen.len(),
        10,
        "each of five promises held and broke: {seen:?}"
    );
}

/// Only a promise follows a session past an unknown outcome, so it may find more.
#[test]
fn both_decide_sequential_consistency_alike_on_any_history_of_one_key() {
    let mut seen = BTreeSet::new();
    for model in [
        Model::CasRegister,
        Model::Kv,
        Model::Counter,
        Model::Set,
        Model::Log,
    ] {
        for seed in history_seeds(60, 5) {
            let (initial, history) = history(model, seed);
            let all = history.operations();
            if all.iter().any(|it| it.input.key != all[0].input.key) {
                continue;
            }
            let goes_on = all
                .iter()
                .any(|it| history.client(it.process) != it.process);
            if let [(Promise::Sequential, [quick, decided]), ..] =
                both(model, &initial, &history)[..]
            {
                let agrees = quick == decided || (goes_on && decided == Standing::Broken);
                assert!(agrees, "{model}, seed {seed}:\n{history:?}");
                seen.insert(quick.name());
            }
        }
    }
    assert_eq!(seen.len(), 2, "it held and broke");
}
