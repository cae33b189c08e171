//! The promises that are judged in one pass agree with brute force, and their counterexamples break
//! them too.

use std::time::Duration;

use prerequisites::history_seeds;
use testimony_checker::promises::one_pass::{Circumstances, judge};
use testimony_checker::{Reason, Verdict};
use testimony_history::{CompactHistory, Function as F, Kind, Model, Promise, Value};

use crate::scripted::{Step, oracles, recorded, steps};

const AT_ONCE: Option<Duration> = Some(Duration::ZERO);

/// `is_exact` says of which histories every violation has to be found.
fn agrees(
    (model, promise): (Model, Promise),
    keeps: &dyn Fn(&[Step]) -> bool,
    is_exact: fn(&[Step]) -> bool,
) {
    let mut counts = [0, 0];
    for seed in history_seeds(200, 8) {
        let mut steps = steps(model, seed);
        steps.retain(|it| promise != Promise::SetFull || it.f != F::Remove);
        let history = CompactHistory::of(model, &recorded(model, &steps));
        let mut circumstances = Circumstances::default();
        let (judgement, census) = judge(&history, promise, circumstances);
        let agrees = match &judgement.verdict {
            Verdict::Illegal(found) => {
                counts[1] += 1;
                circumstances.final_from = census.final_from;
                let again = CompactHistory::of(model, &found.operations);
                let again = judge(&again, promise, circumstances).0.verdict;
                !keeps(&steps) && matches!(again, Verdict::Illegal(_))
            }
            Verdict::Undecided(why) if !matches!(why.reason, Reason::Untested(_)) => false,
            verdict => {
                counts[0] += u32::from(matches!(verdict, Verdict::Linearizable(_)));
                !is_exact(&steps) || keeps(&steps)
            }
        };
        let verdict = judgement.verdict;
        assert!(agrees, "{promise}, seed {seed}:\n{steps:#?}\n{verdict:?}");
    }
    assert!(counts.iter().all(|it| *it >= 10), "{promise}: {counts:?}");
}

#[test]
fn sets_counters_and_registers_converge_as_defined() {
    for model in [Model::Set, Model::Counter, Model::Register] {
        let keeps = |steps: &[Step]| oracles::converges(model, steps);
        agrees((model, Promise::Eventual(AT_ONCE)), &keeps, |_| true);
    }
}

#[test]
fn set_full_is_judged_as_defined() {
    agrees((Model::Set, Promise::SetFull), &oracles::is_full, |_| true);
}

#[test]
fn ids_are_judged_as_defined() {
    agrees(
        (Model::UniqueIds, Promise::Unique),
        &oracles::are_unique,
        |_| true,
    );
}

#[test]
fn streams_are_judged_as_defined() {
    agrees(
        (Model::Stream, Promise::Stream(AT_ONCE)),
        &oracles::streams,
        |_| true,
    );
}

/// Each refusal and each unknown outcome is explained by itself, so together they may excuse more
/// than one order of all calls does.
#[test]
fn locks_with_several_holds_are_linearizable_unless_they_are_accused() {
    let is_plain = |steps: &[Step]| {
        let is_plain = |it: &Step| it.ending != Kind::Info && it.answer != Value::Bool(false);
        steps.iter().all(is_plain)
    };
    for promise in [
        Promise::Semaphore(1),
        Promise::Semaphore(2),
        Promise::Reentrant,
    ] {
        let keeps = |steps: &[Step]| oracles::locks(promise, steps);
        agrees((Model::Mutex, promise), &keeps, is_plain);
    }
}
