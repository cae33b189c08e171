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
use testimony_core::{Position, Precedence, Transactions, Verb};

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
    /// By client: its last completed transaction.
    last_of_client: Vec<u32>,
    /// The time of return of each transaction that had to wait, with its number, earliest first.
    deadlines: BinaryHeap<Reverse<(Position, u32)>>,
}

/// Tries to prove a history serializable in linear time, and returns the serial order.
///
/// It executes the transactions in the order of their calls, and postpones each until its keys hold
/// the values that it saw. Returns `None` if it gets stuck; a slower algorithm must then decide.
///
/// `precedence` says what else the order must respect, such as each client's order or real time.
pub(super) fn replay(history: &Transactions, precedence: Precedence) -> Option<Vec<u32>> {
    // No serial order can explain two reads such as `[1, 2]` and `[2, 1]`.
    let reads_disagree = history.has_odd_answers();
    if reads_disagree {
        return None;
    }

    let mut replay = TransactionReplay::new(history);
    let mut committed_count = 0;
    for (transaction, span) in history.numbers().zip(history.spans()) {
        if !replay.is_committed(transaction) {
            continue;
        }
        committed_count += 1;

        // Give up if a transaction that returned before this call is still postponed.
        if replay.missed_a_deadline_before(span.called) {
            return None;
        }

        // Try this transaction, and any postponed ones that it unblocks. The number of tries is
        // limited, so that the time stays linear.
        replay.enqueue(transaction, precedence);
        replay.execute_ready_transactions()?;

        // If real time matters, a transaction must not be postponed past its return.
        let was_postponed = !replay.is_executed[transaction as usize];
        if was_postponed && precedence == Precedence::RealTime {
            replay.set_deadline(transaction, span.returned);
        }
    }

    // No transaction is left that could unblock one which is still postponed.
    let all_executed = replay.order.len() == committed_count;
    all_executed.then_some(replay.order)
}

impl<'a> TransactionReplay<'a> {
    /// The replay before any transaction has happened, with each key at its initial version.
    fn new(history: &'a Transactions) -> Self {
        let transaction_count = history.spans().len();
        TransactionReplay {
            history,
            slots: count_reads_by_version(history),
            is_followed: mark_followed_versions(history),
            current: history.keys().iter().map(|key| key.initial).collect(),
            next_waiter: vec![0; transaction_count],
            is_executed: vec![false; transaction_count],
            session_waiters: FxHashMap::default(),
            ready: Vec::new(),
            undo: Vec::new(),
            tries_left: TRIES * history.all_steps().len(),
            order: Vec::with_capacity(transaction_count),
            last_of_client: vec![NONE; history.sessions()],
            deadlines: BinaryHeap::new(),
        }
    }

    /// Requires that `transaction` is executed before any that is called after `deadline`.
    fn set_deadline(&mut self, transaction: u32, deadline: Position) {
        self.deadlines.push(Reverse((deadline, transaction)));
    }

    /// Removes the deadlines before `now`. Returns whether one of their transactions still waits.
    fn missed_a_deadline_before(&mut self, now: Position) -> bool {
        while let Some(&Reverse((deadline, transaction))) = self.deadlines.peek()
            && deadline < now
        {
            self.deadlines.pop();
            if !self.is_executed[transaction as usize] {
                return true;
            }
        }
        false
    }

    /// Marks `transaction` as ready, unless session order makes it wait for its client's previous
    /// one.
    fn enqueue(&mut self, transaction: u32, precedence: Precedence) {
        let client = self.history.client(transaction);
        let previous = self.last_of_client[client];
        if self.history.spans()[transaction as usize].returned != NEVER {
            self.last_of_client[client] = transaction;
        }

        let previous_waits = previous != NONE && !self.is_executed[previous as usize];
        if previous_waits && precedence != Precedence::Free {
            self.session_waiters
                .entry(previous)
                .or_default()
                .push(transaction);
        } else {
            self.ready.push(transaction);
        }
    }

    /// Tries the ready transactions and all that they wake. `None` if the tries are used up.
    fn execute_ready_transactions(&mut self) -> Option<()> {
        while let Some(transaction) = self.ready.pop() {
            self.execute_or_wait(transaction)?;
        }
        Some(())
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

        self.undo.clear();
        match steps.iter().try_for_each(|step| self.execute_step(*step)) {
            Ok(()) => {
                self.is_executed[transaction as usize] = true;
                self.order.push(transaction);
                self.wake_version_waiters(steps);
                self.wake_session_waiters(transaction);
            }
            Err(awaited_version) => {
                self.roll_back(steps);
                self.wait_for_version(transaction, awaited_version);
            }
        }
        Some(())
    }

    /// Undoes those of the current transaction's `steps` that were executed.
    fn roll_back(&mut self, steps: &[Step]) {
        for (step, &version_before) in steps.iter().zip(&self.undo).rev() {
            self.current[step.key()] = version_before;
            if step.reads() {
                self.slots[version_before as usize].pending_reads += 1;
            }
        }
    }

    /// Puts `transaction` at the head of the linked list of those that wait for `version`.
    fn wait_for_version(&mut self, transaction: u32, version: u32) {
        let slot = &mut self.slots[version as usize];
        self.next_waiter[transaction as usize] = slot.first_waiter;
        slot.first_waiter = transaction;
    }

    /// Wakes the waiters of each version that the executed `steps` read, wrote or replaced.
    fn wake_version_waiters(&mut self, steps: &[Step]) {
        for (step, &version_before) in steps.iter().zip(&self.undo) {
            for version in [version_before, step.version] {
                let slot = &mut self.slots[version as usize];
                let mut waiter = std::mem::replace(&mut slot.first_waiter, NONE);
                while waiter != NONE {
                    self.ready.push(waiter);
                    waiter = self.next_waiter[waiter as usize];
                }
            }
        }
    }

    /// Wakes the transactions of the same client that wait for `transaction`.
    fn wake_session_waiters(&mut self, transaction: u32) {
        if !self.session_waiters.is_empty()
            && let Some(waiters) = self.session_waiters.remove(&transaction)
        {
            self.ready.extend(waiters);
        }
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

/// Counts the reads of each version, because it may be replaced only after all of them.
fn count_reads_by_version(history: &Transactions) -> Vec<VersionSlot> {
    let unread = VersionSlot {
        pending_reads: 0,
        first_waiter: NONE,
    };
    let mut slots = vec![unread; history.versions().len()];
    for step in history.all_steps() {
        slots[step.version as usize].pending_reads += u32::from(step.reads());
    }
    slots
}

/// Marks each version of a list whose next element some read shows. An append that no read shows
/// must not slip in between the two.
fn mark_followed_versions(history: &Transactions) -> Vec<bool> {
    let versions = history.versions();
    let mut is_followed = vec![false; versions.len()];
    for version in versions.iter().filter(|version| version.previous != NONE) {
        is_followed[version.previous as usize] = true;
    }
    is_followed
}
