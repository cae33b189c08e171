//! Finds the final reads of a history: those after its last update, its last heal and a quiet time.
//!
//! [`LastUpdates`] decides which reads follow the updates, for verdicts and for the counts of
//! losses. [`FinalStretch`] adds the quiet time, which only the one-pass promises have.

use std::time::Duration;

use testimony_core::compact::{Action, Fate, NEVER, Row};
use testimony_core::{CompactHistory, Position};

use super::inspection::{Inspection, operations, row};
use crate::promises::timed::{call_time, return_time};

/// The shortest wait between the last update or heal and the final reads, if the promise names
/// none; in nanoseconds.
pub(crate) const QUIET_MIN: u64 = 1_000_000_000;

const NO_READ_AFTER_UPDATES: &str = "no read completed after the last update. End the test with a \
                                     quiet time, and then read every key at every node";

/// Where the updates of a history end: at a return, or at the call of one of unknown outcome.
#[derive(Clone, Copy, Default)]
pub(crate) struct LastUpdates {
    end: Option<Position>,
    /// The last update of the client whose updates end latest.
    own: u32,
    /// The position of the last update's end, ignoring the client whose updates end latest.
    others: Option<Position>,
}

/// Where the final reads of a history begin.
#[derive(Clone, Copy)]
pub(super) struct FinalStretch {
    /// The reads from this operation on are final, if they follow all updates.
    from: u32,
    updates: LastUpdates,
    /// A value that was read before this position has had the quiet time to spread.
    pub(super) quiet_start: Position,
}

fn is_read(row: &Row) -> bool {
    matches!(row.action, Action::Read | Action::Poll | Action::Contains)
}

fn is_update(row: &Row) -> bool {
    use Action::{Add, Append, Cas, Remove, Send, Write};
    matches!(row.action, Add | Append | Remove | Write | Cas | Send) && row.fate != Fate::Failed
}

impl LastUpdates {
    pub(crate) fn find(history: &CompactHistory) -> Self {
        let mut last = LastUpdates::default();
        for (op, update) in operations(history).filter(|(_, row)| is_update(row)) {
            let end = Some(if update.returned == NEVER {
                update.called
            } else {
                update.returned
            });
            if last.end.is_some() && history.client(op) == history.client(last.own) {
                last.end = last.end.max(end);
                last.own = op;
            } else if end > last.end {
                last.others = last.end;
                last.end = end;
                last.own = op;
            } else {
                last.others = last.others.max(end);
            }
        }
        last
    }

    /// Whether all updates precede `read`, in real time or in its client's own order.
    pub(crate) fn are_before(self, history: &CompactHistory, read: u32) -> bool {
        let called = Some(row(history, read).called);
        let is_own = || read > self.own && history.client(read) == history.client(self.own);
        called > self.end || (called > self.others && is_own())
    }

    fn later_reads(self, history: &CompactHistory) -> Vec<u32> {
        let reads = operations(history).filter(|(_, row)| is_read(row) && row.fate.happened());
        let reads = reads.map(|(op, _)| op);
        reads.filter(|&op| self.are_before(history, op)).collect()
    }
}

/// The answered reads and polls that were invoked after the last update, by their numbers.
pub fn last_reads(history: &CompactHistory) -> Vec<usize> {
    let reads = LastUpdates::find(history).later_reads(history);
    reads.into_iter().map(|op| op as usize).collect()
}

impl FinalStretch {
    /// A stretch in which no read is final.
    pub(super) fn none() -> Self {
        FinalStretch {
            from: u32::MAX,
            updates: LastUpdates::default(),
            quiet_start: 0,
        }
    }

    /// Finds where the final reads begin: those that came so long after the last update that the
    /// replicas must have converged. Also counts them for the report.
    ///
    /// # Errors
    /// Says why there are none, and what helps.
    pub(super) fn find(inspection: &mut Inspection<'_>) -> Result<Self, String> {
        let history = inspection.history;
        let updates = LastUpdates::find(history);
        let later_reads = updates.later_reads(history);
        if later_reads.is_empty() {
            return Err(NO_READ_AFTER_UPDATES.to_owned());
        }

        // An index that the caller names overrides the quiet time.
        let named_index = inspection.circumstances.final_from;
        let first_read = match named_index {
            Some(index) => first_read_from_index(history, &later_reads, index)?,
            None => first_late_or_marked_read(inspection, &later_reads)?,
        };
        let first_call = row(history, first_read).called;
        let quiet_start = match named_index {
            Some(_) => first_call,
            None => updates.end.unwrap_or(0).min(first_call),
        };

        let stretch = FinalStretch {
            from: first_read,
            updates,
            quiet_start,
        };
        stretch.count_reads(inspection);
        Ok(stretch)
    }

    /// Notes in the census where the final reads begin, and how many were answered and unanswered.
    fn count_reads(&self, inspection: &mut Inspection<'_>) {
        let history = inspection.history;
        let reads = (0..)
            .zip(history.rows())
            .skip(self.from as usize)
            .filter(|&(op, row)| is_read(row) && self.has(history, op));
        let answered = reads.clone().filter(|(_, row)| row.fate.happened()).count() as u64;
        let unanswered = reads.count() as u64 - answered;
        inspection.census.final_reads = Some((answered, unanswered));
        inspection.census.final_from = Some(history.index(self.from as usize));
    }

    pub(super) fn has(&self, history: &CompactHistory, read: u32) -> bool {
        read >= self.from && self.updates.are_before(history, read)
    }
}

