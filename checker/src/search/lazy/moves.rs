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
    BeforeLastWrite(u8),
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
                    self.here.open_at_last_write = self.here.open();
                    self.here.unknown_at_last_write = self.here.unknown;
                }
                self.here.needs_update = is_write;
                self.here.state = self.apply(
                    self.here.state,
                    slot,
                    if is_write { WRITE } else { 0 },
                    u64::MAX,
                );
            }
            Move::BeforeLastWrite(slot) => {
                let state = self.apply(self.here.state, slot, HIDDEN, self.here.open_at_last_write);
                // If the returning operation is an update, linearize it before the last write too.
                // `Move::Now` would find that order as well, but only after backtracking.
                if !has(self.here.done, returning) {
                    self.apply(state, returning, HIDDEN, self.here.open_at_last_write);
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
            has(here.open_at_last_write, returning)
                || here.updates & others | self.here.spare() & self.unknown_updates != 0
        } else {
            (here.writes | here.updates) & others | self.here.spare() != 0
        }
    }

    /// Guesses the next move towards linearizing the operation in the slot `returning`, which is
    /// about to return. `None` if no quick rule applies. It uses no operation of unknown outcome.
    #[inline(always)]
    pub(super) fn guess(&mut self, returning: u8) -> Option<Move> {
        let is_write = has(self.here.writes, returning);
        if !is_write && self.step(self.here.state, returning).is_some() {
            return Some(Move::Now(returning));
        }
        // The last move was a write that only an update may follow, and no rule guesses that.
        if self.here.needs_update {
            return None;
        }

        // A write is always legal, but any other operation needs a change of state first.
        let other_updates = self.here.updates & !self.here.done & !(1 << returning);
        if is_write {
            let write = self.place_returning_write(returning);
            Some(self.prefer_legal_update(other_updates, write))
        } else {
            self.guess_enabling_move(other_updates, returning)
        }
    }

    /// Guesses which write, or which of the set `updates`, helps to make `returning` legal.
    #[inline(always)]
    fn guess_enabling_move(&mut self, updates: u64, returning: u8) -> Option<Move> {
        if let Some(update) = self.first_enabling(updates, returning) {
            return Some(Move::Now(update));
        }
        if let Some(write) = self.enabling_write(returning) {
            return Some(self.prefer_legal_update(updates, write));
        }
        // No single operation is enough. A read of a counter may need several adds.
        self.first_legal(updates).map(Move::Now)
    }

    /// Returns `write`, unless it would overwrite a state in which one of `updates` is legal. That
    /// update, such as a compare-and-set, then goes first, because it may get no other chance.
    #[inline(always)]
    fn prefer_legal_update(&mut self, updates: u64, write: Move) -> Move {
        let state = self.here.state;
        match write {
            Move::Now(_) => slots_of(updates)
                .find(|&update| self.step(state, update).is_some())
                .map_or(write, Move::Now),
            Move::BeforeLastWrite(_) => write,
        }
    }

    /// Places a write that returns. If its value seems unneeded, it goes before the last write,
    /// which keeps the state.
    #[inline(always)]
    fn place_returning_write(&mut self, write: u8) -> Move {
        if has(self.here.open_at_last_write, write) && !self.is_wanted(write) {
            Move::BeforeLastWrite(write)
        } else {
            Move::Now(write)
        }
    }

    /// The operation of a set that returns first among those that make `goal` legal.
    #[inline(always)]
    fn first_enabling(&mut self, set: u64, goal: u8) -> Option<u8> {
        self.first(set, |walker, slot| walker.enables(slot, goal))
    }

    /// The operation of a set that returns first among those that are legal now.
    #[inline(always)]
    fn first_legal(&mut self, set: u64) -> Option<u8> {
        let state = self.here.state;
        self.first(set, |walker, slot| walker.step(state, slot).is_some())
    }

    /// The write that returns first among those that make an operation legal.
    fn enabling_write(&mut self, returning: u8) -> Option<Move> {
        let writes = self.here.writes & !self.here.done;
        let helps = |walker: &mut Self, write| walker.enables(write, returning);
        let now = self.first(writes, helps)?;
        if has(self.here.open_at_last_write, returning)
            && let Some(hidden) = self.first(writes & self.here.open_at_last_write, helps)
            && !self.is_read_next(now)
        {
            return Some(Move::BeforeLastWrite(hidden));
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
        let waiting = (self.here.pure & !self.here.open_at_last_write | self.here.updates) & left;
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

    /// Appends every move towards linearizing the operation in the slot `returning`, except the one
    /// that was `tried`. The most promising move comes last.
    pub(super) fn list(&mut self, returning: u8, tried: Option<Move>, moves: &mut Vec<Move>) {
        let mut buffer = [0; 2 * SLOTS as usize];
        let slots = self.pending_changes_by_return(&mut buffer);
        let mut listing = MoveListing::new(moves, tried);

        for (index, &slot) in slots.iter().enumerate() {
            let Some(effect) = self.preview(slot, returning) else {
                continue;
            };
            let is_promising = effect.passes_return && effect.is_completed;

            // Equal operations are interchangeable, so offer only the one that returns first.
            let earlier = &slots[..index];
            if self.helps_before_last_write(&effect, returning)
                && !self.had_equal_at_last_write(slot, earlier)
            {
                listing.insert(Move::BeforeLastWrite(slot), is_promising);
            }
            if self.helps_now(&effect) && !self.has_equal(slot, earlier) {
                listing.insert(Move::Now(slot), is_promising);
            }
        }
    }

    /// What the operation in `slot` would do in the current state; `None` if it is illegal.
    #[inline(always)]
    fn preview(&mut self, slot: u8, returning: u8) -> Option<MoveEffect> {
        let next_state = self.step(self.here.state, slot)?;
        let needs_state = !has(self.here.writes, returning);
        let passes_return =
            slot == returning || (needs_state && self.step(next_state, returning).is_some());
        Some(MoveEffect {
            slot,
            next_state,
            passes_return,
            is_write: self.rules.overwrites(&self.at(slot).label),
            is_completed: slot < SLOTS,
        })
    }

    /// Whether an operation is worth applying now. A write must get past the return or allow an
    /// update. An update of unknown outcome must change the state.
    #[inline(always)]
    fn helps_now(&mut self, effect: &MoveEffect) -> bool {
        if effect.is_write {
            !self.here.needs_update
                && (effect.passes_return || self.allows_an_update(effect.next_state))
        } else {
            effect.is_completed || effect.next_state != self.here.state
        }
    }

    /// Whether an operation is a write that can go just before the last write, together with
    /// `returning`. There it leaves the current state as it is.
    #[inline(always)]
    fn helps_before_last_write(&self, effect: &MoveEffect, returning: u8) -> bool {
        has(self.here.open_at_last_write, returning)
            && !self.here.needs_update
            && effect.is_write
            && effect.passes_return
            && self.here.was_open_at_last_write(effect.slot)
    }

    /// Whether one of `others` equals the operation in `slot`.
    #[inline(always)]
    fn has_equal(&self, slot: u8, others: &[u8]) -> bool {
        let label = self.at(slot).label;
        others.iter().any(|&other| self.at(other).label == label)
    }

    /// Whether one of `others` equals the operation in `slot`, and was open at the last write.
    #[inline(always)]
    fn had_equal_at_last_write(&self, slot: u8, others: &[u8]) -> bool {
        let label = self.at(slot).label;
        others
            .iter()
            .any(|&other| self.at(other).label == label && self.here.was_open_at_last_write(other))
    }

    /// Fills `buffer` with the slots of the writes and updates that have not happened, sorted by
    /// return. Those of unknown outcome have the slots from `SLOTS` on.
    fn pending_changes_by_return<'b>(&self, buffer: &'b mut [u8]) -> &'b [u8] {
        let here = &self.here;
        let completed = slots_of((here.writes | here.updates) & !here.done);
        let unknown = slots_of(here.spare()).map(|number| SLOTS + number);
        let mut count = 0;
        for slot in completed.chain(unknown) {
            buffer[count] = slot;
            count += 1;
        }

        let slots = &mut buffer[..count];
        slots.sort_unstable_by_key(|&slot| (self.at(slot).returned, self.op(slot)));
        slots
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

/// What applying the operation in `slot` would do.
struct MoveEffect {
    slot: u8,
    next_state: u64,
    /// Whether it is the returning operation, or makes that one legal.
    passes_return: bool,
    /// Whether it sets the state whatever that was, unlike an update such as a compare-and-set.
    is_write: bool,
    is_completed: bool,
}

/// Puts the moves of one configuration on a stack, with the promising ones on top. Within each
/// kind, the move that is inserted first is popped first.
struct MoveListing<'a> {
    stack: &'a mut Vec<Move>,
    /// The move to leave out.
    tried: Option<Move>,
    start: usize,
    promising_start: usize,
}

impl<'a> MoveListing<'a> {
    fn new(stack: &'a mut Vec<Move>, tried: Option<Move>) -> Self {
        let start = stack.len();
        MoveListing {
            stack,
            tried,
            start,
            promising_start: start,
        }
    }

    fn insert(&mut self, next: Move, is_promising: bool) {
        if Some(next) == self.tried {
            return;
        }
        if is_promising {
            self.stack.insert(self.promising_start, next);
        } else {
            self.stack.insert(self.start, next);
            self.promising_start += 1;
        }
    }
}
