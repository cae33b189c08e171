//! The operations on one key, the reads that show how it ended, and what is counted of it.

use testimony_core::compact::{Action, Fate, Row, ValueId};
use testimony_core::{CompactHistory, Position, Promise, Value};

use crate::promises::one_pass::final_reads::{LastUpdates, QUIET_MIN};
use crate::promises::timed::{call_time, return_time};

/// The context of a history, beyond its operations.
#[derive(Clone, Copy, Debug, Default)]
pub struct Setting<'a> {
    /// The value that each object started with.
    pub initial: Option<&'a Value>,
    /// The promise that the history is judged by, unless that is linearizability.
    pub promise: Option<Promise>,
    /// Whether the history ends with deliberate final reads, made after all faults were healed.
    /// Otherwise one old value of a register is a stale read, and it takes two to call a write
    /// lost.
    pub has_final_reads: bool,
    /// The index of the nemesis's last event. An earlier read may come from a node that is cut off
    /// or still starting, and so shows no loss.
    pub last_fault_event: Option<u64>,
}

/// The operations on one key that did not fail.
pub(super) struct KeyOperations<'a> {
    pub(super) history: &'a CompactHistory,
    pub(super) setting: Setting<'a>,
    pub(super) numbers: Vec<u32>,
    /// Where the updates of the whole history end.
    pub(super) last_updates: LastUpdates,
}

/// The completed reads that show how a key ended; at least one.
pub(super) struct FinalReads<'a> {
    pub(super) rows: Vec<&'a Row>,
    /// When the first final read was called. All of them must show the updates that had returned by
    /// then.
    pub(super) first_call: Position,
    /// The operation number of the last final read that would have shown a missing update.
    pub(super) last: u32,
    /// Whether that read came at the end of the history. An earlier one can show that an update
    /// survived, but what it lacks may have come back unread.
    pub(super) can_show_loss: bool,
}

/// Counts of the acknowledged, checked and lost updates of one key, or of several.
#[derive(Clone, Copy, Default)]
pub(super) struct LossTally {
    pub(super) acknowledged: u64,
    pub(super) checked: u64,
    pub(super) lost: u64,
    pub(super) excused: u64,
    pub(super) unknown: u64,
    pub(super) surplus: u64,
    /// The numbers of the first lost update and of a read that lacks it.
    pub(super) example: Option<[u32; 2]>,
}

impl<'a> KeyOperations<'a> {
    /// Each operation with its number, in the order of their calls.
    pub(super) fn rows(&self) -> impl DoubleEndedIterator<Item = (u32, &'a Row)> {
        let rows = self.history.rows();
        self.numbers
            .iter()
            .map(|&number| (number, &rows[number as usize]))
    }

    /// The completed operations of one kind.
    pub(super) fn completed(
        &self,
        action: Action,
    ) -> impl DoubleEndedIterator<Item = (u32, &'a Row)> {
        self.rows()
            .filter(move |(_, row)| row.action == action && row.fate.happened())
    }

    /// The reads after the last update and the last fault of the history. If there are fewer than
    /// `least`, the key's last two reads take their place.
    pub(super) fn final_reads(&self, least: usize) -> Option<FinalReads<'a>> {
        let whole = || {
            let reads = self.completed(Action::Read).rev();
            reads.filter(|(_, row)| row.argument == ValueId::ABSENT)
        };
        let quiet = whole().filter(|(number, _)| self.is_at_the_end(*number));
        let mut reads: Vec<(u32, &Row)> = quiet.collect();
        if reads.len() < least {
            reads = whole().take(2).collect();
            if reads.len() < 2 {
                return None;
            }
        }
        let last = reads.iter().map(|(number, _)| *number).max()?;
        FinalReads::ending_with(last, self, &reads)
    }

    /// Whether an operation was called after the last update and the last fault of the history.
    pub(super) fn is_at_the_end(&self, number: u32) -> bool {
        self.follows_updates(number) && self.follows_faults(number)
    }

    pub(super) fn follows_updates(&self, number: u32) -> bool {
        self.last_updates.are_before(self.history, number)
    }

    pub(super) fn follows_faults(&self, number: u32) -> bool {
        Some(self.history.index(number as usize)) > self.setting.last_fault_event
    }

    /// Whether a `remove` may have removed something.
    pub(super) fn removes(&self, row: &Row) -> bool {
        let found_nothing = row.fate == Fate::Completed
            && row.answer != ValueId::ABSENT
            && self.history.values().get(row.answer) == Value::Bool(false);
        row.action == Action::Remove && !found_nothing
    }
}

impl<'a> FinalReads<'a> {
    pub(super) fn ending_with(
        last: u32,
        key: &KeyOperations<'a>,
        reads: &[(u32, &'a Row)],
    ) -> Option<Self> {
        Some(FinalReads {
            first_call: reads.iter().map(|(_, row)| row.called).min()?,
            last,
            can_show_loss: key.is_at_the_end(last),
            rows: reads.iter().map(|(_, row)| *row).collect(),
        })
    }

    /// Whether `update` may still have been on its way to the nodes that were read. A run makes
    /// its final reads as soon as its last call has returned, and a follower is then a moment
    /// behind. An update that a fault follows has had the time of that fault.
    ///
    /// One late read is enough to show a loss. Under a promise with a quiet time, the first of
    /// these reads may be one of the workload's, long before the deliberate ones.
    pub(super) fn come_too_soon_after(&self, update: u32, key: &KeyOperations<'_>) -> bool {
        if !key.setting.has_final_reads || !key.follows_faults(update) {
            return false;
        }
        let returned = return_time(key.history, update as usize);
        let read = call_time(key.history, self.last as usize);
        match (returned, read) {
            (Some(returned), Some(read)) => read.saturating_sub(returned) < QUIET_MIN,
            _ => false,
        }
    }
}

impl LossTally {
    /// The tally of a key with `acknowledged` updates, before any of them is checked.
    pub(super) fn of(acknowledged: usize) -> Self {
        LossTally {
            acknowledged: acknowledged as u64,
            ..LossTally::default()
        }
    }

    /// Counts a checked update that the reads lack as lost, or as unchecked if they cannot show a
    /// loss. The first lost update becomes the example.
    pub(super) fn count_missing(
        &mut self,
        update: u32,
        reads: &FinalReads<'_>,
        key: &KeyOperations<'_>,
    ) {
        if !reads.can_show_loss || reads.come_too_soon_after(update, key) {
            self.checked -= 1;
            return;
        }
        self.lost += 1;
        self.example.get_or_insert([update, reads.last]);
    }

    pub(super) fn and(self, other: LossTally) -> LossTally {
        LossTally {
            acknowledged: self.acknowledged.saturating_add(other.acknowledged),
            checked: self.checked.saturating_add(other.checked),
            lost: self.lost.saturating_add(other.lost),
            excused: self.excused.saturating_add(other.excused),
            unknown: self.unknown + other.unknown,
            surplus: self.surplus.saturating_add(other.surplus),
            example: self.example.into_iter().chain(other.example).min(),
        }
    }
}

/// The value that a read returned; a missing value is null.
pub(super) fn returned_value(row: &Row) -> ValueId {
    match row.answer {
        ValueId::ABSENT => ValueId::NULL,
        answer => answer,
    }
}
