//! Walks along the returns, and knows which operations are open at each.

use testimony_core::compact::NEVER;

use super::returns::{Return, Returns, number, position};
use super::rules::{Opening, Row, Rules};
use super::trail::Trail;
use crate::spec::partition::narrow;

/// The number of slots for completed operations. Updates of unknown outcome get the slots above.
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
    pub(super) open_at_last_write: u64,
    /// The unknown operations that have happened.
    pub(super) used: u64,
    /// The number of returns that the search has passed.
    pub(super) position: u32,
    /// The number of operations that have been called.
    pub(super) called: u32,
    pub(super) state: u64,
    /// How many unknown operations have been called, and had been at the last write.
    pub(super) unknown: u8,
    pub(super) unknown_at_last_write: u8,
    /// Whether the last move was a write that is useful only if an update, such as a
    /// compare-and-set, follows at once.
    pub(super) needs_update: bool,
}

impl Here {
    /// The unknown operations that have been called and not used.
    pub(super) fn spare(&self) -> u64 {
        !u64::MAX.unbounded_shl(self.unknown.into()) & !self.used
    }

    /// Whether the operation in a slot, completed or not, was open when the last write took effect.
    pub(super) fn was_open_at_last_write(&self, slot: u8) -> bool {
        match slot.checked_sub(SLOTS) {
            Some(unknown) => unknown < self.unknown_at_last_write,
            None => self.open_at_last_write >> slot & 1 == 1,
        }
    }

    pub(super) fn open(&self) -> u64 {
        self.pure | self.writes | self.updates
    }
}

pub(super) struct Walker<'a, R: Rules> {
    pub(super) rules: R,
    pub(super) rows: &'a [Row<R::Label>],
    returns: Vec<Return>,
    /// The slot of each operation that has been called: the lowest that was free.
    slots: Vec<u8>,
    /// The operation in each slot.
    pub(super) open: [u32; 2 * SLOTS as usize],
    /// Whether unknown updates get slots.
    tracks_unknown: bool,
    /// The unknown operations that are no writes.
    pub(super) unknown_updates: u64,
    /// A mask of the unknown operations that stay used after a return. It has all of them, except
    /// while a window is being refuted, where they may be reused.
    pub(super) stays_used_mask: u64,
    /// How many updates happened while no other operation was open.
    pub(super) sequential_updates: u64,
    pub(super) here: Here,
    pub(super) trail: Trail,
}

impl<'a, R: Rules> Walker<'a, R> {
    /// Starts before the first call. `None` if the slots do not suffice, or an operation returns
    /// before its call. O(n).
    pub(super) fn new(rules: R, rows: &'a [Row<R::Label>]) -> Option<Self> {
        Walker::start(rules, rows, true)
    }

    /// Like [`new`](Self::new), but gives unknown updates no slots, so there may be any number.
    pub(super) fn from_completed(rules: R, rows: &'a [Row<R::Label>]) -> Option<Self> {
        Walker::start(rules, rows, false)
    }

    /// Creates a walker that stands before the first call. Returns `None` if its slots for open
    /// operations do not suffice, or an operation returns before its call.
    fn start(rules: R, rows: &'a [Row<R::Label>], tracks_unknown: bool) -> Option<Self> {
        let mut walker = Walker::with_empty_tables(rules, rows, tracks_unknown);
        let mut returns = Returns::with_capacity(rows.len());
        let mut free_unknown_slots = SLOTS..2 * SLOTS;

        for (op, row) in (0..).zip(rows) {
            if row.returned != NEVER {
                returns.insert(op, row.called, row.returned)?;
            } else if tracks_unknown && !walker.rules.is_pure(&row.label) {
                // An update of unknown outcome never returns, so it keeps one slot for good.
                walker.assign_unknown_slot(op, free_unknown_slots.next()?);
            }
        }

        walker.returns = returns.in_order();
        walker.slots = vec![0; rows.len()];
        walker.trail = Trail::with_capacity(rows.len());
        Some(walker)
    }

