//! The axis on which lags are measured: nanoseconds, or events where times cannot be trusted.

use testimony_core::{Outcome, RecordedHistory};

use super::examination::Unit;
use crate::spec::operations::Recorded;

/// A point in time: nanoseconds, or an event's position if the recorded times cannot be trusted.
pub(crate) type Moment = i64;

/// A moment before all others.
pub(crate) const DAWN: Moment = Moment::MIN;

/// A moment after all others.
pub(crate) const NEVER: Moment = Moment::MAX;

/// When an operation was called and when it ended, on the axis that everything is measured on.
pub(crate) type Span = (Moment, Option<Moment>);

/// How much later than its time a return ranks, if each clock may be wrong by `clock_error`
/// nanoseconds.
pub(crate) fn slack_of(clock_error: u64) -> Moment {
    Moment::try_from(clock_error)
        .unwrap_or(Moment::MAX)
        .min(Moment::MAX / 8)
        * 2
}

/// The spans of all operations, whose returns were ranked `slack` nanoseconds later than their
/// times. An unknown operation has no end.
pub(crate) fn spans_with_slack(history: &RecordedHistory, slack: Moment) -> (Unit, Vec<Span>) {
    let operations = history.operations();
    let by_time: Option<Vec<Span>> = operations.iter().map(|op| timed(op, slack)).collect();
    if let Some(spans) = by_time
        && never_backwards(history, &spans)
    {
        return (Unit::Nanoseconds, spans);
    }
    let ranked = |op: &Recorded| (op.called.into(), ended(op).map(Into::into));
    (Unit::Events, operations.iter().map(ranked).collect())
}

fn ended(operation: &Recorded) -> Option<testimony_core::Position> {
    match operation.outcome {
        Outcome::Completed(_) => operation.returned,
        Outcome::Failed | Outcome::Unknown => None,
    }
}

/// An operation's span in nanoseconds; `None` if its call or its completion has no time.
fn timed(operation: &Recorded, slack: Moment) -> Option<Span> {
    let moment = |time: Option<u64>| i64::try_from(time?).ok().filter(|&at| at < NEVER);
    let start = moment(operation.call.time)?;
    if ended(operation).is_none() {
        return Some((start, None));
    }
    let end = moment(operation.end?.time)?.saturating_add(slack);
    Some((start, Some(end.min(NEVER - 1))))
}

/// Whether times agree with positions, so that an order by time is one by position as well.
fn never_backwards(history: &RecordedHistory, spans: &[Span]) -> bool {
    let mut events: Vec<(u32, Moment)> = Vec::with_capacity(spans.len() * 2);
    for (operation, &(start, end)) in history.operations().iter().zip(spans) {
        events.push((operation.called, start));
        events.extend(ended(operation).zip(end));
    }
    events.sort_unstable();
    events.is_sorted_by_key(|&(_, moment)| moment)
}