/// Finds the first of the `reads` whose index in the history is at least `index`.
fn first_read_from_index(
    history: &CompactHistory,
    reads: &[u32],
    index: u64,
) -> Result<u32, String> {
    reads
        .iter()
        .copied()
        .find(|&op| history.index(op as usize) >= index)
        .ok_or_else(|| NO_READ_AFTER_UPDATES.to_owned())
}

/// Finds the first of the `reads` after the quiet time. If none came late enough, one that is
/// marked as final is taken at its word.
fn first_late_or_marked_read(inspection: &Inspection<'_>, reads: &[u32]) -> Result<u32, String> {
    let marked_final: Vec<u32> = reads
        .iter()
        .copied()
        .filter(|&op| is_marked_after_heal(inspection, op))
        .collect();
    first_read_after_quiet_time(inspection, reads, &marked_final)
        .or_else(|why| marked_final.first().copied().ok_or(why))
}

/// Whether a read is marked as final, and follows the last heal. A mark can shorten the quiet time,
/// but correct replicas may differ for as long as a fault lasts.
fn is_marked_after_heal(inspection: &Inspection<'_>, read: u32) -> bool {
    let circumstances = inspection.circumstances;
    let index = inspection.history.index(read as usize);
    let is_healed = match call_time(inspection.history, read as usize) {
        Some(called) => called >= circumstances.healed_at,
        None => circumstances.healed_at != u64::MAX,
    };
    is_healed && circumstances.marked.binary_search(&index).is_ok()
}

/// Finds the first read that began after the replicas had been given time to converge, counted from
/// the last update or fault. The error tells the user why no read qualifies.
fn first_read_after_quiet_time(
    inspection: &Inspection<'_>,
    reads: &[u32],
    reads_marked_final: &[u32],
) -> Result<u32, String> {
    let history = inspection.history;
    require_faults_healed(inspection)?;
    let promised_wait = inspection.promise.quiet_time().map(saturating_nanos);
    let Some(last_call) = last_read_call_time(history, reads) else {
        return first_read_without_times(reads, promised_wait);
    };

    // Unless the user names a wait, give the replicas half of the time up to the last read.
    let quiet_start = quiet_start_time(inspection);
    let longest_wait = last_call.saturating_sub(quiet_start);
    let required_wait = promised_wait.unwrap_or((longest_wait / 2).max(QUIET_MIN));
    let first_late = first_call_after_wait(history, reads, quiet_start, required_wait);

    // A read that the test marked as final need wait only the minimum.
    let least_wait = promised_wait.unwrap_or(QUIET_MIN);
    let first_marked = first_call_after_wait(history, reads_marked_final, quiet_start, least_wait);

    let first = first_late.into_iter().chain(first_marked).min();
    first.ok_or_else(|| describe_short_wait(longest_wait, required_wait))
}

/// Fails if a fault lasted until the end of the history.
fn require_faults_healed(inspection: &Inspection<'_>) -> Result<(), String> {
    if inspection.circumstances.healed_at == u64::MAX {
        let why = "a fault was never healed, so no read is final. Heal every fault before the \
                   last reads";
        return Err(why.to_owned());
    }
    Ok(())
}

/// Converts a duration to nanoseconds, or to `u64::MAX` if they do not fit.
fn saturating_nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// When the last read of a whole object began. A `contains` counts only if there is no such read.
fn last_read_call_time(history: &CompactHistory, reads: &[u32]) -> Option<u64> {
    let last_read = reads
        .iter()
        .rfind(|&&op| row(history, op).action != Action::Contains)
        .or(reads.last())?;
    call_time(history, *last_read as usize)
}

/// Picks the first final read of a history without times, which works only if no wait is required.
fn first_read_without_times(reads: &[u32], promised_wait: Option<u64>) -> Result<u32, String> {
    if promised_wait == Some(0) {
        return Ok(reads[0]);
    }
    let why = "the history has no times, which would show its final reads. If the reads \
               after the last update are final, promise \"eventual 0s\"";
    Err(why.to_owned())
}

/// Finds the first of the `reads` that began at least `wait` nanoseconds after `start`.
fn first_call_after_wait(
    history: &CompactHistory,
    reads: &[u32],
    start: u64,
    wait: u64,
) -> Option<u32> {
    let earliest = start.saturating_add(wait);
    reads
        .iter()
        .copied()
        .find(|&op| call_time(history, op as usize).is_some_and(|time| time >= earliest))
}

/// Tells the user that the test did not wait long enough before its last read.
fn describe_short_wait(longest_nanos: u64, required_nanos: u64) -> String {
    let longest = Duration::from_nanos(longest_nanos).as_millis();
    let required = Duration::from_nanos(required_nanos).as_millis();
    format!(
        "no read is final: the last one was invoked {longest} ms after the last update or \
         heal, and the quiet time is {required} ms. Wait longer before the last reads, or name a \
         shorter time, as in --promise \"eventual {longest}ms\""
    )
}

/// Returns the time at which the last update ended or the last fault was healed, plus the error of
/// two clocks; 0 if there is neither.
fn quiet_start_time(inspection: &Inspection<'_>) -> u64 {
    let history = inspection.history;
    let circumstances = inspection.circumstances;

    // If the promise demands no wait, it is enough that a read follows every update by position.
    let demands_wait = inspection.promise.quiet_time() != Some(Duration::ZERO);
    let update_ends = operations(history)
        .filter(|(_, row)| is_update(row) && demands_wait)
        .filter_map(|(op, _)| {
            return_time(history, op as usize).or(call_time(history, op as usize))
        });
    let healed_at = Some(circumstances.healed_at).filter(|time| *time > 0);
    let slack = circumstances.clock_error.saturating_mul(2);
    update_ends
        .chain(healed_at)
        .max()
        .map_or(0, |time| time.saturating_add(slack))
}