    /// A walker in the initial state, whose tables have yet to be allocated and filled in.
    fn with_empty_tables(rules: R, rows: &'a [Row<R::Label>], tracks_unknown: bool) -> Self {
        Walker {
            here: Here {
                state: rules.initial(),
                ..Here::default()
            },
            rules,
            rows,
            returns: Vec::new(),
            slots: Vec::new(),
            open: [0; 2 * SLOTS as usize],
            tracks_unknown,
            unknown_updates: 0,
            stays_used_mask: u64::MAX,
            sequential_updates: 0,
            trail: Trail::default(),
        }
    }

    /// Puts an operation of unknown outcome into `slot`, which is one of those from [`SLOTS`] on.
    fn assign_unknown_slot(&mut self, op: u32, slot: u8) {
        self.open[usize::from(slot)] = op;
        let is_write = self.rules.overwrites(&self.rows[op as usize].label);
        self.unknown_updates |= bit_if(!is_write, slot - SLOTS);
    }

    pub(super) fn returns(&self) -> u32 {
        narrow(self.returns.len())
    }

    pub(super) fn returning_at(&self, position: u32) -> Option<u32> {
        Some(number(*self.returns.get(position as usize)?))
    }

    #[inline(always)]
    pub(super) fn op(&self, slot: u8) -> u32 {
        self.open[usize::from(slot % (2 * SLOTS))]
    }

