//! What can be done about an operation that returns and has not happened, and what to try first.

use testimony_history::Position;

use super::position::{Open, SLOTS, Walker, lowest};
use super::trail::{HIDDEN, WRITE};
use crate::search::automaton::StateId;

/// How many calls a guess looks ahead for a read.
const AHEAD: usize = 6;

/// What happens to the operation in a slot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Move {
    Now(u8),
    /// It goes before the last write, with the operation that returns.
    Hidden(u8),
}

/// The slots of a set.
fn each(mut set: u64) -> impl Iterator<Item = u8> {
    std::iter::from_fn(move || {
        let slot = (set != 0).then(|| lowest(set))?;
        set &= set - 1;
        Some(slot)
    })
}

fn has(set: u64, slot: u8) -> bool {
    set >> slot & 1 == 1
}

impl Walker<'_, '_> {
    #[inline(always)]
    fn at(&self, slot: u8) -> Open {
        self.open[usize::from(slot % (2 * SLOTS))]
    }

    #[inline(always)]
    fn step(&mut self, state: StateId, slot: u8) -> Option<StateId> {
        self.automaton.step(state, self.at(slot).label)
    }

    /// Whether `then` is legal after `first`.
    #[inline(always)]
    fn enables(&mut self, first: u8, then: u8) -> bool {
        self.step(self.here.state, first)
            .is_some_and(|next| self.step(next, then).is_some())
    }

    fn returned(&self, slot: u8) -> Position {
        self.rows[self.at(slot).op as usize].returned
    }

    /// The unknown operations that have been called and not used.
    fn spare(&self) -> u64 {
        !u64::MAX.unbounded_shl(self.here.unknown.into()) & !self.here.used
    }

