//! Walks along the returns, and knows which operations are open at each.

use testimony_history::Position;
use testimony_history::compact::NEVER;

use super::Row;
use super::trail::Trail;
use crate::search::automaton::{Automaton, Label, StateId};
use crate::spec::partition::narrow;

/// An open operation has a slot below this, an update of unknown outcome one from this on.
pub(super) const SLOTS: u8 = 64;

/// A configuration. Sets of open operations are bits, by slot.
#[derive(Clone, Copy, Default)]
pub(super) struct Here {
    /// The open operations, by kind.
    pub(super) pure: u64,
    pub(super) writes: u64,
    pub(super) updates: u64,
    pub(super) done: u64,
    /// The operations that were open when the last write took effect.
    pub(super) past: u64,
    /// The unknown operations that have happened.
    pub(super) used: u64,
    /// How many returns it is past, and how many calls.
    pub(super) position: u32,
    pub(super) called: u32,
    pub(super) state: StateId,
    /// How many unknown operations have been called, and had been at the last write.
    pub(super) unknown: u8,
    pub(super) unknown_past: u8,
    /// Whether the last move was a write that only an update can justify.
    pub(super) needs_update: bool,
}

impl Here {
    pub(super) fn open(&self) -> u64 {
        self.pure | self.writes | self.updates
    }
}

/// The operation in a slot.
#[derive(Clone, Copy, Default)]
pub(super) struct Open {
    pub(super) op: u32,
    pub(super) label: Label,
}

pub(super) struct Walker<'a, 'm> {
    pub(super) automaton: &'a mut Automaton<'m>,
    pub(super) rows: &'a [Row],
    /// The position and the operation of each return, in order.
    returns: Vec<(Position, u32)>,
    /// The slot of each operation that has been called: the lowest that was free.
    slots: Vec<u8>,
    pub(super) open: [Open; 2 * SLOTS as usize],
    /// The unknown operations that are no writes.
    pub(super) unknown_updates: u64,
    /// The unknown operations that stay used after a return: all, except in a window.
    pub(super) counted: u64,
    pub(super) here: Here,
    pub(super) trail: Trail,
}

impl<'a, 'm> Walker<'a, 'm> {
    /// `None` if the slots do not suffice.
    pub(super) fn new(automaton: &'a mut Automaton<'m>, rows: &'a [Row]) -> Option<Self> {
        let (mut open, mut unknown_updates) = ([Open::default(); 2 * SLOTS as usize], 0);
        let unknown = (0..)
            .zip(rows)
            .filter(|(_, row)| row.returned == NEVER && !automaton.is_pure(row.label));
        for (number, (op, row)) in unknown.enumerate() {
            *open.get_mut(usize::from(SLOTS) + number)? = Open {
                op,
                label: row.label,
            };
            unknown_updates |= u64::from(!automaton.overwrites(row.label)) << number;
        }
        Some(Walker {
            automaton,
            rows,
            returns: in_order_of_return(rows)?,
            slots: vec![0; rows.len()],
            open,
            unknown_updates,
            counted: u64::MAX,
            here: Here::default(),
            trail: Trail::with_capacity(rows.len()),
        })
    }

    pub(super) fn returns(&self) -> u32 {
        narrow(self.returns.len())
    }

    pub(super) fn returning_at(&self, position: u32) -> Option<u32> {
        Some(self.returns.get(position as usize)?.1)
    }

    /// Gets past returns until an operation returns that has not happened; its slot. `None` at
    /// `end`.
    #[inline(always)]
    pub(super) fn advance(&mut self, end: u32) -> Option<u8> {
        while self.here.position < end {
            let (returned, op) = self.returns[self.here.position as usize];
            while let Some(&row) = self.rows.get(self.here.called as usize)
                && row.called <= returned
            {
                self.call(row);
            }
            let (here, slot) = (&mut self.here, self.slots[op as usize]);
            if here.done >> slot & 1 == 0 {
                return Some(slot);
            }
            let others = !(1 << slot);
            here.pure &= others;
            here.writes &= others;
            here.updates &= others;
            here.done &= others;
            here.past &= others;
            here.used &= self.counted;
            here.position += 1;
            here.needs_update = false;
        }
        None
    }

    #[inline(always)]
    fn call(
        &mut self,
        Row {
            returned, label, ..
        }: Row,
    ) {
        let (here, is_pure) = (&mut self.here, self.automaton.is_pure(label));
        let op = here.called;
        here.called += 1;
        if returned == NEVER {
            here.unknown += u8::from(!is_pure);
            return;
        }
        let (slot, is_write) = (lowest(!here.open()), self.automaton.overwrites(label));
        self.slots[op as usize] = slot;
        self.open[usize::from(slot)] = Open { op, label };
        let happens = is_pure & self.automaton.step(here.state, label).is_some();
        here.pure |= u64::from(is_pure) << slot;
        here.writes |= u64::from(is_write) << slot;
        here.updates |= u64::from(!is_pure & !is_write) << slot;
        here.done |= u64::from(happens) << slot;
        self.trail.push_if(happens, op);
    }

    /// Goes back to an earlier configuration; the slot that returns there.
    pub(super) fn go_back(&mut self, to: &Here) -> u8 {
        for &(_, op) in self.returns[to.position as usize..self.here.position as usize]
            .iter()
            .rev()
        {
            self.open[usize::from(self.slots[op as usize])] = Open {
                op,
                label: self.rows[op as usize].label,
            };
        }
        self.here = *to;
        self.slots[self.returns[to.position as usize].1 as usize]
    }

    /// Memory in use: a row, its return, its slot, and its places in the trail and the order.
    pub(super) fn bytes(&self) -> usize {
        self.rows.len() * (size_of::<Row>() + 17) + self.automaton.bytes()
    }
}

/// The lowest slot of a set that is not empty.
pub(super) fn lowest(set: u64) -> u8 {
    (set.trailing_zeros() % 64) as u8
}

/// `None` if too many operations are open at once, or one returns before its call. O(n).
fn in_order_of_return(rows: &[Row]) -> Option<Vec<(Position, u32)>> {
    let (first, last) = (rows.first()?.called, rows.last()?.called);
    // Keys share the positions of a history, so one key's are spread over about 2n buckets.
    let shift = ((last.checked_sub(first)?) / narrow(2 * rows.len()))
        .checked_ilog2()
        .unwrap_or(0);
    let bucket = |row: &Row| ((row.returned.clamp(first, last) - first) >> shift) as usize;
    let completed = || (0..).zip(rows).filter(|(_, row)| row.returned != NEVER);
    let mut starts = vec![0_u32; ((last - first) >> shift) as usize + 1];
    completed().for_each(|(_, row)| starts[bucket(row)] += 1);
    let mut count = 0;
    for start in &mut starts {
        count += std::mem::replace(start, count);
    }
    let mut returns = vec![(0, 0); count as usize];
    for (op, row) in completed() {
        let at = &mut starts[bucket(row)];
        returns[*at as usize] = (row.returned, op);
        *at += 1;
    }
    for next in 1..returns.len() {
        let mut at = next;
        while at > 0 && returns[at - 1].0 > returns[at].0 {
            returns.swap(at - 1, at);
            at -= 1;
        }
        // All that it passed were open at its call.
        if next - at >= usize::from(SLOTS) {
            return None;
        }
    }
    let fits = completed().enumerate().all(|(called, (_, row))| {
        let freed = called.checked_sub(usize::from(SLOTS));
        row.called <= row.returned && freed.is_none_or(|freed| returns[freed].0 < row.called)
    });
    fits.then_some(returns)
}
