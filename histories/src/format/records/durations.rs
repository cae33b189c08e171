//! Operations that have one time and a duration. A log may stamp them when they end, and may count
//! the duration in another unit than the time.
//!
//! A client makes one call at a time, so the first records show which reading fits.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::layout::Layout;
use super::record::Record;
use crate::account::ledger::Ledger;
use crate::account::{Concern, Doubt};
use crate::reading::definition::Entry;
use crate::reading::fields::{Part, Unit};
use crate::value::Value;

/// An operation of the sample, with its time taken for its start.
struct SampledSpan<'a> {
    client: Option<&'a Value>,
    time: i128,
    took: i128,
}

/// Takes a field such as `timestamp` for the end if only that fits, and doubts what stays open.
pub(super) fn settle(records: &[Record], layout: &mut Layout, ledger: &mut Ledger) {
    let lasts = |it: &&Record| it.value(Part::End).is_none() && it.value(Part::Duration).is_some();
    let records: Vec<&Record> = records.iter().filter(lasts).collect();
    let spans = records.iter().filter_map(|record| {
        let (start, end) = layout.moments(record).ok()?;
        let (client, time) = (record.value(Part::Process), start.number());
        let took = end?.number().saturating_sub(time);
        Some(SampledSpan { client, time, took })
    });
    let spans: Vec<SampledSpan<'_>> = spans.collect();
    let Some(first) = records.first() else { return };
    let (as_start, successions) = overlaps(&spans, |it| (it.time, it.time.saturating_add(it.took)));
    let (as_end, _) = overlaps(&spans, |it| (it.time.saturating_sub(it.took), it.time));
    let stamp = first
        .cell(Part::Time)
        .filter(|_| first.cell(Part::Start).is_none());
    let stamp = stamp.map(|cell| &mut layout.fields[cell.field as usize]);
    match stamp.filter(|field| !field.is_told && as_end == 0) {
        Some(field) if as_start > 0 => field.named.iter_mut().for_each(|it| it.part = Part::End),
        Some(field) => doubt_stamp(&field.name, &spans, first.line, ledger),
        None if 2 * as_start > successions => doubt_unit(first, layout, ledger),
        None => {}
    }
}

/// How many calls of a named client start before its previous one ends, and how many have one.
fn overlaps(
    spans: &[SampledSpan<'_>],
    times: impl Fn(&SampledSpan<'_>) -> (i128, i128),
) -> (usize, usize) {
    let named = spans.iter().filter_map(|it| Some((times(it), it.client?)));
    let mut named: Vec<_> = named.collect();
    named.sort_by_key(|it| it.0);
    let (mut ends, mut counts) = (FxHashMap::default(), (0, 0));
    for ((start, end), client) in named {
        if let Some(before) = ends.insert(client, end) {
            counts = (counts.0 + usize::from(start < before), counts.1 + 1);
        }
    }
    counts
}

/// A recorder writes a record when its operation ends, so times that rise with the lines may be
/// ends. They are likely to be, if the ends that were computed from them do not rise.
fn doubt_stamp(name: &Arc<str>, spans: &[SampledSpan<'_>], line: u32, ledger: &mut Ledger) {
    if !spans.is_sorted_by_key(|it| it.time) {
        return;
    }
    let is_likely = !spans.is_sorted_by_key(|it| it.time.saturating_add(it.took));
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

/// Durations that are too long make all operations concurrent, and then any history passes.
fn doubt_unit(first: &Record, layout: &Layout, ledger: &mut Ledger) {
    let has_no_unit = |cell: &&super::record::Cell| cell.named.is_some_and(|it| it.unit.is_none());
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
