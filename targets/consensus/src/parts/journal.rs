//! Updates on a disk, and the state that they lead to.

use serde::{Deserialize, Serialize};

use super::ledger::{Ledger, Update};
use crate::machine::{MalformedSnapshot, StateMachine};

/// After this many updates, a snapshot of the state replaces them.
pub(crate) const UPDATES_MAX: usize = 1_000;

/// A state, and the updates that followed it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Journal<C> {
    /// The state as bytes; empty if it is the one in which every node begins.
    #[serde(with = "super::hex")]
    base: Vec<u8>,
    updates: Vec<Update<C>>,
}

impl<C> Default for Journal<C> {
    fn default() -> Self {
        Journal {
            base: Vec::new(),
            updates: Vec::new(),
        }
    }
}

impl<C: Clone> Journal<C> {
    /// Adds an update.
    pub(crate) fn push(&mut self, update: Update<C>) {
        self.updates.push(update);
    }

    /// Replaces the journal's contents with the encoded state `base`.
    pub(crate) fn replace(&mut self, base: Vec<u8>) {
        self.base = base;
        self.updates.clear();
    }

    /// The updates since the base.
    pub(crate) fn updates(&self) -> &[Update<C>] {
        &self.updates
    }

    /// Rebuilds the ledger by applying the updates to the base. Linear in the number of updates.
    pub(crate) fn replay<M>(&self) -> Result<Ledger<M>, MalformedSnapshot>
    where
        M: StateMachine<Command = C>,
    {
        let mut ledger = match self.base.as_slice() {
            [] => Ledger::default(),
            bytes => Ledger::decode(bytes)?,
        };
        for update in &self.updates {
            ledger.execute(update);
        }
        Ok(ledger)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::counter::{Counter, CounterCommand};
    use crate::replica::Reply;

    #[test]
    fn a_state_and_the_updates_after_it_lead_to_the_same_ledger() {
        let update = |sequence| Update::Apply {
            session: 1,
            sequence,
            command: CounterCommand(2),
        };
        let mut journal = Journal::default();
        journal.push(Update::Open { session: 1 });
        journal.push(update(1));
        let before: Ledger<Counter> = journal.replay().unwrap();
        journal.replace(before.encode());
        assert!(journal.updates().is_empty());
        journal.push(update(2));
        let mut after: Ledger<Counter> = journal.replay().unwrap();
        assert_eq!(after.applied(), 3);
        assert_eq!(after.execute(&update(3)), Reply::Applied(6));
    }
}