    /// Makes a move that is legal.
    #[inline(always)]
    pub(super) fn make(&mut self, next: Move, returning: u8) {
        match next {
            Move::Now(slot) => {
                let is_write = self.automaton.overwrites(self.at(slot).label);
                if is_write {
                    (self.here.past, self.here.unknown_past) =
                        (self.here.open(), self.here.unknown);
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
                // Moves `Now` would find a hidden update too, but only after going back.
                if !has(self.here.done, returning) {
                    self.apply(state, returning, HIDDEN, self.here.past);
                }
            }
        }
    }

    /// Lets an operation happen, and then the pure ones `among` some that are legal.
    #[inline(always)]
    fn apply(&mut self, state: StateId, slot: u8, mark: u32, among: u64) -> StateId {
        // Only a write that breaks its model's word can fail here, and the automaton reports that.
        let next = self.step(state, slot).unwrap_or(state);
        match slot.checked_sub(SLOTS) {
            Some(unknown) => self.here.used |= 1 << unknown,
            None => self.here.done |= 1 << slot,
        }
        self.trail.push_if(true, self.at(slot).op | mark);
        for pure in each(self.here.pure & !self.here.done & among) {
            let happens = self.step(next, pure).is_some();
            self.here.done |= u64::from(happens) << pure;
            self.trail
                .push_if(happens, self.at(pure).op | mark & HIDDEN);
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
                || here.updates & others | self.spare() & self.unknown_updates != 0
        } else {
            (here.writes | here.updates) & others | self.spare() != 0
        }
    }

    /// The most promising move that uses no unknown operation, if one look finds it.
    #[inline(always)]
    pub(super) fn guess(&mut self, returning: u8) -> Option<Move> {
        let (state, is_write) = (self.here.state, has(self.here.writes, returning));
        if !is_write && self.step(state, returning).is_some() {
            return Some(Move::Now(returning));
        }
        if self.here.needs_update {
            return None;
        }
        let updates = self.here.updates & !self.here.done & !(1 << returning);
        let guess = if is_write {
            if has(self.here.past, returning) && !self.is_wanted(returning) {
                Move::Hidden(returning)
            } else {
                Move::Now(returning)
            }
        } else if let Some(update) = each(updates).find(|&update| self.enables(update, returning)) {
            return Some(Move::Now(update));
        } else {
            self.write_for(returning)?
        };
        // A compare-and-set had better happen before its value is overwritten.
        let first = each(updates)
            .find(|&update| matches!(guess, Move::Now(_)) && self.step(state, update).is_some());
        Some(first.map_or(guess, Move::Now))
    }

    /// The write that returns first among those that make an operation legal.
    fn write_for(&mut self, returning: u8) -> Option<Move> {
        let mut fitting = 0;
        for write in each(self.here.writes & !self.here.done) {
            fitting |= u64::from(self.enables(write, returning)) << write;
        }
        let first = |writes| each(writes).min_by_key(|&write| self.returned(write));
        let (now, hidden) = (first(fitting)?, first(fitting & self.here.past));
        Some(match hidden {
            Some(hidden) if has(self.here.past, returning) && !self.is_read_next(now) => {
                Move::Hidden(hidden)
            }
            _ => Move::Now(now),
        })
    }

    /// Whether the value of a write seems needed after its return, and no other write has it.
    fn is_wanted(&mut self, write: u8) -> bool {
        let (state, left) = (self.here.state, !self.here.done & !(1 << write));
        if self.step(state, write) == Some(state) {
            return true;
        }
        if each(self.here.writes & left).any(|other| self.at(other).label == self.at(write).label) {
            return false;
        }
        let waiting = (self.here.pure & !self.here.past | self.here.updates) & left;
        each(waiting).any(|other| self.enables(write, other)) || self.is_read_next(write)
    }

    /// Whether the next pure operation to be called needs this write.
    fn is_read_next(&mut self, write: u8) -> bool {
        let mut ahead = self.rows[self.here.called as usize..].iter().take(AHEAD);
        let read = ahead.find(|row| self.automaton.is_pure(row.label));
        let (Some(read), Some(next)) = (read, self.step(self.here.state, write)) else {
            return false;
        };
        self.automaton.step(next, read.label).is_some()
            & self.automaton.step(self.here.state, read.label).is_none()
    }

    /// Appends all moves but the one that was tried, the most promising last.
    pub(super) fn list(&mut self, returning: u8, tried: Option<Move>, moves: &mut Vec<Move>) {
        let here = self.here;
        let is_write = has(here.writes, returning);
        let may_hide = has(here.past, returning) && !here.needs_update;
        let mut slots = [0; 2 * SLOTS as usize];
        let mut count = 0;
        let unknown = each(self.spare()).map(|number| SLOTS + number);
        for slot in each((here.writes | here.updates) & !here.done).chain(unknown) {
            slots[count] = slot;
            count += 1;
        }
        let slots = &mut slots[..count];
        slots.sort_unstable_by_key(|&slot| (self.returned(slot), self.at(slot).op));
        let is_past = |slot: u8| {
            slot.checked_sub(SLOTS)
                .map_or_else(|| has(here.past, slot), |number| number < here.unknown_past)
        };
        let start = moves.len();
        // Moves that get past the return go on top, unless they spend an unknown operation.
        let mut top = start;
        let mut offer = |next: Move, is_promising: bool| {
            if Some(next) != tried {
                moves.insert(if is_promising { top } else { start }, next);
                top += usize::from(!is_promising);
            }
        };
        for (at, &slot) in slots.iter().enumerate() {
            let label = self.at(slot).label;
            let Some(next) = self.step(here.state, slot) else {
                continue;
            };
            let helps = slot == returning || !is_write && self.step(next, returning).is_some();
            let (overwrites, is_promising) =
                (self.automaton.overwrites(label), helps && slot < SLOTS);
            let is_useful = if overwrites {
                !here.needs_update && (helps || self.lets_update(next))
            } else {
                slot < SLOTS || next != here.state
            };
            let alike = || {
                slots[..at]
                    .iter()
                    .filter(|&&other| self.at(other).label == label)
            };
            if may_hide
                && overwrites
                && helps
                && is_past(slot)
                && !alike().any(|&other| is_past(other))
            {
                offer(Move::Hidden(slot), is_promising);
            }
            if is_useful && alike().next().is_none() {
                offer(Move::Now(slot), is_promising);
            }
        }
    }

    /// Whether some update that is no write can happen in a state.
    fn lets_update(&mut self, state: StateId) -> bool {
        each(self.here.updates & !self.here.done).any(|update| self.step(state, update).is_some())
            || each(self.spare() & self.unknown_updates).any(|number| {
                self.step(state, SLOTS + number)
                    .is_some_and(|next| next != state)
            })
    }
}
