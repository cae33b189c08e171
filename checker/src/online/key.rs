//! One key of a stream: followed by its object's fast path as long as that covers it, and by search
//! from then on.

use rustc_hash::FxHashMap;
use testimony_core::Outcome;

use super::follow::{FastPath, Follow, Handover, Judged};
use super::machine::{Machine, Migration};
use super::watch::{EndEvent, Watch, WatchState};
use super::{EventId, StreamLimits};
use crate::spec::model::Model;
use crate::spec::verdict::Reason;

/// The online check of one key: by a fast path, or by search.
pub(crate) enum Key<M: Follow> {
    Fast(Box<dyn FastPath<M>>),
    BySearch(Box<Watch<M>>, WatchNumbers),
}

impl<M: Follow> Key<M> {
    /// A key before its first call.
    pub(super) fn new(fast: Option<Box<dyn FastPath<M>>>) -> Self {
        match fast {
            Some(fast) => Key::Fast(fast),
            None => Key::BySearch(Box::new(Watch::new()), WatchNumbers::default()),
        }
    }

    pub(super) fn status(&self) -> &WatchState {
        match self {
            Key::Fast(..) => &WatchState::Fine,
            Key::BySearch(watch, _) => watch.status(),
        }
    }

    /// Whether an operation that hung for too long did return in the end.
    pub(super) fn is_late(&self) -> bool {
        match self {
            Key::Fast(fast) => fast.is_late(),
            Key::BySearch(watch, numbers) => watch.is_late() || numbers.missed_late_answer,
        }
    }

    /// Whether the stream can no longer show that this key is linearizable.
    pub(super) fn is_lost(&self) -> bool {
        matches!(self.status(), WatchState::GivenUp(_)) || self.is_late()
    }

    /// Whether the search holds events of this key that may still need a check.
    pub(super) fn lags(&self) -> bool {
        match self {
            Key::Fast(..) => false,
            Key::BySearch(watch, _) => watch.lags(),
        }
    }

    /// How many events, or entries of the fast path, are held.
    pub(super) fn held(&self) -> usize {
        match self {
            Key::Fast(fast) => fast.size().events,
            Key::BySearch(watch, _) => watch.held(),
        }
    }

    pub(super) fn configurations(&self) -> usize {
        match self {
            Key::Fast(fast) => fast.size().configurations,
            Key::BySearch(watch, _) => watch.configurations(),
        }
    }

    /// Bytes in use, apart from what values own.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Key::Fast(fast) => fast.size().bytes,
            Key::BySearch(watch, numbers) => watch.bytes() + numbers.bytes(),
        }
    }

    /// An operation is called, after the event `last`; answers its number. `after` is the number of
    /// an earlier one that the same process completes at the same time.
    pub(super) fn call(&mut self, input: M::Input, after: Option<u64>, last: EventId) -> u64 {
        if let Key::Fast(fast) = self
            && let Some(op) = fast.call(&input, after)
        {
            return op;
        }
        let (watch, numbers) = self.switch_to_search(last);
        let after = after.and_then(|after| numbers.of(after));
        let op = watch.call(input, after, last);
        numbers.called(op)
    }

    /// Checks whether the key's history is still legal now that the operation `op` has ended.
    pub(super) fn end(
        &mut self,
        machine: &mut Machine<M>,
        op: u64,
        outcome: Outcome<M::Output>,
        event: EndEvent,
        limits: &StreamLimits,
    ) {
        // Try the fast path first, because the general search costs far more.
        let fast_verdict = match self {
            Key::Fast(fast_path) => fast_path.end(op, &outcome),
            Key::BySearch(..) => Judged::NotCovered,
        };
        if matches!(fast_verdict, Judged::Legal) {
            self.trim_fast_path(limits, event.id);
            return;
        }

        // Otherwise use the search, for this event and all later ones.
        let search = self.end_by_search(machine, op, outcome, event, limits);

        // Double-check a violation, so that a bug in the fast path raises no false alarm.
        if matches!(fast_verdict, Judged::Illegal) {
            confirm(search, machine, event, limits);
        }
    }

    /// Keeps the fast path's memory within the limits, and gives the key up if that fails.
    fn trim_fast_path(&mut self, limits: &StreamLimits, last_event: EventId) {
        if let Key::Fast(fast_path) = self
            && let Err(reason) = fast_path.trim(limits.window)
        {
            self.give_up(reason, last_event);
        }
    }

    /// Passes an operation's outcome to the search, which is started if need be, and returned.
    fn end_by_search(
        &mut self,
        machine: &mut Machine<M>,
        op: u64,
        outcome: Outcome<M::Output>,
        event: EndEvent,
        limits: &StreamLimits,
    ) -> &mut Watch<M> {
        let previous_event = event.id - 1;
        let (search, numbers) = self.switch_to_search(previous_event);
        match numbers.end(op) {
            Number::Watched(number) => search.end(machine, number, outcome, event, limits),
            // An operation that is known to have taken effect cannot fail.
            Number::Done => {
                if matches!(outcome, Outcome::Failed) && *search.status() == WatchState::Fine {
                    search.mark_illegal(event);
                }
            }
            // The operation hung until it was forgotten, so its outcome cannot be checked.
            Number::Forgotten => {
                if !matches!(outcome, Outcome::Unknown) {
                    numbers.missed_late_answer = true;
                }
            }
        }
        search
    }

    /// Finds out whether everything so far is legal.
    pub(super) fn catch_up(&mut self, machine: &mut Machine<M>, limits: &StreamLimits) {
        match self {
            Key::Fast(..) => {}
            Key::BySearch(watch, _) => watch.catch_up(machine, limits),
        }
    }

    /// Gives up, saying why. The last event was `last`.
    pub(super) fn give_up(&mut self, reason: Reason, last: EventId) {
        let (watch, _) = self.switch_to_search(last);
        watch.give_up(reason);
    }

    /// Renumbers the labels and states for a new machine.
    pub(super) fn move_to(&mut self, to: &mut Migration<'_, M>) {
        match self {
            Key::Fast(..) => {}
            Key::BySearch(watch, _) => watch.move_to(to),
        }
    }

    /// Hands over to the search, if that has not been done. All up to the event `last` is legal.
    fn switch_to_search(&mut self, last: EventId) -> (&mut Watch<M>, &mut WatchNumbers) {
        if let Key::Fast(fast) = self {
            let handover = fast.hand_over();
            let numbers = WatchNumbers::after(&handover, fast.is_late());
            let earlier = handover.earlier.into_iter().map(|(_, past)| past).collect();
            *self = Key::BySearch(Box::new(Watch::resume(earlier, last)), numbers);
        }
        match self {
            Key::BySearch(watch, numbers) => (watch, numbers),
            Key::Fast(..) => unreachable!("it has just been handed over"),
        }
    }
}

