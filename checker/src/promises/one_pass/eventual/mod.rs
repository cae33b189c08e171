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

/// Checks each set, counter or register for eventual consistency, or each set by Jepsen's
/// `set-full`. Violations go to `inspection`. An error says why the history cannot pass even
/// without one, as when a key has no final read.
pub(super) fn inspect(inspection: &mut Inspection<'_>) -> Result<(), Reason> {
    let history = inspection.history;
    let promise = inspection.promise;
    let contents = history.model().contents();
    match contents {
        Contents::Set => sets::begin(&mut inspection.census),
        _ => {
            let names = ["updated", LOST, DIVERGED, NEVER_SENT, NEVER_READ, EXCUSED];
            inspection.census.begin("keys", &names);
        }
    }

    // Some violations need no final reads, so a lack of them is reported only after the keys.
    let finals = match promise {
        Promise::SetFull => Ok(FinalStretch::none()),
        _ => FinalStretch::find(inspection),
    };
    let final_stretch = finals.clone().unwrap_or_else(|_| FinalStretch::none());

    let mut sets = sets::SetInspector::default();
    let mut unread_update = None;
    for operations in inspection.operations_by_key() {
        inspection.check_stop()?;
        let key_history = KeyHistory::gather(history, operations, final_stretch);

        let first_acknowledged = key_history.acknowledged().next();
        if key_history.finals.is_empty() {
            unread_update = unread_update.or(first_acknowledged);
        }
        if contents != Contents::Set
            && let Some(op) = first_acknowledged
        {
            inspection.census.count("updated", &|| None);
            if key_history.finals.is_empty() {
                inspection.census.count(NEVER_READ, &|| key(history, op));
            }
        }

        match contents {
            Contents::Set => sets.inspect(&key_history, inspection)?,
            Contents::Number => {
                counters::inspect(&key_history, inspection).map_err(Reason::NotCovered)?;
            }
            _ => registers::inspect(&key_history, inspection),
        }
    }
    let last_read_has_element = sets.stable > 0;
    inspection.census.spread = Spread::of(sets.latencies);

    // A history that has tested nothing does not pass.
    finals.map_err(Reason::Untested)?;
    if promise == Promise::SetFull {
        require_set_full_tested(inspection, last_read_has_element)
    } else {
        require_updates_tested(inspection, unread_update)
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
