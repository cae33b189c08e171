//! The shrinker's log accounts for the counterexample, and changes nothing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use testimony_checker::models::counter::{Counter, CounterInput, CounterOutput};
use testimony_checker::{Budget, ShrinkLog, Verdict, check, decide};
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
fn the_passes_account_for_every_operation() {
    let model = Counter::new(0);
    let history = reads(&[1, 1, 0, 1, 1, 1]);
    let budget = Budget::for_tests();
    let (judgement, log) = decide(&model, &history, &budget).conclude_with_log();
    assert_eq!(
        format!("{judgement:?}"),
        format!("{:?}", check(&model, &history, &budget))
    );
    let Verdict::Illegal(found) = judgement.verdict else {
        panic!("a read is stale")
    };
    let removed: Vec<_> = log
        .passes
        .iter()
        .map(|row| (row.name, row.removed))
        .collect();
    assert_eq!(removed, [("measure", 0), ("cut", 3), ("relax", 1)]);
    for row in &log.passes {
        assert_eq!(row.tried, row.accepted + row.refused, "{log}");
        assert!(row.steps > 0 && !row.out_of_budget, "{log}");
    }
    assert_eq!(log.kept.len(), found.operations.operations().len());
    assert_eq!(log.kept.len(), 7 - 3 - 1);
    assert!(
        log.kept[0].reason.starts_with("it may change the state"),
        "{log}"
    );
    assert_eq!(log.kept[2].reason, "without it the rest is linearizable");
}

#[test]
fn a_stopped_shrinker_says_so() {
    let model = Counter::new(0);
    let history = reads(&[1, 0, 1]);
    let stop = Arc::new(AtomicBool::new(false));
    let budget = Budget {
        stop: Some(stop.clone()),
        ..Budget::for_tests()
    };
    let decision = decide(&model, &history, &budget);
    stop.store(true, Ordering::Relaxed);
    let (_, log) = decision.conclude_with_log();
    assert!(log.to_string().contains("(out of budget)"), "{log}");
}

#[test]
fn a_legal_history_has_an_empty_log() {
    let (_, log) = decide(&Counter::new(0), &reads(&[1]), &Budget::for_tests()).conclude_with_log();
    assert_eq!(log, ShrinkLog::default());
}
