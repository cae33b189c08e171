//! One object, watched while its history is still being written.
//!
//! # How a verdict is exact, and comes at once
//!
//! A search is small when answers are known where operations are called: a read that is known to
//! have seen 3 leaves one place for itself. So the *settled* frontier follows the events at a
//! distance, up to the call of the oldest operation that is still open. Every event passes it once.
//!
//! It knows more than was known when the events were written, though, and it lags behind an
//! operation that hangs. What is asked of a prefix of the events is whether *it* is linearizable,
//! with the operations that end later open: those are optional, and their answers are unknown. A
//! *probe* decides that. It copies a frontier and plays the rest of the prefix, in which an
//! operation counts as completed if its return is part of the prefix, and as optional otherwise. An
//! optional read says nothing and is left out.
//!
//! Linearizability is closed under prefixes (an operation that completed is a special case of an
//! open one), so:
//!
//! - If the settled frontier is empty, so is that of a probe up to the present. The converse fails
//!   only until the oldest open operation ends. So a probe up to the present is made when the
//!   caller asks for it ([`Watch::catch_up`]), and whenever the events held have doubled.
//! - Which event made the prefix illegal is found by bisection over probes. They start from the
//!   *checkpoint*, the last frontier that rests on nothing later than a prefix known to be legal.
//!   The settled frontier itself would not do: it knows answers from the future.
//! - The last of these probes confirms the violation from the checkpoint on; should it not, that is
//!   our bug, and the object is given up rather than called illegal.
//!
//! # How memory stays bounded
//!
//! Events before the checkpoint are dropped, and it moves whenever a probe up to the present
//! succeeds or nothing is open. What is held is the events since the call of the oldest open
//! operation, at most [`StreamLimits::window`]. Beyond that the operation is taken as one whose
//! outcome stays unknown, which it is if its client died. That allows more orders, never fewer, so
//! violations stay violations. If it does end after all, its answer can no longer be checked: from
//! then on the object can be illegal or undecided, and not linearizable.

mod earlier;

use std::collections::VecDeque;

use testimony_core::{Origin, Outcome};

use super::follow::{Fate, Follow, Place};
use super::frontier::{Frontier, Link, TooMany};
use super::machine::{Machine, Migration};
use super::{EventId, StreamLimits};
use crate::spec::verdict::Reason;

/// The fewest buffered events that trigger a check of the history so far.
const MIN_EVENTS_PER_CHECK: usize = 256;

/// An event that ends an operation.
#[derive(Clone, Copy)]
pub(super) struct EndEvent {
    pub(super) id: EventId,
    /// Where the event is in the caller's recording, for reporting a violation.
    pub(super) origin: Origin,
}

/// The search that follows one key.
pub(crate) struct Watch<M: Follow> {
    status: WatchState,
    /// The possible configurations before the first buffered event. They depend only on a prefix
    /// that is known to be legal.
    checkpoint: Frontier,
    /// The possible configurations after the first `played` buffered events; `None` if none has
    /// been applied.
    settled: Option<Frontier>,
    played: usize,
    events: VecDeque<HeldEvent>,
    /// The operations called in the events held, in order.
    ops: VecDeque<Tracked<M::Input, M::Output>>,
    /// The number of the first operation in `ops`.
    first: u64,
    /// The last event up to which the prefix is known to be legal.
    legal_until: EventId,
    /// The number of buffered events at which the history so far is checked next.
    next_check_at: usize,
    missed_late_answer: bool,
}

/// The verdict on an object so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WatchState {
    /// Legal so far, as far as it has been looked at.
    Fine,
    /// This event made the prefix illegal.
    Illegal(EventId, Origin),
    /// The verdict is unknown, and will stay so.
    GivenUp(Reason),
}

/// A buffered call or end of an operation.
#[derive(Clone, Copy, Debug)]
enum HeldEvent {
    Call(u64),
    End {
        op: u64,
        at: EventId,
        /// Where the event is in the caller's recording, for reporting a violation.
        origin: Origin,
        completed: bool,
    },
}

