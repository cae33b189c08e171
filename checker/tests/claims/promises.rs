//! The decider of each promise agrees with its definition, on histories and on counterexamples.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use prerequisites::history_seeds;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use testimony_checker::examination::{Answer, Doubt};
use testimony_checker::promises::Inquiry;
use testimony_checker::{Budget, Reason, Standing, Verdict};
use testimony_history::{
    Answer as Recorded, Call, Function, Model, Promise, RecordedHistory, Value,
};

use crate::examination::examined;
use crate::promised::definitions::keeps;
use crate::promised::{clock_error, history, replicated};

fn agrees_with_the_definitions(model: Model) {
    let mut promises = match model {
        // Only objects with views are judged across keys.
        Model::Queue | Model::Mutex => Promise::all_for(model).split_off(1),
        _ => Promise::all_for(model),
    };
    promises.retain(|promise| !testimony_checker::promises::one_pass::covers(*promise));
    // For each promise: histories that keep it without being linearizable, and that break it.
    let mut counts = vec![[0, 0]; promises.len()];
    for seed in history_seeds(60, promises.len() as u64) {
        let (initial, history) = history(model, seed);
        let budget = Budget::for_tests();
        let error = clock_error(seed);
        let inquiry = Inquiry::of(model, Some(&initial), &history, &budget, error);
        for (promise, counts) in promises.iter().zip(&mut counts) {
            let promise = match *promise {
                Promise::Stale(_) => Promise::Stale(Duration::from_nanos(1 + seed % 7)),
                Promise::Lease(_) => Promise::Lease(Duration::from_nanos(1 + seed % 11)),
                other => other,
            };
            let verdict = inquiry.judge(promise).verdict;
            let keeps = |part: &RecordedHistory| {
                keeps(model, &initial, &history, part.operations(), promise, error)
            };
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

/// A client finds the key present by a swap that needs the empty text which it appends afterwards.
#[test]
fn an_append_without_an_answer_has_no_view_under_a_session_guarantee() {
    let (initial, history) = history(Model::Kv, 1024);
    let promise = Promise::MonotonicReads;
    let whole = history.operations();
    assert!(keeps(Model::Kv, &initial, &history, whole, promise, 0));
    let inquiry = Inquiry::of(Model::Kv, Some(&initial), &history, &Budget::for_tests(), 0);
    assert!(inquiry.judge(promise).verdict.holds());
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
fn the_promises_beside_a_violation_stand_as_defined() {
    let mut seen = BTreeSet::new();
    for model in [Model::CasRegister, Model::Kv, Model::Counter, Model::Set] {
        let mut promises = Promise::all_for(model);
        promises.retain(|promise| !testimony_checker::promises::one_pass::covers(*promise));
        for (seed, &asked) in history_seeds(40, promises.len() as u64).zip(promises.iter().cycle())
        {
            let (initial, history) = history(model, seed);
            let error = clock_error(seed);
            let inquiry = Inquiry::of(model, Some(&initial), &history, &Budget::for_tests(), error);
            if inquiry.judge(asked).verdict.holds() {
                continue;
            }
            for (promise, standing) in inquiry.others(asked) {
                let is_kept = keeps(
                    model,
                    &initial,
                    &history,
                    history.operations(),
                    promise,
                    error,
                );
                let wrong = if is_kept {
                    Standing::Violated
                } else {
                    Standing::Holds
                };
                assert_ne!(
                    standing, wrong,
                    "{model}, {promise} beside {asked}, seed {seed}"
                );
                seen.insert(standing.name());
            }
        }
    }
    assert_eq!(seen.len(), 3, "{seen:?}");
}

#[test]
fn counters_that_only_grow_are_judged_as_defined_across_keys() {
    let mut counts = [0, 0];
    for seed in history_seeds(400, 2) {
        // Each read misses some adds, which may be those of its own client.
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let mut history = RecordedHistory::builder();
        let mut adds = [Vec::new(), Vec::new()];
        for _ in 0..6 {
            let number: u8 = random.random_range(0..2);
            let of_key = &mut adds[usize::from(number)];
            let mut answer = Recorded::default();
            let (f, value) = if of_key.is_empty() || random.random_bool(0.4) {
                of_key.push(random.random_range(1..4));
                (Function::Add, of_key.last().copied().map(Value::Int))
            } else {
                let seen = of_key
                    .iter()
                    .map(|add| add * i64::from(random.random_bool(0.7)));
                answer.value = Some(Value::Int(seen.sum()));
                (Function::Read, None)
            };
            let key = Some(Value::Int(number.into()));
            let op = history.invoke(random.random_range(0..2), Call { f, key, value });
            history.complete(op, answer);
        }
        let history = history.finish();

        let zero = Value::Int(0);
        for promise in [Promise::Sequential, Promise::Causal] {
            let inquiry = Inquiry::of(Model::Counter, None, &history, &Budget::for_tests(), 0);
            let holds = inquiry.judge(promise).verdict.holds();
            let all = history.operations();
            let is_kept = keeps(Model::Counter, &zero, &history, all, promise, 0);
            assert_eq!(holds, is_kept, "{promise}, seed {seed}:\n{history:?}");
            counts[usize::from(holds)] += 1;
        }
    }
    assert!(counts.iter().all(|&count| count > 0), "{counts:?}");
}

#[test]
fn an_element_at_another_offset_of_a_long_log_breaks_sequential_consistency_at_once() {
    let mut history = RecordedHistory::builder();
    let appends = (0..3_000).map(|number| (Function::Append, number, number));
    for (process, (f, value, result)) in (0..).zip(appends.chain([(Function::Read, 1_000, 999)])) {
        let value = Some(Value::Int(value));
        let op = history.invoke(
            process % 10,
            Call {
                f,
                key: None,
                value,
            },
        );
        let answer = Recorded {
            result: Some(Value::Int(result)),
            ..Recorded::default()
        };
        history.complete(op, answer);
    }
    let history = history.finish();

    let inquiry = Inquiry::of(Model::Log, None, &history, &Budget::for_tests(), 0);
    let judged = inquiry.judge(Promise::Sequential);
    let found = judged
        .verdict
        .counterexample()
        .expect("999 has two offsets");
    assert_eq!(found.explanation.marked.len(), 2);
    assert!(judged.steps < 100_000, "{}", judged.steps);
}

#[test]
fn a_lost_add_of_a_long_counter_breaks_sequential_and_not_causal_consistency() {
    // In each round three clients add, and then each reads the total.
    let mut history = RecordedHistory::builder();
    let mut call = |process, f, value, total| {
        let key = None;
        let op = history.invoke(process, Call { f, key, value });
        let answer = Recorded {
            value: total,
            ..Recorded::default()
        };
        history.complete(op, answer);
    };
    for round in 1..=1_500 {
        let total = Value::Int(3 * round - i64::from(round > 1_400));
        for client in 0..3 {
            call(client, Function::Add, Some(Value::Int(1)), None);
        }
        for client in 0..3 {
            call(client, Function::Read, None, Some(total.clone()));
        }
    }
    let history = history.finish();

    let inquiry = Inquiry::of(Model::Counter, None, &history, &Budget::for_tests(), 0);
    let sequential = inquiry.judge(Promise::Sequential).verdict;
    let found = sequential.counterexample().expect("an add is missing");
    assert_eq!(found.explanation.marked.len(), 3);
    let headline = &found.explanation.headline;
    assert!(headline.starts_with("3 processes had added 4203") && headline.ends_with("4202"));
    let causal = inquiry.judge(Promise::Causal);
    assert!(
        causal.verdict.holds() && causal.steps < 200_000,
        "{causal:?}"
    );
}

#[test]
fn the_work_on_unique_values_grows_with_the_length_of_a_history() {
    for promise in [Promise::Sequential, Promise::Causal] {
        let judge = |operations, has_bug| {
            let history = replicated(promise, operations, 10, has_bug);
            Inquiry::of(Model::Kv, None, &history, &Budget::for_tests(), 0).judge(promise)
        };
        let [short, long] = [1_000, 10_000].map(|operations| judge(operations, false));
        assert!(
            matches!(&long.verdict, Verdict::Linearizable(witness) if witness.partitions.is_empty())
        );
        assert!(
            long.steps < 15 * short.steps,
            "{promise}: {} and {}",
            short.steps,
            long.steps
        );
        let broken = judge(10_000, true);
        let found = broken.verdict.counterexample().expect("a key was emptied");
        let shown = found.operations.operations().len();
        let steps = broken.steps;
        assert!(shown <= 4 && steps < 2 * long.steps, "{shown}, {steps}");
    }
}

#[test]
fn the_work_on_unique_values_does_not_grow_with_the_number_of_keys() {
    let [few, many] = [10, 300].map(|keys| {
        let history = replicated(Promise::Causal, 3_000, keys, false);
        Inquiry::of(Model::Kv, None, &history, &Budget::for_tests(), 0).judge(Promise::Causal)
    });
    assert!(few.verdict.holds() && many.verdict.holds());
    assert!(
        many.steps < 3 * few.steps / 2,
        "{} {}",
        few.steps,
        many.steps
    );
}

/// Two clients update, and a third asks a replica that is ten updates behind.
fn lagging(model: Model, updates: i64) -> RecordedHistory {
    let mut history = RecordedHistory::builder();
    let mut call = |process, f, value, answer| {
        let key = None;
        let op = history.invoke(process, Call { f, key, value });
        history.complete(op, answer);
    };
    let result = |result| Recorded {
        result: Some(result),
        ..Recorded::default()
    };
    for number in 0..updates {
        let client = number.unsigned_abs() % 2;
        let own = Some(Value::Int(number));
        if model == Model::Counter {
            call(
                client,
                Function::Add,
                Some(Value::Int(1)),
                Recorded::default(),
            );
            let total = Recorded {
                value: Some(Value::Int(0.max(number - 10))),
                ..Recorded::default()
            };
            call(2, Function::Read, None, total);
        } else if model == Model::Log {
            call(
                client,
                Function::Append,
                own.clone(),
                result(Value::Int(number)),
            );
            call(2, Function::Read, own, result(Value::Null));
        } else {
            call(client, Function::Add, own.clone(), Recorded::default());
            call(2, Function::Contains, own, result(Value::Bool(false)));
            let old = Some(Value::Int(number - 10));
            call(
                2,
                Function::Contains,
                old,
                result(Value::Bool(number >= 10)),
            );
        }
    }
    history.finish()
}

#[test]
fn the_work_on_a_lagging_counter_log_or_set_grows_with_the_length_of_its_history() {
    for model in [Model::Counter, Model::Log, Model::Set] {
        for promise in [Promise::Causal, Promise::MonotonicReads] {
            let [short, long] = [300, 3_000].map(|updates| {
                let history = lagging(model, updates);
                let judged =
                    Inquiry::of(model, None, &history, &Budget::for_tests(), 0).judge(promise);
                assert!(judged.verdict.holds(), "{model}, {promise}: {judged:?}");
                judged.steps
            });
            assert!(long < 15 * short, "{model}, {promise}: {short} and {long}");
        }
    }
}

#[test]
fn reads_that_lag_may_tell_the_order_of_concurrent_adds() {
    // The adds of each pair overlap, and each read is a pair behind and shows only the smaller.
    let mut history = RecordedHistory::builder();
    let call = |f, value| Call {
        f,
        key: None,
        value,
    };
    for pair in 0..500 {
        let amounts = if pair % 2 == 0 { [1, 10] } else { [10, 1] };
        let adds = [0, 1].map(|client| {
            history.invoke(
                client as u64,
                call(Function::Add, Some(Value::Int(amounts[client]))),
            )
        });
        for add in adds {
            history.complete(add, Recorded::default());
        }
        let read = history.invoke(2, call(Function::Read, None));
        let value = Some(Value::Int(0.max(11 * pair - 10)));
        history.complete(
            read,
            Recorded {
                value,
                ..Recorded::default()
            },
        );
    }
    let history = history.finish();
    let inquiry = Inquiry::of(Model::Counter, None, &history, &Budget::for_tests(), 0);
    let judged = inquiry.judge(Promise::Sequential);
    assert!(
        judged.verdict.holds() && judged.steps < 200_000,
        "{judged:?}"
    );
}

#[test]
fn an_inquiry_that_was_stopped_before_its_first_key_keeps_no_promise() {
    let history = replicated(Promise::Causal, 100, 10, false);
    let budget = Budget {
        stop: Some(Arc::new(AtomicBool::new(true))),
        ..Budget::for_tests()
    };
    let inquiry = Inquiry::of(Model::Kv, None, &history, &budget, 0);
    for promise in [Promise::Causal, Promise::ReadYourWrites] {
        let verdict = inquiry.judge(promise).verdict;
        assert!(matches!(verdict, Verdict::Undecided(why) if why.reason == Reason::Stopped));
    }
}

#[test]
fn an_examination_says_of_each_promise_what_its_decider_does() {
    let mut seen = BTreeSet::new();
    let mut open = 0;
    let seeds = history_seeds(30, 5);
    let models = [
        Model::CasRegister,
        Model::Kv,
        Model::Counter,
        Model::Set,
        Model::Log,
    ];
    for model in models {
        for seed in seeds.clone() {
            let (initial, history) = history(model, seed);
            let examination = examined(model, Some(&initial), &history).expect("it is covered");
            let inquiry = Inquiry::of(model, Some(&initial), &history, &Budget::for_tests(), 0);
            for (promise, answer) in examination.guarantees.by_promise() {
                let decided = inquiry.judge(promise).verdict.standing();
                let agrees = match answer {
                    Answer::Unknown {
                        why: Doubt::TooLong,
                        ..
                    } => {
                        open += 1;
                        true
                    }
                    Answer::Unknown { .. } => decided != Standing::Violated,
                    settled => settled.standing() == decided,
                };
                assert!(
                    agrees,
                    "{model}, {promise}, seed {seed}:\n{history:?}\n{answer:?}"
                );
                seen.insert((promise.to_string(), answer.standing().name()));
            }
        }
    }
    assert!(2 * open < seeds.count(), "{open} are open");
    seen.retain(|&(_, standing)| standing != Standing::Undecided.name());
    assert_eq!(seen.len(), 10, "each promise held and broke: {seen:?}");
}

#[test]
fn an_examination_of_a_long_history_judges_the_stretch_around_its_stalest_answer() {
    let mut history = RecordedHistory::builder();
    let mut call = |f, value, found| {
        let op = history.invoke(
            0,
            Call {
                f,
                key: None,
                value,
            },
        );
        let answer = Recorded {
            value: found,
            ..Recorded::default()
        };
        history.complete(op, answer);
    };
    for value in 0..20_000 {
        call(Function::Write, Some(Value::Int(value)), None);
    }
    call(Function::Read, None, Some(Value::Int(7)));
    let said = examined(Model::Register, None, &history.finish()).expect("it is covered");
    let own = &said.guarantees.read_your_writes;
    assert!(
        matches!(own, Answer::Broken { example, .. } if example.direct),
        "{own:?}"
    );
    let reads = &said.guarantees.monotonic_reads;
    assert!(
        matches!(
            reads,
            Answer::Unknown {
                why: Doubt::TooLong,
                ..
            }
        ),
        "{reads:?}"
    );
}
