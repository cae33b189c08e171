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

/// Decides whether `time` in records such as `{"time": 50, "duration": 3}` is the start of the
/// operation (the default) or its end. If that is unclear, records a question for the user.
pub(super) fn infer_timestamp_part(records: &[Record], layout: &mut Layout, ledger: &mut Ledger) {
    let Some(first) = records
        .iter()
        .find(|record| has_duration_but_no_end(record))
    else {
        return;
    };

    // Try both meanings. A client makes one call at a time, so the right one gives no overlaps.
    let calls = sampled_spans(records, layout);
    let as_start = overlaps(&calls, interval_starting_at_timestamp);
    let as_end = overlaps(&calls, interval_ending_at_timestamp);
    let may_be_start = as_start.overlapping == 0;
    let may_be_end = as_end.overlapping == 0;
    let most_calls_overlap = 2 * as_start.overlapping > as_start.consecutive_calls;

    if may_be_end && let Some(index) = ambiguous_timestamp_field(first, layout) {
        let field = &mut layout.fields[index];
        if may_be_start {
            ask_whether_start_or_end(&field.name, &calls, first.line, ledger);
        } else if let Some(meaning) = &mut field.named {
            meaning.part = Part::End;
        }
    } else if most_calls_overlap {
        // The durations seem too long, so they may be in a smaller unit than the timestamps.
        ask_about_duration_unit(first, layout, ledger);
    }
}

/// Whether a record gives a duration in place of an end time.
fn has_duration_but_no_end(record: &Record) -> bool {
    record.value(Part::End).is_none() && record.value(Part::Duration).is_some()
}

/// The client, timestamp and duration of each record that gives a duration in place of an end time.
fn sampled_spans<'a>(records: &'a [Record], layout: &Layout) -> Vec<SampledSpan<'a>> {
    records
        .iter()
        .filter(|record| has_duration_but_no_end(record))
        .filter_map(|record| {
            let (start, end) = layout.start_and_end(record).ok()?;
            Some(SampledSpan {
                client: record.value(Part::Process),
                time: start.number(),
                duration: end?.number().saturating_sub(start.number()),
            })
        })
        .collect()
}

/// The start and the end of a call, if its timestamp is its start.
fn interval_starting_at_timestamp(span: &SampledSpan<'_>) -> (i128, i128) {
    (span.time, span.time.saturating_add(span.duration))
}

/// The start and the end of a call, if its timestamp is its end.
fn interval_ending_at_timestamp(span: &SampledSpan<'_>) -> (i128, i128) {
    (span.time.saturating_sub(span.duration), span.time)
}

/// The index of a record's timestamp field, unless the file or the user says what it means.
fn ambiguous_timestamp_field(record: &Record, layout: &Layout) -> Option<usize> {
    let index = record.cell(Part::Time)?.field as usize;
    if record.cell(Part::Start).is_some() || layout.fields[index].is_named_by_user {
        return None;
    }
    Some(index)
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
fn ask_whether_start_or_end(
    name: &Arc<str>,
    spans: &[SampledSpan<'_>],
    line: u32,
    ledger: &mut Ledger,
) {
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
fn ask_about_duration_unit(first: &Record, layout: &Layout, ledger: &mut Ledger) {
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