/// An operation that was called in the events held.
struct Tracked<I, O> {
    input: I,
    fate: Fate<O>,
    /// The last event before the operation's call.
    since: EventId,
    ended: EventId,
    after: Option<u64>,
    before_another: bool,
}

/// Why a frontier cannot go on: it has become empty, or it has exceeded a limit.
#[derive(Clone, Copy)]
enum Trouble {
    Illegal,
    LimitExceeded,
}

impl From<TooMany> for Trouble {
    fn from(_: TooMany) -> Self {
        Trouble::LimitExceeded
    }
}

impl<M: Follow> Watch<M> {
    /// An object without any call yet.
    pub(super) fn new() -> Self {
        Watch {
            status: WatchState::Fine,
            checkpoint: Frontier::start(),
            settled: None,
            played: 0,
            events: VecDeque::new(),
            ops: VecDeque::new(),
            first: 0,
            legal_until: 0,
            next_check_at: MIN_EVENTS_PER_CHECK,
            missed_late_answer: false,
        }
    }

    pub(super) fn status(&self) -> &WatchState {
        &self.status
    }

    /// Whether an operation that hung for too long did return in the end.
    pub(super) fn is_late(&self) -> bool {
        self.missed_late_answer
    }

    /// Whether there are buffered events, which may still need a check.
    pub(super) fn lags(&self) -> bool {
        !self.events.is_empty()
    }

    /// Events that are held.
    pub(super) fn held(&self) -> usize {
        self.events.len()
    }

    pub(super) fn configurations(&self) -> usize {
        self.checkpoint.len() + self.settled.as_ref().map_or(0, Frontier::len)
    }

    /// Bytes in use, apart from what values own.
    pub(super) fn bytes(&self) -> usize {
        self.checkpoint.bytes()
            + self.settled.as_ref().map_or(0, Frontier::bytes)
            + self.events.capacity() * size_of::<HeldEvent>()
            + self.ops.capacity() * size_of::<Tracked<M::Input, M::Output>>()
    }

    /// An operation is called, after the event `since`; answers its number. `after` is the number
    /// of an earlier one that the same process completes at the same time.
    pub(super) fn call(&mut self, input: M::Input, after: Option<u64>, since: EventId) -> u64 {
        let op = self.first + self.ops.len() as u64;
        if self.status != WatchState::Fine {
            // Numbers must keep rising, because another check of the key may use them.
            self.first += 1;
            return op;
        }
        if let Some(before) = after.and_then(|after| self.tracked_mut(after)) {
            before.before_another = true;
        }
        self.ops.push_back(Tracked {
            input,
            fate: Fate::Open,
            since,
            ended: EventId::MAX,
            after,
            before_another: false,
        });
        self.events.push_back(HeldEvent::Call(op));
        op
    }

    /// Records the outcome of the operation `op`, and continues the search for a legal order. Does
    /// nothing once the search has found a violation or given up.
    pub(super) fn end(
        &mut self,
        machine: &mut Machine<M>,
        op: u64,
        outcome: Outcome<M::Output>,
        event: EndEvent,
        limits: &StreamLimits,
    ) {
        if self.status != WatchState::Fine {
            return;
        }

        let Some(operation) = self.tracked_mut(op).filter(|tracked| tracked.is_open()) else {
            // The operation hung until it was abandoned, so its answer can no longer be checked.
            if !matches!(outcome, Outcome::Unknown) {
                self.missed_late_answer = true;
            }
            return;
        };
        let end = operation.finish(op, outcome, event);
        self.events.push_back(end);

        // The search stops at the oldest open operation, so also check the events that pile up.
        self.advance_settled_frontier(machine, limits);
        self.check_backlog_if_due(machine, limits);
    }

