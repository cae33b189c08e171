//! More questions of the same history: how stale its answers are, and which weaker promises it
//! keeps. Asked when a history is not linearizable, so that a person learns how bad it is.
//!
//! Registers, compare-and-set registers and maps are covered, logs, sets and counters. An answer of
//! a register can be found stale if it shows a value which only one operation can have made. Values
//! that several operations may have made (`null`, where keys are removed) are counted and left out.
//! Logs, sets and counters show which updates were carried out.
//!
//! The deciders of [`promises`](crate::promises) judge the guarantees, within a few steps.
//!
//! # Time
//!
//! Everything is measured from call to return as the recording has it: in nanoseconds where every
//! event has a time and times never go backwards, in events otherwise (see [`Unit`]).

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use testimony_core::{Model as Kind, RecordedHistory, Value};

pub use crate::consistency::examination::{
    Answer, Answers, Bucket, Counted, Delta, Doubt, Examination, Example, Guarantees, Missing,
    StaleRead, Staleness, Unit,
};
use crate::consistency::findings::Findings;
use crate::consistency::time::{slack_of, spans_with_slack};
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::promises::guarantees::guarantees;
use crate::spec::partition::malformed;

/// The most operations that are examined, so that it is done within seconds and a gigabyte.
const MOST_OPERATIONS: usize = 2_000_000;

/// The search for the guarantees. It leaves them unknown once its flag is raised.
pub type GuaranteeSearch<'a> = &'a dyn Fn(Option<Arc<AtomicBool>>) -> Guarantees;

/// Examines a recorded history of registers, maps, logs, sets or counters. Each key starts as
/// `initial`. O(n log n) time and O(n) memory in the number of operations and the length of all
/// answers, whatever the verdict, and a bounded search.
///
/// If the history was read with a `clock_error`, in nanoseconds, each lag is the least that the
/// clocks allow. `within` runs the only part that searches, so that the caller can put a time limit
/// on it.
///
/// # Errors
/// A text that says why the history cannot be examined: another model, an operation that makes no
/// sense to the model, or too many operations.
pub fn examine(
    model: Kind,
    initial: Option<&Value>,
    history: &RecordedHistory,
    clock_error: u64,
    within: &dyn Fn(GuaranteeSearch<'_>) -> Guarantees,
) -> Result<Examination, String> {
    covers(model, history.operations().len())?;
    if let Some(problem) = malformed(history) {
        return Err(problem);
    }
    let examiner = for_object!(model, B => B::EXAMINER).ok_or_else(|| not_read(model))?;
    let (unit, spans) = spans_with_slack(history, slack_of(clock_error));
    let mut found = Findings::new(history, &spans);
    found.has_clock_error = clock_error > 0;
    let counted = examiner(initial, &mut found)?;
    let judge = |worst: &[_]| within(&|stop| guarantees(model, initial, history, worst, stop));
    Ok(found.conclude(unit, counted, &judge))
}

fn not_read(model: Kind) -> String {
    format!("staleness and session guarantees need reads, and the model {model} has none")
}

/// Whether a history of this model and length is examined at all.
///
/// # Errors
/// A text that says why not.
pub fn covers(model: Kind, operations: usize) -> Result<(), String> {
    for_object!(model, B => B::EXAMINER).ok_or_else(|| not_read(model))?;
    if operations > MOST_OPERATIONS {
        return Err(format!(
            "the history has {operations} operations, and more than {MOST_OPERATIONS} take too long"
        ));
    }
    Ok(())
}
