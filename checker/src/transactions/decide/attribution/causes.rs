//! Lists the versions that a read which found nothing may have seen, given a level's session and
//! real-time order.
//!
//! An open read found nothing, and several versions could be the cause, such as two deletes of its
//! key.

use testimony_core::compact::absences::Absence;
use testimony_core::compact::transactions::NONE;
use testimony_core::{Level, Precedence, Rule, Transactions};

/// Finds the versions that can explain each read that found nothing, at one isolation level.
pub(crate) struct Causes<'a> {
    history: &'a Transactions,
    level: Level,
    /// By key: the completed transactions that write it.
    writers: Vec<Vec<u32>>,
}

impl<'a> Causes<'a> {
    pub(crate) fn at(history: &'a Transactions, level: Level) -> Self {
        let mut writers = Vec::new();
        if history.has_open_reads() {
            writers.resize(history.keys().len(), Vec::new());
            for writer in history
                .numbers()
                .filter(|&transaction| history.fate(transaction).happened())
            {
                for write in history.steps(writer).iter().filter(|step| !step.reads()) {
                    writers[write.key()].push(writer);
                }
            }
        }
        Causes {
            history,
            level,
            writers,
        }
    }

    /// Whether the level puts one transaction before another that shares a key with it.
    fn precedes(&self, one: u32, other: u32) -> bool {
        let history = self.history;
        let [a, b] = [one, other].map(|transaction| history.spans()[transaction as usize]);
        let in_session = one < other
            && history.client(one) == history.client(other)
            && history.fate(one).happened();
        match self.level.precedence() {
            Precedence::Free => false,
            Precedence::Session => in_session,
            Precedence::PerKey | Precedence::RealTime => in_session || a.returned < b.called,
        }
    }

    /// For an ambiguous read that found nothing, the latest writer of its key that the level orders
    /// before it. The read cannot have seen a version from before that writer.
    pub(crate) fn overwriter(&self, absence: &Absence) -> Option<u32> {
        let rule = self.level.rule();
        let reader = absence.transaction;
        let is_binding = rule.implies(Rule::ConsistentView)
            || (rule == Rule::RepeatableRead && !absence.step.is_left_out());
        let is_ordered = self.level.precedence() != Precedence::Free;
        if !is_binding || !is_ordered || absence.step.version != NONE {
            return None;
        }
        let writers = &self.writers[absence.step.key()];
        let earlier = &writers[..writers.partition_point(|&writer| writer < reader)];
        let mut earlier = earlier.iter().copied();
        earlier.rfind(|&writer| self.precedes(writer, reader))
    }

    /// The versions that the read may have seen in an order that keeps the level: those that are
    /// neither written after it nor overwritten before it. If there are none, the latest of the
    /// overwritten ones or else the first stands for all, and the graph will refute it.
    pub(crate) fn of(&self, absence: &Absence) -> Vec<u32> {
        if absence.step.version != NONE {
            return vec![absence.step.version];
        }
        let history = self.history;
        let overwriter = self.overwriter(absence);
        let mut possible = Vec::new();
        let mut nearest = None;
        for version in history.causes(absence) {
            let writer = history.writer(version);
            if overwriter
                .is_some_and(|overwriter| writer == NONE || self.precedes(writer, overwriter))
            {
                nearest = Some(version);
            } else if writer != NONE && self.precedes(absence.transaction, writer) {
                nearest.get_or_insert(version);
            } else {
                possible.push(version);
            }
        }
        if possible.is_empty() {
            possible.extend(nearest);
        }
        possible
    }
}