/// Has the search confirm a contradiction that the fast path found.
fn confirm<M: Follow>(
    watch: &mut Watch<M>,
    machine: &mut Machine<M>,
    at: EndEvent,
    limits: &StreamLimits,
) {
    watch.catch_up(machine, limits);
    match watch.status() {
        WatchState::Illegal(..) => {}
        // If the search runs out of steps, the fast path's verdict stands.
        WatchState::GivenUp(Reason::Steps) => watch.mark_illegal(at),
        WatchState::GivenUp(_) => {}
        WatchState::Fine => watch.give_up(Reason::EvidenceFailed(
            "the search does not find what the fast path calls a contradiction".to_owned(),
        )),
    }
}

/// Maps the operation numbers that the caller knows to those of the search that took over from a
/// fast path.
#[derive(Debug, Default)]
pub(crate) struct WatchNumbers {
    /// The operations that were open at the handover; `None` if the search takes one as done.
    open: FxHashMap<u64, Option<u64>>,
    /// The caller's number of the first call after the handover.
    since: u64,
    /// The search's number of the first call after the handover.
    first: u64,
    /// Whether an operation has ended that had been forgotten for being open too long.
    missed_late_answer: bool,
}

/// How the search knows an operation that is ending: by a number, as already applied, or not at
/// all.
enum Number {
    Watched(u64),
    /// The operation is known to have taken effect.
    Done,
    /// The operation was open for too long, and has been forgotten.
    Forgotten,
}

impl WatchNumbers {
    fn after<M: Model>(handover: &Handover<M>, missed_late_answer: bool) -> Self {
        let Handover {
            earlier,
            done,
            next,
        } = handover;
        let watched = (0..)
            .zip(earlier)
            .filter_map(|(number, &(open, _))| Some((open?, Some(number))));
        WatchNumbers {
            open: watched.chain(done.iter().map(|&op| (op, None))).collect(),
            since: *next,
            first: earlier.len() as u64,
            missed_late_answer,
        }
    }

    /// The watch's number of an operation, if it has one.
    fn of(&self, op: u64) -> Option<u64> {
        match op.checked_sub(self.since) {
            Some(since) => Some(self.first + since),
            None => self.open.get(&op).copied().flatten(),
        }
    }

    /// Converts the search's number of a new operation to the caller's.
    fn called(&self, number: u64) -> u64 {
        number - self.first + self.since
    }

    fn end(&mut self, op: u64) -> Number {
        match op.checked_sub(self.since) {
            Some(since) => Number::Watched(self.first + since),
            None => match self.open.remove(&op) {
                Some(Some(number)) => Number::Watched(number),
                Some(None) => Number::Done,
                None => Number::Forgotten,
            },
        }
    }

    fn bytes(&self) -> usize {
        self.open.capacity() * size_of::<(u64, Option<u64>)>()
    }
}
