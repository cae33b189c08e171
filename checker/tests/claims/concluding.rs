//! Concluding a decision gives the judgement of a whole check, and a stop leaves its verdict.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use testimony_checker::models::counter::{Counter, CounterInput, CounterOutput};
use testimony_checker::{Budget, check, decide};
use testimony_history::History;

/// One addition, and reads that return these numbers.
fn reads(numbers: &[i128]) -> History<CounterInput, CounterOutput> {
    let mut history = History::builder();
    let add = history.invoke(1, CounterInput::Add(1));
    history.complete(add, CounterOutput::Done);
    for &number in numbers {
        let read = history.invoke(2, CounterInput::Read);
        history.complete(read, CounterOutput::Value(number));
    }
    history.finish()
}

#[test]
fn a_concluded_decision_has_the_shrunk_counterexample_of_a_check() {
    let model = Counter::new(0);
    let history = reads(&[1, 1, 0, 1, 1, 1]);
    let budget = Budget::for_tests();
    let (judgement, _) = decide(&model, &history, &budget).conclude_with_preface();
    assert_eq!(
        format!("{judgement:?}"),
        format!("{:?}", check(&model, &history, &budget))
    );
    let found = judgement.verdict.counterexample().expect("a read is stale");
    assert_eq!(found.operations.operations().len(), 3);
}

#[test]
fn a_stopped_shrinker_leaves_the_history_illegal() {
    let model = Counter::new(0);
    let history = reads(&[1, 0, 1]);
    let stop = Arc::new(AtomicBool::new(false));
    let budget = Budget {
        stop: Some(stop.clone()),
        ..Budget::for_tests()
    };
    let decision = decide(&model, &history, &budget);
    stop.store(true, Ordering::Relaxed);
    assert!(decision.conclude().verdict.counterexample().is_some());
}