    #[inline(always)]
    pub(super) fn at(&self, slot: u8) -> &'a Row<R::Label> {
        &self.rows[self.op(slot) as usize]
    }

    /// Moves past returns until an operation returns that has not happened, and returns its slot.
    /// Returns `None` on reaching the position `end`.
    #[inline(always)]
    pub(super) fn advance(&mut self, end: u32) -> Option<u8> {
        while self.here.position < end {
            if R::IS_CHEAP && self.here.open() == 0 && self.replay_alone(end) {
                continue;
            }
            let next = self.returns[self.here.position as usize];
            while let Some(row) = self.rows.get(self.here.called as usize)
                && row.called <= position(next)
            {
                self.call(row);
            }
            let here = &mut self.here;
            let slot = self.slots[number(next) as usize];
            if here.done >> slot & 1 == 0 {
                return Some(slot);
            }
            let others = !(1 << slot);
            here.pure &= others;
            here.writes &= others;
            here.updates &= others;
            here.done &= others;
            here.open_at_last_write &= others;
            here.used &= self.stays_used_mask;
            here.position += 1;
            here.needs_update = false;
        }
        None
    }

    /// The fast path for sequential parts of a history: applies the next operations for as long as
    /// their order is forced, up to the position `end`. Returns whether there were any.
    #[inline(never)]
    fn replay_alone(&mut self, end: u32) -> bool {
        let upcoming = &self.rows[self.here.called as usize..];
        let max_count = (end - self.here.position) as usize;
        let mut state = self.here.state;
        let mut count = 0;
        let mut updates = 0;

        for pair in upcoming.windows(2).take(max_count) {
            let row = &pair[0];
            let overlaps_next = pair[1].called <= row.returned;
            let (is_legal, next_state) = self.rules.step(state, &row.label);
            if !is_legal || self.may_need_unknown_first(&row.label) || overlaps_next {
                break;
            }
            state = next_state;
            count += 1;
            updates += u64::from(!self.rules.is_pure(&row.label));
        }

        self.pass_sequential(count, state);
        self.sequential_updates += updates;
        count > 0
    }

    /// Whether an operation of unknown outcome might have to come before this legal one. That is
    /// never so for a pure operation or a write.
    #[inline(always)]
    fn may_need_unknown_first(&self, label: &R::Label) -> bool {
        self.here.unknown > 0 && (!self.rules.is_pure(label) & !self.rules.overwrites(label))
    }

    /// Moves past the next `count` operations, which overlap no other and lead to `state`.
    #[inline(always)]
    fn pass_sequential(&mut self, count: u32, state: u64) {
        // The writes need no flag in the trail: no later operation overlaps them, so none can be
        // linearized before them.
        let first = self.here.called;
        self.trail.extend(first..first + count);
        self.here.position += count;
        self.here.called += count;
        self.here.state = state;
    }

    /// Handles the call of the next operation, by adding it to the open operations.
    #[inline(always)]
    fn call(&mut self, row: &Row<R::Label>) {
        let op = self.here.called;
        self.here.called += 1;

        // An update of unknown outcome got its slot at the start, if any, so only count it.
        if row.returned == NEVER {
            let is_pure = self.rules.is_pure(&row.label);
            self.here.unknown += u8::from(self.tracks_unknown && !is_pure);
            return;
        }

        // Apply a legal read at once, because it changes no state and so rules out no order.
        let slot = self.assign_free_slot(op, &row.label);
        let happens_now = self.is_pure_and_legal(&row.label);
        self.here.done |= bit_if(happens_now, slot);
        self.trail.push_if(happens_now, op);
    }

    /// Gives `op` the lowest free slot, and sets that bit among the open operations of its kind.
    #[inline(always)]
    fn assign_free_slot(&mut self, op: u32, label: &R::Label) -> u8 {
        let is_pure = self.rules.is_pure(label);
        let is_write = self.rules.overwrites(label);
        let slot = lowest(!self.here.open());
        self.slots[op as usize] = slot;
        self.open[usize::from(slot)] = op;

        self.here.pure |= bit_if(is_pure, slot);
        self.here.writes |= bit_if(is_write, slot);
        self.here.updates |= bit_if(!is_pure & !is_write, slot);
        slot
    }

    /// Whether an operation changes no state, and is legal in the current one.
    #[inline(always)]
    fn is_pure_and_legal(&mut self, label: &R::Label) -> bool {
        let is_pure = self.rules.is_pure(label);
        // A cheap step is computed for every operation, to save an unpredictable branch.
        if R::IS_CHEAP || is_pure {
            let (is_legal, _) = self.rules.step(self.here.state, label);
            is_pure & is_legal
        } else {
            false
        }
    }

    /// Restores an earlier configuration, and returns the slot of the operation that returns there.
    pub(super) fn go_back(&mut self, to: &Here) -> u8 {
        for &passed in self.returns[to.position as usize..self.here.position as usize]
            .iter()
            .rev()
        {
            self.open[usize::from(self.slots[number(passed) as usize])] = number(passed);
        }
        self.here = *to;
        self.slots[number(self.returns[to.position as usize]) as usize]
    }

    /// The window from here to the return `last`, if exactly the open updates `done` have happened.
    pub(super) fn opening(&self, done: u64, last: u32) -> Opening<'a, R::Label> {
        let here = &self.here;
        let labels = |set, first| {
            slots_of(set)
                .map(|slot| self.at(first + slot).label)
                .collect()
        };
        let later = &self.rows[here.called as usize..];
        let end = position(self.returns[last as usize]);
        Opening {
            state: here.state,
            undone: labels(here.done & here.updates, 0),
            done: labels(done, 0),
            open: labels(here.updates, 0),
            unknown: labels(here.spare() | here.used, SLOTS),
            later: &later[..later.partition_point(|row| row.called <= end)],
        }
    }

    /// Memory in use: a row, its return, its slot, and its places in the trail and the order.
    pub(super) fn bytes(&self) -> usize {
        self.rows.len() * (size_of::<Row<R::Label>>() + 17) + self.rules.bytes()
    }
}

/// The lowest slot of a set that is not empty.
fn lowest(set: u64) -> u8 {
    (set.trailing_zeros() % 64) as u8
}

/// The slots of a set.
pub(super) fn slots_of(mut set: u64) -> impl Iterator<Item = u8> {
    std::iter::from_fn(move || {
        let slot = (set != 0).then(|| lowest(set))?;
        set &= set - 1;
        Some(slot)
    })
}

/// The set of only `slot` if `condition` holds, and else the empty set. It takes no branch.
#[inline(always)]
fn bit_if(condition: bool, slot: u8) -> u64 {
    u64::from(condition) << slot
}