    /// Checks all buffered events if their number has doubled since the last such check.
    fn check_backlog_if_due(&mut self, machine: &mut Machine<M>, limits: &StreamLimits) {
        if self.events.len() >= self.next_check_at {
            self.catch_up(machine, limits);
            self.abandon_hanging_operations(machine, limits);
            self.schedule_next_check();
        }
    }

    /// Schedules a check of all buffered events for when their number has doubled.
    fn schedule_next_check(&mut self) {
        self.next_check_at = MIN_EVENTS_PER_CHECK.max(self.events.len() * 2);
    }

    fn tracked_mut(&mut self, op: u64) -> Option<&mut Tracked<M::Input, M::Output>> {
        let at = usize::try_from(op.checked_sub(self.first)?).ok()?;
        self.ops.get_mut(at)
    }

    fn tracked(&self, op: u64) -> Option<&Tracked<M::Input, M::Output>> {
        let at = usize::try_from(op.checked_sub(self.first)?).ok()?;
        self.ops.get(at)
    }

    /// Lets the settled frontier follow up to the call of the oldest open operation.
    fn advance_settled_frontier(&mut self, machine: &mut Machine<M>, limits: &StreamLimits) {
        let may_play = |watch: &Self| match watch.events.get(watch.played) {
            None => false,
            Some(HeldEvent::End { .. }) => true,
            Some(HeldEvent::Call(op)) => watch.tracked(*op).is_some_and(|op| !op.is_open()),
        };
        if !may_play(self) {
            return;
        }
        let mut settled = self.settled.take();
        let frontier = settled.get_or_insert_with(|| self.checkpoint.clone());
        while may_play(self) {
            let event = self.events[self.played];
            if let Err(trouble) = self.play(machine, frontier, event, EventId::MAX, limits) {
                return self.stop(machine, trouble, limits);
            }
            self.played += 1;
        }
        self.settled = settled;
        if self.played == self.events.len() {
            self.move_checkpoint();
        }
    }

    /// Plays an event, as it was known at the event `limit`.
    fn play(
        &self,
        machine: &mut Machine<M>,
        frontier: &mut Frontier,
        event: HeldEvent,
        limit: EventId,
        limits: &StreamLimits,
    ) -> Result<(), Trouble> {
        match event {
            HeldEvent::Call(op) => {
                let Some(tracked) = self.tracked(op) else {
                    return Ok(());
                };
                self.play_call(machine, frontier, op, tracked, limit);
            }
            HeldEvent::End {
                op,
                completed: true,
                ..
            } => frontier.end(machine, op, limits.bounds())?,
            HeldEvent::End { .. } => {}
        }
        if frontier.is_dead() {
            return Err(Trouble::Illegal);
        }
        Ok(())
    }

    /// Adds the operation `op` to the search, using only what was known at the event `known_at`.
    fn play_call(
        &self,
        machine: &mut Machine<M>,
        frontier: &mut Frontier,
        op: u64,
        tracked: &Tracked<M::Input, M::Output>,
        known_at: EventId,
    ) {
        let has_ended = tracked.ended <= known_at;
        match &tracked.fate {
            // A failed operation had no effect, so leave it out.
            Fate::Failed if has_ended => {}
            // A completed operation must take effect, with the recorded output.
            Fate::Completed(output) if has_ended => {
                let label = machine.label_at(&tracked.input, tracked.interval(op), Some(output));
                frontier.call(machine, tracked.process_order(op), label, tracked.ended);
            }
            // Any other operation may take effect at any later time, or never.
            Fate::Open | Fate::Unknown | Fate::Failed | Fate::Completed(_) => {
                let label = machine.label_at(&tracked.input, tracked.endless_interval(op), None);
                frontier.call_optional(machine, tracked.after, label);
            }
        }
    }

