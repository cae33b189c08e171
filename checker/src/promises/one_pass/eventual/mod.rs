//! Eventual consistency: the final reads of each key agree, and show what was acknowledged.

mod counters;
mod registers;
mod sets;

use testimony_core::compact::{Action, Fate};
use testimony_core::{CompactHistory, Contents, Promise};

use super::census::{ACKNOWLEDGED, DIVERGED, EXCUSED, LOST, NEVER_SENT, Spread};
use super::final_reads::FinalStretch;
use super::inspection::{Inspection, key, row};
use super::order::in_time_for;
use crate::explain::words::values::plain;
use crate::spec::verdict::Reason;

const NEVER_READ: &str = "never read";

/// The operations on one key that have an answer or may have an effect.
struct KeyHistory<'a> {
    history: &'a CompactHistory,
    updates: Vec<u32>,
    /// The answered reads, and the final ones among them.
    reads: Vec<u32>,
    finals: Vec<u32>,
    /// The other answered calls that changed nothing: a `contains`, or a `cas` that did not match.
    probes: Vec<u32>,
    stretch: FinalStretch,
}

impl<'a> KeyHistory<'a> {
    fn gather(history: &'a CompactHistory, mut updates: Vec<u32>, stretch: FinalStretch) -> Self {
        let mut reads = Vec::new();
        let mut probes = Vec::new();
        updates.retain(|&op| {
            match (row(history, op).action, row(history, op).fate) {
                (Action::Read | Action::Contains, Fate::Unknown) => {}
                (Action::Read, _) => reads.push(op),
                (Action::Contains, _) | (_, Fate::NotSwapped) => probes.push(op),
                _ => return true,
            }
            false
        });
        let finals = reads.iter().copied().filter(|&op| stretch.has(history, op));
        KeyHistory {
            history,
            updates,
            finals: finals.collect(),
            reads,
            probes,
            stretch,
        }
    }

    /// Whether one of the updates from `first` on fits, and can have caused the answer of `op`.
    fn has_cause(&self, op: u32, first: u32, fits: &dyn Fn(u32) -> bool) -> bool {
        first < op || {
            let later = &self.updates[self.updates.partition_point(|&update| update < first)..];
            in_time_for(self.history, op, later).any(fits)
        }
    }

    fn with_fate(&self, fits: fn(Fate) -> bool) -> impl Iterator<Item = u32> + Clone {
        let updates = self.updates.iter().copied();
        updates.filter(move |&op| fits(row(self.history, op).fate))
    }

    fn acknowledged(&self) -> impl Iterator<Item = u32> + Clone {
        self.with_fate(Fate::happened)
    }

    fn unknown(&self) -> impl Iterator<Item = u32> + Clone {
        self.with_fate(|fate| fate == Fate::Unknown)
    }
}

/// Checks that the replicas of each set, counter or register end up with the right contents, and
/// reports violations to `inspection`. Returns an error if the check is inconclusive.
pub(super) fn inspect(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    begin_statistics(inspection);

    // Jepsen's `set-full` check judges by the last read, so it needs no phase of final reads.
    if inspection.promise == Promise::SetFull {
        let coverage = check_each_key(FinalStretch::none(), inspection)?;
        return require_set_full_tested(inspection, coverage.has_stable_element);
    }

    match FinalStretch::find(inspection) {
        Ok(final_reads) => {
            let coverage = check_each_key(final_reads, inspection)?;
            require_updates_tested(inspection, coverage.unread_update)
        }
        Err(why_no_final_reads) => {
            // Check the keys anyway, because some violations show without final reads.
            check_each_key(FinalStretch::none(), inspection)?;
            Err(Reason::Untested(why_no_final_reads))
        }
    }
}

