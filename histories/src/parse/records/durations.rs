//! Operations that have one time and a duration. A log may stamp them when they end, and may count
//! the duration in another unit than the time.
//!
//! A client makes one call at a time, so the first records show which reading fits.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::layout::Layout;
use super::record::Record;
use crate::account::ledger::Ledger;
use crate::account::{Concern, Doubt};
use crate::reading::definition::Entry;
use crate::reading::fields::{Part, Unit};

/// An operation of the sample, with its time taken for its start.
struct SampledSpan<'a> {
    client: Option<&'a Value>,
    time: i128,
    duration: i128,
}

/// Decides whether the one timestamp of a record with a duration is its start or its end. It is the
/// end if only that keeps each client's calls from overlapping. Raises a doubt if it stays unclear.
pub(super) fn infer_timestamp_part(records: &[Record], layout: &mut Layout, ledger: &mut Ledger) {
    let records: Vec<&Record> = records
        .iter()
        .filter(|record| {
            record.value(Part::End).is_none() && record.value(Part::Duration).is_some()
        })
        .collect();
    let Some(first) = records.first() else { return };

    let spans: Vec<SampledSpan<'_>> = records
        .iter()
        .filter_map(|record| {
            let (start, end) = layout.start_and_end(record).ok()?;
            let client = record.value(Part::Process);
            let time = start.number();
            let duration = end?.number().saturating_sub(time);
            Some(SampledSpan {
                client,
                time,
                duration,
            })
        })
        .collect();

    // A client makes one call at a time, so overlaps speak against a reading.
    let overlaps_if_start = overlaps(&spans, |span| {
        (span.time, span.time.saturating_add(span.duration))
    });
    let overlaps_if_end = overlaps(&spans, |span| {
        (span.time.saturating_sub(span.duration), span.time)
    });

    // Only a plain timestamp may be the end, and only if the user has not named its part.
    if first.cell(Part::Start).is_none()
        && let Some(stamp) = first.cell(Part::Time)
        && !layout.fields[stamp.field as usize].is_named_by_user
        && overlaps_if_end.overlapping == 0
    {
        let field = &mut layout.fields[stamp.field as usize];
        if overlaps_if_start.overlapping == 0 {
            doubt_stamp(&field.name, &spans, first.line, ledger);
        } else if let Some(named) = &mut field.named {
            // Calls overlap only if the timestamp is their start, so it is their end.
            named.part = Part::End;
        }
    } else if 2 * overlaps_if_start.overlapping > overlaps_if_start.consecutive_calls {
        // Most calls of a client overlap, so the durations may be in another unit.
        doubt_unit(first, layout, ledger);
    }
}

#[derive(Default)]
struct OverlapCounts {
    /// How many calls follow an earlier call of the same client.
    consecutive_calls: usize,
    /// How many calls start before their client's previous call ends.
    overlapping: usize,
}

/// Counts the overlaps within each client, if `times` gives the start and the end of each call.
fn overlaps(
    spans: &[SampledSpan<'_>],
    times: impl Fn(&SampledSpan<'_>) -> (i128, i128),
) -> OverlapCounts {
    let named = spans
        .iter()
        .filter_map(|span| Some((times(span), span.client?)));
    let mut named: Vec<_> = named.collect();
    named.sort_by_key(|&(interval, _)| interval);
    let mut ends = FxHashMap::default();
    let mut counts = OverlapCounts::default();
    for ((start, end), client) in named {
        if let Some(before) = ends.insert(client, end) {
            counts.consecutive_calls += 1;
            counts.overlapping += usize::from(start < before);
        }
    }
    counts
}

/// Raises a doubt that the field `name` holds end times, if its times rise with the lines: a
/// recorder writes a record when its operation ends. A pass is doubted too if the computed ends do
/// not rise.
fn doubt_stamp(name: &Arc<str>, spans: &[SampledSpan<'_>], line: u32, ledger: &mut Ledger) {
    if !spans.is_sorted_by_key(|span| span.time) {
        return;
    }
    let is_likely = !spans.is_sorted_by_key(|span| span.time.saturating_add(span.duration));
    for concern in [Concern::Violation]
        .into_iter()
        .chain(is_likely.then_some(Concern::Pass))
    {
        let question = format!("{name:?} may be the start or the end of each operation");
        let entry = |part| Entry::Fields(part, vec![Arc::clone(name)], None);
        let doubt = Doubt::new(concern, line, question, entry(Part::End));
        ledger.doubt(doubt.confirmed_by(entry(Part::Start)));
    }
}

/// Raises a doubt that the durations have a smaller unit than the times. Durations that are too
/// long make all operations concurrent, and then any history passes.
fn doubt_unit(first: &Record, layout: &Layout, ledger: &mut Ledger) {
    let has_no_unit =
        |cell: &&super::record::Cell| cell.named.is_some_and(|named| named.unit.is_none());
    let Some(cell) = first.cell(Part::Duration).filter(has_no_unit) else {
        return;
    };
    let name = &layout.fields[cell.field as usize].name;
    let question = format!(
        "most calls of each client overlap, so {name:?} may count a smaller unit than the times"
    );
    let smaller = Some(Unit::Microseconds);
    let otherwise = Entry::Fields(Part::Duration, vec![Arc::clone(name)], smaller);
    let doubt = Doubt::new(Concern::Untested, first.line, question, otherwise);
    ledger.doubt(doubt.confirmed_by(Entry::Unit(Unit::Milliseconds)));
}