    /// Whether the prefix that ends with the event `limit` is legal, starting from a frontier
    /// before the event held at `from`.
    fn check_prefix(
        &self,
        machine: &mut Machine<M>,
        mut frontier: Frontier,
        from: usize,
        limit: EventId,
        limits: &StreamLimits,
    ) -> Result<(), Trouble> {
        for event in self.events.iter().skip(from) {
            if matches!(event, HeldEvent::End { at, .. } if *at > limit) {
                break;
            }
            self.play(machine, &mut frontier, *event, limit, limits)?;
        }
        Ok(())
    }

    /// Finds out whether everything so far is legal.
    pub(super) fn catch_up(&mut self, machine: &mut Machine<M>, limits: &StreamLimits) {
        let last = self.events.iter().rev().find_map(|event| match event {
            HeldEvent::End { at, .. } => Some(*at),
            HeldEvent::Call(_) => None,
        });
        let Some(last) = last.filter(|&last| last > self.legal_until) else {
            return;
        };
        let (frontier, from) = match &self.settled {
            Some(settled) => (settled.clone(), self.played),
            None => (self.checkpoint.clone(), 0),
        };
        match self.check_prefix(machine, frontier, from, last, limits) {
            Ok(()) => {
                self.legal_until = last;
                self.move_checkpoint();
            }
            Err(trouble) => self.stop(machine, trouble, limits),
        }
    }

    /// The settled frontier becomes the checkpoint. To be called when all events held make a legal
    /// prefix.
    fn move_checkpoint(&mut self) {
        if let Some(settled) = self.settled.take() {
            self.checkpoint = settled;
        }
        let mut calls = 0;
        for event in self.events.drain(..self.played) {
            match event {
                HeldEvent::Call(_) => calls += 1,
                HeldEvent::End { at, .. } => self.legal_until = self.legal_until.max(at),
            }
        }
        self.played = 0;
        self.ops.drain(..calls);
        self.first += calls as u64;
        if self.events.is_empty() {
            self.events = VecDeque::new();
            self.ops = VecDeque::new();
        }
    }

    /// Takes operations that have been open for too long as unknown for good.
    fn abandon_hanging_operations(&mut self, machine: &mut Machine<M>, limits: &StreamLimits) {
        while self.status == WatchState::Fine && self.events.len() > limits.window / 2 {
            let Some(hanging) = self.ops.iter_mut().find(|op| op.is_open()) else {
                return;
            };
            hanging.fate = Fate::Unknown;
            hanging.ended = 0;
            self.advance_settled_frontier(machine, limits);
            if self.status == WatchState::Fine {
                self.move_checkpoint();
            }
        }
    }

    /// Ends the search: finds the first illegal event if the frontier is empty, and else gives up.
    fn stop(&mut self, machine: &mut Machine<M>, trouble: Trouble, limits: &StreamLimits) {
        self.status = match trouble {
            Trouble::LimitExceeded => WatchState::GivenUp(Reason::Steps),
            Trouble::Illegal => self.first_illegal(machine, limits),
        };
        self.forget();
    }

    /// Finds the event at which the history first became illegal, by binary search.
    ///
    /// Called after a violation has been detected somewhere in the buffered events.
    fn first_illegal(&self, machine: &mut Machine<M>, limits: &StreamLimits) -> WatchState {
        // Starting an operation is always legal, so only the end of one can be at fault.
        let suspects: Vec<EndEvent> = self.unverified_operation_ends();
        let Some(last_suspect) = suspects.last() else {
            return WatchState::GivenUp(violation_not_reproduced());
        };

        // Make sure that a full replay reproduces the violation. If not, the checker has a bug.
        match self.replay_up_to(last_suspect.id, machine, limits) {
            Ok(()) => return WatchState::GivenUp(violation_not_reproduced()),
            Err(Trouble::Illegal) => {}
            Err(Trouble::LimitExceeded) => return WatchState::GivenUp(Reason::Steps),
        }

        // An illegal history stays illegal as it grows, which makes a binary search possible.
        // The culprit is always in `low..=high`.
        let mut low = 0;
        let mut high = suspects.len() - 1;
        while low < high {
            let middle = low + (high - low) / 2;
            match self.replay_up_to(suspects[middle].id, machine, limits) {
                Ok(()) => low = middle + 1,
                Err(Trouble::Illegal) => high = middle,
                Err(Trouble::LimitExceeded) => return WatchState::GivenUp(Reason::Steps),
            }
        }

        let culprit = suspects[low];
        WatchState::Illegal(culprit.id, culprit.origin)
    }