/// Declares what the report counts: the elements of sets, or else whole keys.
fn begin_statistics(inspection: &mut Inspection<'_>) {
    if inspection.history.model().contents() == Contents::Set {
        sets::begin(&mut inspection.census);
    } else {
        let categories = ["updated", LOST, DIVERGED, NEVER_SENT, NEVER_READ, EXCUSED];
        inspection.census.begin("keys", &categories);
    }
}

/// How much the reads at the end of a history have tested.
struct FinalReadCoverage {
    /// An acknowledged update of a key that has no final read.
    unread_update: Option<u32>,
    /// Whether an element was still in its set at the end.
    has_stable_element: bool,
}

/// Checks each key by the rules of its data type, and returns how much that has tested.
fn check_each_key(
    final_reads: FinalStretch,
    inspection: &mut Inspection<'_>,
) -> Result<FinalReadCoverage, Reason> {
    let mut sets = sets::SetInspector::default();
    let mut unread_update = None;
    for operations in inspection.operations_by_key() {
        inspection.check_stop()?;
        let key_history = KeyHistory::gather(inspection.history, operations, final_reads);
        if key_history.finals.is_empty() && unread_update.is_none() {
            unread_update = key_history.acknowledged().next();
        }
        check_key(&key_history, &mut sets, inspection)?;
    }

    inspection.census.spread = Spread::of(sets.latencies);
    Ok(FinalReadCoverage {
        unread_update,
        has_stable_element: sets.stable > 0,
    })
}

/// Checks one set, counter or register.
fn check_key(
    key_history: &KeyHistory<'_>,
    sets: &mut sets::SetInspector,
    inspection: &mut Inspection<'_>,
) -> Result<(), Reason> {
    match key_history.history.model().contents() {
        Contents::Set => sets.inspect(key_history, inspection),
        Contents::Number => {
            count_key_if_updated(key_history, inspection);
            counters::inspect(key_history, inspection).map_err(Reason::NotCovered)
        }
        _ => {
            count_key_if_updated(key_history, inspection);
            registers::inspect(key_history, inspection);
            Ok(())
        }
    }
}

/// Counts a key that has an acknowledged update, and also as never read if it has no final read.
fn count_key_if_updated(key_history: &KeyHistory<'_>, inspection: &mut Inspection<'_>) {
    let history = key_history.history;
    if let Some(update) = key_history.acknowledged().next() {
        inspection.census.count("updated", &|| None);
        if key_history.finals.is_empty() {
            inspection
                .census
                .count(NEVER_READ, &|| key(history, update));
        }
    }
}

/// Fails if a history without a violation still does not show that `set-full` holds.
fn require_set_full_tested(
    inspection: &Inspection<'_>,
    last_read_has_element: bool,
) -> Result<(), Reason> {
    let census = &inspection.census;
    // Jepsen's `set-full` ignores an element that no process added, but no correct set returns
    // one, so this is no pass.
    if census.number(NEVER_SENT) > 0 {
        let why = "a read has an element that no process added, which `set-full` does not \
                   judge. Promise \"eventual\", or give the first elements with --initial";
        return Err(Reason::Untested(why.to_owned()));
    }
    if !last_read_has_element {
        let why = "the last read shows no element";
        return Err(Reason::Untested(why.to_owned()));
    }
    Ok(())
}

/// Fails if no update was acknowledged, or if one, `unread_update`, is on a key without a final
/// read.
fn require_updates_tested(
    inspection: &Inspection<'_>,
    unread_update: Option<u32>,
) -> Result<(), Reason> {
    let history = inspection.history;
    let census = &inspection.census;

    if let Some(op) = unread_update {
        return Err(Reason::Untested(format!(
            "the key {} was updated, but has no final read. Read every key at the end",
            plain(&key(history, op).unwrap_or_default())
        )));
    }
    if census.number(ACKNOWLEDGED) + census.number("updated") == 0 {
        let why = "no update was acknowledged, so the final reads test nothing";
        return Err(Reason::Untested(why.to_owned()));
    }
    Ok(())
}
