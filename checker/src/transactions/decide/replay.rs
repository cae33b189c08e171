//! Finds a serial order in linear time, without a graph.
//!
//! A transaction happens when every key is as it found it, and no other transaction still has to
//! read a version that it replaces. These waits are the edges of the dependency graph, so this is a
//! topological sort. It makes no choice unless a register is written blindly, and otherwise stalls
//! only if there is no serial order.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;
use testimony_core::compact::transactions::{NONE, Step};
use testimony_core::compact::{Fate, NEVER};
use testimony_core::{Precedence, Transactions, Verb};

/// The replay gives up after this many attempts per read or write, on average. Many unread appends
/// that wait for many readers would take quadratic time here, but linear time in the graph.
const TRIES: usize = 32;

/// A version, and the transactions that wait for it to come or to lose a reader.
#[derive(Clone, Copy)]
struct VersionSlot {
    /// How many reads of the version have not happened yet.
    pending_reads: u32,
    /// The first transaction in the list of those that wait.
    first_waiter: u32,
}

struct TransactionReplay<'a> {
    history: &'a Transactions,
    slots: Vec<VersionSlot>,
    /// For each version of a list, whether some read shows a later element appended to it.
    is_followed: Vec<bool>,
    /// By key: its current version.
    current: Vec<u32>,
    /// For each waiting transaction, the next one that waits for the same version.
    next_waiter: Vec<u32>,
    is_executed: Vec<bool>,
    /// The transactions that wait for a completed one of their client.
    session_waiters: FxHashMap<u32, Vec<u32>>,
    ready: Vec<u32>,
    /// For each read or write of the transaction being tried, its key's previous version, for
    /// rolling back.
    undo: Vec<u32>,
    tries_left: usize,
    order: Vec<u32>,
}

/// Looks for a serial order that explains every answer, in linear time. It executes the
/// transactions in the order of their calls, and lets one wait while its keys are not as it found
/// them. `None` if that stalls, which leaves the decision to the dependency graph.
pub(super) fn replay(history: &Transactions, precedence: Precedence) -> Option<Vec<u32>> {
    // Reads that disagree about the order of a list have no serial order.
    if history.has_odd_answers() {
        return None;
    }

    let mut replay = TransactionReplay::new(history);
    // By client: its last completed transaction.
    let mut last_of_client = vec![NONE; history.sessions()];
    // The transactions that had to wait, the earliest return first.
    let mut waiters = BinaryHeap::new();
    let mut committed = 0;

    for (transaction, span) in (0..).zip(history.spans()) {
        if !replay.is_committed(transaction) {
            continue;
        }
        committed += 1;

        while let Some(&Reverse((returned, waiter))) = waiters.peek()
            && returned < span.called
        {
            waiters.pop();
            // Real time puts the waiter before this transaction.
            if !replay.is_executed[waiter as usize] {
                return None;
            }
        }

        // If the level heeds sessions, a transaction waits for its client's previous one.
        let previous = last_of_client[history.client(transaction)];
        if span.returned != NEVER {
            last_of_client[history.client(transaction)] = transaction;
        }
        let previous_waits = previous != NONE && !replay.is_executed[previous as usize];
        if previous_waits && precedence != Precedence::Free {
            replay
                .session_waiters
                .entry(previous)
                .or_default()
                .push(transaction);
        } else {
            replay.ready.push(transaction);
        }

        // Each transaction that happens may wake others.
        while let Some(ready) = replay.ready.pop() {
            replay.execute_or_wait(ready)?;
        }
        if precedence == Precedence::RealTime && !replay.is_executed[transaction as usize] {
            waiters.push(Reverse((span.returned, transaction)));
        }
    }

    // The replay has stalled if a transaction still waits.
    (replay.order.len() == committed).then_some(replay.order)
}