    /// Lists the buffered ends of operations that are not yet known to be legal.
    fn unverified_operation_ends(&self) -> Vec<EndEvent> {
        let mut ends = Vec::new();
        for &event in &self.events {
            if let HeldEvent::End { at, origin, .. } = event
                && at > self.legal_until
            {
                ends.push(EndEvent { id: at, origin });
            }
        }
        ends
    }

    /// Checks the buffered events from the checkpoint up to and including `last_event`.
    fn replay_up_to(
        &self,
        last_event: EventId,
        machine: &mut Machine<M>,
        limits: &StreamLimits,
    ) -> Result<(), Trouble> {
        self.check_prefix(machine, self.checkpoint.clone(), 0, last_event, limits)
    }

    /// Marks the key as illegal from `event` on without a search, because the caller has proved
    /// that.
    pub(super) fn mark_illegal(&mut self, event: EndEvent) {
        self.status = WatchState::Illegal(event.id, event.origin);
        self.forget();
    }

    /// Gives up, saying why.
    pub(super) fn give_up(&mut self, reason: Reason) {
        if self.status == WatchState::Fine {
            self.status = WatchState::GivenUp(reason);
            self.forget();
        }
    }

    fn forget(&mut self) {
        self.first += self.ops.len() as u64;
        self.events = VecDeque::new();
        self.ops = VecDeque::new();
        self.checkpoint = Frontier::start();
        self.settled = None;
        self.played = 0;
    }

    /// Renumbers the labels and states for a new machine.
    pub(super) fn move_to(&mut self, to: &mut Migration<'_, M>) {
        self.checkpoint.move_to(to);
        if let Some(settled) = &mut self.settled {
            settled.move_to(to);
        }
    }
}

/// The reason to give up when a replay does not show the violation that the search found.
fn violation_not_reproduced() -> Reason {
    Reason::EvidenceFailed("a violation was not confirmed from the last checkpoint".to_owned())
}

impl<I, O> Tracked<I, O> {
    fn is_open(&self) -> bool {
        matches!(self.fate, Fate::Open)
    }

    fn is_completed(&self) -> bool {
        matches!(self.fate, Fate::Completed(_))
    }

    /// Stores the outcome of this operation, whose number is `op`, and returns the event to buffer.
    fn finish(&mut self, op: u64, outcome: Outcome<O>, event: EndEvent) -> HeldEvent {
        self.ended = event.id;
        self.fate = match outcome {
            Outcome::Completed(output) => Fate::Completed(output),
            Outcome::Failed => Fate::Failed,
            Outcome::Unknown => Fate::Unknown,
        };
        HeldEvent::End {
            op,
            at: event.id,
            origin: event.origin,
            completed: self.is_completed(),
        }
    }

    /// The interval of this operation, whose number is `op`, from its call to its end.
    fn interval(&self, op: u64) -> Place {
        Place {
            op,
            since: self.since,
            until: self.ended,
        }
    }

    /// The interval of this operation, whose number is `op`, as if it never ended.
    fn endless_interval(&self, op: u64) -> Place {
        Place {
            until: EventId::MAX,
            ..self.interval(op)
        }
    }

    /// How this operation, whose number is `op`, is ordered among the calls of its process.
    fn process_order(&self, op: u64) -> Link {
        Link {
            op,
            after: self.after,
            before_another: self.before_another,
        }
    }
}
