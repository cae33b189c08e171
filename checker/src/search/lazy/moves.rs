//! Lists and orders the moves for an operation that returns before it has been linearized.

use std::hint::select_unpredictable;

use super::position::{SLOTS, Walker, slots_of};
use super::rules::Rules;
use super::trail::{HIDDEN, WRITE};

/// How many calls a guess looks ahead for a read.
const AHEAD: usize = 6;

/// Where the operation in a slot is linearized.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    Now(u8),
    /// The write is linearized just before the last write, together with the returning operation.
    Hidden(u8),
}

pub(super) fn has(set: u64, slot: u8) -> bool {
    set >> slot & 1 == 1
}

impl<R: Rules> Walker<'_, R> {
    #[inline(always)]
    fn step(&mut self, state: u64, slot: u8) -> Option<u64> {
        let (is_legal, next) = self.rules.step(state, &self.at(slot).label);
        is_legal.then_some(next)
    }

    /// Whether `then` is legal after `first`.
    #[inline(always)]
    fn enables(&mut self, first: u8, then: u8) -> bool {
        let (is_legal, next) = self.rules.step(self.here.state, &self.at(first).label);
        is_legal & self.step(next, then).is_some()
    }

    /// The operation of a set that returns first among those that fit.
    #[inline(always)]
    fn first(&mut self, set: u64, fits: impl Fn(&mut Self, u8) -> bool) -> Option<u8> {
        let mut first = u64::MAX;
        for slot in slots_of(set) {
            let rank = u64::from(self.at(slot).returned) << 8 | u64::from(slot);
            first = first.min(select_unpredictable(fits(self, slot), rank, u64::MAX));
        }
        (first != u64::MAX).then_some((first & 0xff) as u8)
    }

    /// Makes a move that is legal.
    #[inline(always)]
    pub(super) fn make(&mut self, next: Move, returning: u8) {
        match next {
            Move::Now(slot) => {
                let is_write = self.rules.overwrites(&self.at(slot).label);
                if is_write {
                    self.here.past = self.here.open();
                    self.here.unknown_past = self.here.unknown;
                }
                self.here.needs_update = is_write;
                self.here.state = self.apply(
                    self.here.state,
                    slot,
                    if is_write { WRITE } else { 0 },
                    u64::MAX,
                );
            }
            Move::Hidden(slot) => {
                let state = self.apply(self.here.state, slot, HIDDEN, self.here.past);
                // If the returning operation is an update, linearize it before the last write too.
                // `Move::Now` would find that order as well, but only after backtracking.
                if !has(self.here.done, returning) {
                    self.apply(state, returning, HIDDEN, self.here.past);
                }
            }
        }
    }

    /// Applies the operation in `slot`, and then the legal pure operations in the set `among`.
    /// Records them in the trail with `mark`, and returns the new state.
    #[inline(always)]
    pub(super) fn apply(&mut self, state: u64, slot: u8, mark: u32, among: u64) -> u64 {
        let (_, next) = self.rules.step(state, &self.at(slot).label);
        match slot.checked_sub(SLOTS) {
            Some(unknown) => self.here.used |= 1 << unknown,
            None => self.here.done |= 1 << slot,
        }
        self.trail.push_if(true, self.op(slot) | mark);
        for pure in slots_of(self.here.pure & !self.here.done & among) {
            let happens = self.step(next, pure).is_some();
            self.here.done |= u64::from(happens) << pure;
            self.trail.push_if(happens, self.op(pure) | mark & HIDDEN);
        }
        next
    }

    /// Whether [`list`](Self::list) may have a second move.
    #[inline(always)]
    pub(super) fn has_choice(&self, returning: u8) -> bool {
        let here = &self.here;
        let others = !here.done & !(1 << returning);
        if has(here.writes, returning) {
            has(here.past, returning)
                || here.updates & others | self.here.spare() & self.unknown_updates != 0
        } else {
            (here.writes | here.updates) & others | self.here.spare() != 0
        }
    }

    /// The most promising move that uses no unknown operation, if one look finds it.
    ///
    /// The operation in the slot `returning` has to happen. A write sets the state whatever it was,
    /// and an update, such as a compare-and-set, depends on it. `Move::Hidden` puts a write just
    /// before the last one, which is possible if it was open then (`past`).
    #[inline(always)]
    pub(super) fn guess(&mut self, returning: u8) -> Option<Move> {
        let state = self.here.state;
        let is_write = has(self.here.writes, returning);
        if !is_write && self.step(state, returning).is_some() {
            return Some(Move::Now(returning));
        }
        // The last move was a write that only an update may follow, which is left to `list`.
        if self.here.needs_update {
            return None;
        }

        // A returning write is always legal. Any other operation needs an update or a write first.
        let pending_updates = self.here.updates & !self.here.done & !(1 << returning);
        let guess = if is_write {
            // A write whose value seems unneeded goes before the last write, which keeps the state.
            if has(self.here.past, returning) && !self.is_wanted(returning) {
                Move::Hidden(returning)
            } else {
                Move::Now(returning)
            }
        } else if let Some(update) = self.first(pending_updates, |walker, update| {
            walker.enables(update, returning)
        }) {
            return Some(Move::Now(update));
        } else if let Some(write) = self.write_for(returning) {
            write
        } else {
            // A read of a counter may need several adds.
            return self
                .first(pending_updates, |walker, update| {
                    walker.step(state, update).is_some()
                })
                .map(Move::Now);
        };

        // A compare-and-set had better happen before its value is overwritten.
        if let Move::Now(_) = guess
            && let Some(update) =
                slots_of(pending_updates).find(|&update| self.step(state, update).is_some())
        {
            return Some(Move::Now(update));
        }
        Some(guess)
    }

    /// The write that returns first among those that make an operation legal.
    fn write_for(&mut self, returning: u8) -> Option<Move> {
        let writes = self.here.writes & !self.here.done;
        let helps = |walker: &mut Self, write| walker.enables(write, returning);
        let now = self.first(writes, helps)?;
        if has(self.here.past, returning)
            && let Some(hidden) = self.first(writes & self.here.past, helps)
            && !self.is_read_next(now)
        {
            return Some(Move::Hidden(hidden));
        }
        Some(Move::Now(now))
    }

    /// Whether the value of a write seems needed after its return, and no other write has it.
    fn is_wanted(&mut self, write: u8) -> bool {
        let state = self.here.state;
        let left = !self.here.done & !(1 << write);
        if self.step(state, write) == Some(state) {
            return true;
        }
        if slots_of(self.here.writes & left)
            .any(|other| self.at(other).label == self.at(write).label)
        {
            return false;
        }
        let waiting = (self.here.pure & !self.here.past | self.here.updates) & left;
        slots_of(waiting).any(|other| self.enables(write, other)) || self.is_read_next(write)
    }

    /// Whether the next pure operation to be called needs this write.
    fn is_read_next(&mut self, write: u8) -> bool {
        let mut ahead = self.rows[self.here.called as usize..].iter().take(AHEAD);
        let read = ahead.find(|row| self.rules.is_pure(&row.label));
        let (Some(read), Some(next)) = (read, self.step(self.here.state, write)) else {
            return false;
        };
        let (is_legal_after, _) = self.rules.step(next, &read.label);
        let (is_legal_now, _) = self.rules.step(self.here.state, &read.label);
        is_legal_after & !is_legal_now
    }

    /// Appends all moves but the one that was tried, the most promising last.
    ///
    /// The operation in the slot `returning` has to happen. A move lets one operation happen now,
    /// or hides a write just before the last one. That is possible only if both it and the
    /// returning operation were open then (`past`).
    pub(super) fn list(&mut self, returning: u8, tried: Option<Move>, moves: &mut Vec<Move>) {
        let here = self.here;
        let write_returns = has(here.writes, returning);
        let may_hide = has(here.past, returning) && !here.needs_update;

        // The candidates are the writes and updates that have not happened, by their returns. Those
        // of unknown outcome have the slots from `SLOTS` on.
        let mut slots = [0; 2 * SLOTS as usize];
        let mut count = 0;
        let unknown = slots_of(self.here.spare()).map(|number| SLOTS + number);
        for slot in slots_of((here.writes | here.updates) & !here.done).chain(unknown) {
            slots[count] = slot;
            count += 1;
        }
        let slots = &mut slots[..count];
        slots.sort_unstable_by_key(|&slot| (self.at(slot).returned, self.op(slot)));
        let was_open_at_last_write = |slot: u8| match slot.checked_sub(SLOTS) {
            Some(number) => number < here.unknown_past,
            None => has(here.past, slot),
        };

        // Moves that get past the return go on top, unless they spend an unknown operation.
        let start = moves.len();
        let mut promising_start = start;
        let mut offer = |next: Move, is_promising: bool| {
            if Some(next) != tried {
                moves.insert(if is_promising { promising_start } else { start }, next);
                promising_start += usize::from(!is_promising);
            }
        };

        for (at, &slot) in slots.iter().enumerate() {
            let label = self.at(slot).label;
            let Some(next_state) = self.step(here.state, slot) else {
                continue;
            };

            // A write is useful if it gets past the return or allows an update. An unknown update
            // is useful only if it changes the state.
            let passes_return =
                slot == returning || !write_returns && self.step(next_state, returning).is_some();
            let overwrites = self.rules.overwrites(&label);
            let is_completed = slot < SLOTS;
            let is_promising = passes_return && is_completed;
            let is_useful = if overwrites {
                !here.needs_update && (passes_return || self.allows_an_update(next_state))
            } else {
                is_completed || next_state != here.state
            };

            // Of the operations with one label, only the one that returns first is offered.
            let earlier_alike = || {
                slots[..at]
                    .iter()
                    .filter(|&&other| self.at(other).label == label)
            };
            if may_hide
                && overwrites
                && passes_return
                && was_open_at_last_write(slot)
                && !earlier_alike().any(|&other| was_open_at_last_write(other))
            {
                offer(Move::Hidden(slot), is_promising);
            }
            if is_useful && earlier_alike().next().is_none() {
                offer(Move::Now(slot), is_promising);
            }
        }
    }

    /// Whether some update that is no write can happen in a state.
    fn allows_an_update(&mut self, state: u64) -> bool {
        slots_of(self.here.updates & !self.here.done)
            .any(|update| self.step(state, update).is_some())
            || slots_of(self.here.spare() & self.unknown_updates).any(|number| {
                self.step(state, SLOTS + number)
                    .is_some_and(|next| next != state)
            })
    }
}