impl<'a> TransactionReplay<'a> {
    /// The replay before any transaction has happened, with each key at its initial version.
    fn new(history: &'a Transactions) -> Self {
        let count = history.spans().len();
        let versions = history.versions();

        // A version may be replaced only after all its reads, so they are counted.
        let unread = VersionSlot {
            pending_reads: 0,
            first_waiter: NONE,
        };
        let mut slots = vec![unread; versions.len()];
        for step in history.all_steps() {
            slots[step.version as usize].pending_reads += u32::from(step.reads());
        }

        // An append that no read shows must not slip in between two elements that a read shows.
        let mut is_followed = vec![false; versions.len()];
        for version in versions.iter().filter(|version| version.previous != NONE) {
            is_followed[version.previous as usize] = true;
        }

        TransactionReplay {
            history,
            slots,
            is_followed,
            current: history.keys().iter().map(|key| key.initial).collect(),
            next_waiter: vec![0; count],
            is_executed: vec![false; count],
            session_waiters: FxHashMap::default(),
            ready: Vec::new(),
            undo: Vec::new(),
            tries_left: TRIES * history.all_steps().len(),
            order: Vec::with_capacity(count),
        }
    }

    /// A transaction of unknown outcome has committed if an answer shows one of its writes.
    fn is_committed(&self, transaction: u32) -> bool {
        let is_seen = |step: &Step| {
            self.slots[step.version as usize].pending_reads > 0
                || self.history.previous(step.version) != NONE
        };
        match self.history.fate(transaction) {
            Fate::Unknown => self.history.steps(transaction).iter().any(is_seen),
            fate => fate.happened(),
        }
    }

    /// Executes a transaction if all its steps can happen now. Otherwise it waits for the version
    /// that is in its way. `None` if the replay has used up its tries and must give up.
    fn execute_or_wait(&mut self, transaction: u32) -> Option<()> {
        let steps = self.history.steps(transaction);
        self.tries_left = self.tries_left.checked_sub(steps.len())?;

        // If a step has to wait for a version, roll back the earlier steps and join its waiters.
        self.undo.clear();
        if let Err(awaited) = steps.iter().try_for_each(|step| self.execute_step(*step)) {
            for (step, &version_before) in steps.iter().zip(&self.undo).rev() {
                self.current[step.key()] = version_before;
                if step.reads() {
                    self.slots[version_before as usize].pending_reads += 1;
                }
            }
            let slot = &mut self.slots[awaited as usize];
            self.next_waiter[transaction as usize] = slot.first_waiter;
            slot.first_waiter = transaction;
            return Some(());
        }

        self.is_executed[transaction as usize] = true;
        self.order.push(transaction);

        // Wake the waiters of each version that the transaction touched, and its client's next
        // transactions.
        for (step, &version_before) in steps.iter().zip(&self.undo) {
            for version in [version_before, step.version] {
                let mut waiter =
                    std::mem::replace(&mut self.slots[version as usize].first_waiter, NONE);
                while waiter != NONE {
                    self.ready.push(waiter);
                    waiter = self.next_waiter[waiter as usize];
                }
            }
        }
        if !self.session_waiters.is_empty()
            && let Some(session_waiters) = self.session_waiters.remove(&transaction)
        {
            self.ready.extend(session_waiters);
        }
        Some(())
    }

    /// Carries a step out, or names the version that it waits for.
    #[inline]
    fn execute_step(&mut self, step: Step) -> Result<(), u32> {
        let current = self.current[step.key()];
        let slot = &mut self.slots[current as usize];
        if step.reads() {
            if current != step.version {
                return Err(step.version);
            }
            slot.pending_reads -= 1;
        } else {
            match (step.verb(), self.history.previous(step.version)) {
                (Verb::Append, NONE) if self.is_followed[current as usize] => return Err(current),
                (_, previous) if previous != NONE && previous != current => return Err(previous),
                _ if slot.pending_reads > 0 => return Err(current),
                _ => self.current[step.key()] = step.version,
            }
        }
        self.undo.push(current);
        Ok(())
    }
}
