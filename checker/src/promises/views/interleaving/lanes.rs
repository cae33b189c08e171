//! Interleaves the sessions of registers so that every answer is right, one update at a time.
//!
//! A read happens as soon as it is next in its session and its value is there, however long before
//! its call. That loses nothing, so the only choice is the next update. It must have been called
//! before any waiting operation returned, give or take some slack.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hash::BuildHasher;
use std::rc::Rc;

use rustc_hash::FxBuildHasher;

use crate::decide::passes::{Course, Offer};
use crate::decide::timeline::NEVER;

/// How many spares are tried for a value, and how many values for a chain of spares.
const SPARES_TRIED: usize = 8;
/// The work that is counted for looking up the spares of one value.
const SPARE_LOOKUP_COST: usize = 4;
/// The prices of using a spare, and of losing a value that only a spare can bring back. A lane that
/// is on time has a lateness of 32.
const SPARE_PRICE: u64 = 2;
const LOSS_PRICE: u64 = 8;
/// The penalty for trying spares before it is clear that an operation needs one.
const HASTE_PENALTY: u64 = 64;

/// The head of a lane whose operations have all happened.
const END: u32 = u32::MAX;

/// An operation on a register. No two keys share the number of a value.
#[derive(Clone, Copy)]
pub(super) struct InterleavedOp {
    pub(super) key: u32,
    pub(super) demand: ValueDemand,
    pub(super) writes: Option<u32>,
    pub(super) called: u32,
    /// [`NEVER`] for a *spare*, an update of unknown outcome.
    pub(super) returned: u32,
    /// The last completed operation of its session before it.
    pub(super) follows: Option<u32>,
}

/// The values on which an operation gives its answer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ValueDemand {
    Any,
    Is(u32),
    IsNot(u32),
}

/// How far an order may depart from real time, in positions.
#[derive(Clone, Copy)]
pub(super) struct Leeway {
    /// How long after its return an operation may happen.
    pub(super) slack: u32,
    /// How long before its call the first read of a session may happen, at least.
    pub(super) lag: u32,
}

#[derive(Clone)]
pub(super) struct LaneState {
    /// The next operation of each lane.
    heads: Vec<u32>,
    /// The value of each key.
    values: Vec<u32>,
    /// A bit for each spare that has happened.
    used: Rc<Vec<u64>>,
    /// How many completed updates have happened.
    updates: usize,
}

/// The operations on one value, in the order of their calls.
#[derive(Clone, Default)]
struct ValueUses {
    readers: Vec<u32>,
    writers: Vec<u32>,
    spares: Vec<u32>,
}

/// The completed operations in *lanes*. A lane holds sessions that are far apart, one after the
/// other, so that a state stays small although every time-out starts a new session.
pub(super) struct SessionLanes<'a> {
    ops: &'a [InterleavedOp],
    slack: u32,
    lane_starts: Vec<u32>,
    /// For each completed operation, the next one of its lane.
    next: Vec<u32>,
    /// The lane of each completed operation, and the bit of each spare.
    slots: Vec<usize>,
    spares: usize,
    spares_by_key: Vec<Vec<u32>>,
    uses_by_value: Vec<ValueUses>,
    /// The returns of the completed updates, sorted.
    update_returns: Vec<u32>,
    /// The usual duration of an operation.
    usual_duration: u32,
    work_done: usize,
    bytes: usize,
}

impl<'a> SessionLanes<'a> {
    /// Prepares `ops` for the search, by chaining them into lanes: lists that keep the order of
    /// each client session.
    pub(super) fn new(
        ops: &'a [InterleavedOp],
        key_count: usize,
        value_count: usize,
        leeway: Leeway,
    ) -> Self {
        let mut lanes = SessionLanes {
            ops,
            slack: leeway.slack,
            lane_starts: Vec::new(),
            next: vec![END; ops.len()],
            slots: vec![0; ops.len()],
            spares: 0,
            spares_by_key: vec![Vec::new(); key_count],
            uses_by_value: vec![ValueUses::default(); value_count],
            update_returns: Vec::new(),
            usual_duration: 1,
            work_done: ops.len(),
            bytes: 0,
        };
        lanes.index_operations();
        lanes.join_sessions(leeway.lag);
        lanes
    }

    /// Enters every operation into the lookup tables, and measures their usual duration.
    fn index_operations(&mut self) {
        let mut durations = Vec::new();
        for (number, op) in (0..).zip(self.ops) {
            if op.returned != NEVER {
                self.register_completed(number, op);
                durations.push(op.returned - op.called);
            } else if let Some(value) = op.writes {
                // An update of unknown outcome is in no lane, since it may happen once or never.
                self.register_spare(number, op.key, value);
            }
        }
        self.update_returns.sort_unstable();

        // The search measures how late a lane is in units of the median duration.
        durations.sort_unstable();
        self.usual_duration += durations.get(durations.len() / 2).unwrap_or(&0);
    }

    /// Indexes a completed operation by the values that it uses, and links it into its session.
    fn register_completed(&mut self, number: u32, op: &InterleavedOp) {
        if let ValueDemand::Is(value) = op.demand {
            self.uses_by_value[value as usize].readers.push(number);
        }
        if let Some(value) = op.writes {
            self.uses_by_value[value as usize].writers.push(number);
            self.update_returns.push(op.returned);
        }
        if let Some(previous) = op.follows {
            self.next[previous as usize] = number;
        }
    }

    /// Indexes an update of unknown outcome, and gives it the next bit in the set of used spares.
    fn register_spare(&mut self, spare: u32, key: u32, value: u32) {
        self.uses_by_value[value as usize].spares.push(spare);
        self.slots[spare as usize] = self.spares;
        self.spares += 1;
        self.spares_by_key[key as usize].push(spare);
    }

    /// Puts each session behind one that ended more than `lag` before it, or into a new lane.
    fn join_sessions(&mut self, lag: u32) {
        let mut ended = BinaryHeap::<Reverse<(u32, u32)>>::new();
        for (number, op) in (0..).zip(self.ops) {
            if op.returned == NEVER {
                continue;
            }

            self.slots[number as usize] = if let Some(before) = op.follows {
                self.slots[before as usize]
            } else if let Some(&Reverse((end, last))) = ended.peek()
                && end.saturating_add(lag) < op.called
            {
                ended.pop();
                self.next[last as usize] = number;
                self.slots[last as usize]
            } else {
                self.lane_starts.push(number);
                self.lane_starts.len() - 1
            };

            if self.next[number as usize] == END {
                ended.push(Reverse((op.returned, number)));
            }
        }
    }

    /// The state before any update. The reads of the `initial` values are added to `order`.
    pub(super) fn start(&mut self, initial: &[u32], order: &mut Vec<u32>) -> LaneState {
        let mut state = LaneState {
            heads: self.lane_starts.clone(),
            values: initial.to_vec(),
            used: Rc::new(vec![0; self.spares.div_ceil(64)]),
            updates: 0,
        };
        self.read_on(&mut state, order);
        state
    }

    /// Lets an update happen, and then all reads that can. Adds them to `order`.
    pub(super) fn apply(&mut self, state: &mut LaneState, update: u32, order: &mut Vec<u32>) {
        let op = self.ops[update as usize];
        let slot = self.slots[update as usize];
        if op.returned == NEVER {
            Rc::make_mut(&mut state.used)[slot / 64] |= 1 << (slot % 64);
        } else {
            state.heads[slot] = self.next[update as usize];
            state.updates += 1;
        }

        state.values[op.key as usize] = op.writes.expect("only updates are offered");
        order.push(update);
        self.read_on(state, order);
    }

    fn read_on(&mut self, state: &mut LaneState, order: &mut Vec<u32>) {
        self.work_done += 8 + state.heads.len() / 2 + state.values.len() / 32;
        for head in &mut state.heads {
            while let Some(op) = self.ops.get(*head as usize)
                && op.writes.is_none()
                && op.is_legal(&state.values)
            {
                order.push(*head);
                *head = self.next[*head as usize];
                self.work_done += 1;
            }
        }
    }

    fn has_happened(&self, state: &LaneState, op: u32) -> bool {
        let slot = self.slots[op as usize];
        if self.ops[op as usize].returned == NEVER {
            return state.used[slot / 64] >> (slot % 64) & 1 == 1;
        }
        op < state.heads[slot]
    }

    fn heads(&self, state: &LaneState) -> impl Iterator<Item = &InterleavedOp> {
        state
            .heads
            .iter()
            .filter_map(|&head| self.ops.get(head as usize))
    }

    /// The first of some completed operations that has not happened.
    fn first_waiting(&self, state: &LaneState, among: &[u32]) -> Option<&InterleavedOp> {
        let oldest = state.heads.iter().min()?;
        let recent = &among[among.partition_point(|op| op < oldest)..];
        let first = recent.iter().find(|&&op| !self.has_happened(state, op))?;
        Some(&self.ops[*first as usize])
    }

    /// The latest unused spares among some that were called by `deadline`.
    fn unused_spares(
        &self,
        state: &LaneState,
        among: &[u32],
        deadline: u32,
    ) -> impl Iterator<Item = u32> {
        let called = among.partition_point(|&op| self.ops[op as usize].called <= deadline);
        among[..called]
            .iter()
            .rev()
            .copied()
            .filter(|&op| !self.has_happened(state, op))
            .take(SPARES_TRIED)
    }

    /// The price of having overwritten a value. `None` if a waiting operation needs that value, and
    /// no update can bring it back in time. The search would notice that only many choices later.
    fn price_of_losing(&self, state: &LaneState, value: u32) -> Option<u64> {
        let uses = &self.uses_by_value[value as usize];
        let Some(reader) = self.first_waiting(state, &uses.readers) else {
            return Some(0);
        };

        let deadline = reader.returned.saturating_add(self.slack);
        if self.is_awaiting_writer(state, *reader) {
            return Some(0);
        }
        self.unused_spares(state, &uses.spares, deadline).next()?;
        Some(LOSS_PRICE)
    }

    /// Whether a completed update may yet write the value that `reader` needs, in time.
    fn is_awaiting_writer(&self, state: &LaneState, reader: InterleavedOp) -> bool {
        let ValueDemand::Is(value) = reader.demand else {
            return false;
        };
        let writer = self.first_waiting(state, &self.uses_by_value[value as usize].writers);
        writer.is_some_and(|writer| writer.called <= reader.returned.saturating_add(self.slack))
    }

    /// Finds spares (updates of unknown outcome) that may write the value that `blocked` waits for.
    /// Adds to `updates` those that were called by `deadline` and can happen now.
    fn add_spares(
        &mut self,
        state: &LaneState,
        blocked: InterleavedOp,
        deadline: u32,
        updates: &mut Vec<u32>,
    ) {
        let mut wanted_values = vec![blocked.demand];
        for index in 0..SPARES_TRIED {
            let Some(&wanted) = wanted_values.get(index) else {
                return;
            };
            self.work_done += SPARE_LOOKUP_COST;

            for spare in self.available_spares(state, blocked.key, wanted, deadline) {
                let op = self.ops[spare as usize];
                if op.is_legal(&state.values) {
                    updates.push(spare);
                } else if !wanted_values.contains(&op.demand) {
                    // This compare-and-set waits for a value itself, so look for that one too.
                    wanted_values.push(op.demand);
                }
            }
        }
    }

    /// The latest unused spares that may give `key` the `wanted` value, were called by `deadline`,
    /// and are next in their sessions.
    fn available_spares(
        &self,
        state: &LaneState,
        key: u32,
        wanted: ValueDemand,
        deadline: u32,
    ) -> impl Iterator<Item = u32> {
        let candidates = match wanted {
            ValueDemand::Is(value) => &self.uses_by_value[value as usize].spares,
            ValueDemand::Any | ValueDemand::IsNot(_) => &self.spares_by_key[key as usize],
        };
        self.unused_spares(state, candidates, deadline)
            .filter(move |&spare| self.is_next_in_session(state, spare))
    }

    /// Whether the operation before `op` in its session, if any, has happened.
    fn is_next_in_session(&self, state: &LaneState, op: u32) -> bool {
        let previous = self.ops[op as usize].follows;
        previous.is_none_or(|previous| self.has_happened(state, previous))
    }

    /// Rates the `update` that leads from `state` to `next`. Returns `None` for a dead end, where
    /// it overwrites a value that is still needed and that nothing can bring back.
    fn rate_update(&self, update: u32, state: &LaneState, next: &LaneState) -> Option<Offer<u32>> {
        let op = self.ops[update as usize];
        let is_spare = op.returned == NEVER;
        let mut price = if is_spare { SPARE_PRICE } else { 0 };

        let old_value = state.values[op.key as usize];
        if op.writes != Some(old_value) {
            price += self.price_of_losing(next, old_value)?;
        }

        Some(Offer {
            choice: update,
            advances: !is_spare,
            price,
            penalty: self.lateness(next),
            fingerprint: FxBuildHasher.hash_one((&next.heads, &next.values)),
        })
    }

    /// Lists the updates that may happen next and were called by `deadline`: the first waiting
    /// operation of each lane, or spares that unblock it.
    fn possible_updates(&mut self, state: &LaneState, effort: u32, deadline: u32) -> Vec<u32> {
        let mut updates = Vec::new();
        for &head in &state.heads {
            let Some(&op) = self.ops.get(head as usize) else {
                continue;
            };
            let is_due = op.called <= deadline;
            if op.is_legal(&state.values) {
                if is_due {
                    updates.push(head);
                }
            } else if effort > 0 || (is_due && !self.is_awaiting_writer(state, op)) {
                self.add_spares(state, op, deadline, &mut updates);
            }
        }
        updates.sort_unstable();
        updates.dedup();
        updates
    }

    /// How far the lanes are behind. The squares make one late lane worse than several that are a
    /// little late.
    fn lateness(&self, state: &LaneState) -> u64 {
        let now = self
            .update_returns
            .get(state.updates)
            .or(self.update_returns.last())
            .unwrap_or(&0);
        let usual_duration = u64::from(self.usual_duration);
        let soon = u64::from(*now) + 2 * usual_duration;
        let mut sum = 0;
        for op in self.heads(state) {
            let behind = 8 * soon.saturating_sub(op.returned.into()) / usual_duration;
            sum += behind.min(u16::MAX.into()).pow(2);
        }
        sum / 8
    }
}

impl InterleavedOp {
    fn is_legal(&self, values: &[u32]) -> bool {
        match self.demand {
            ValueDemand::Any => true,
            ValueDemand::Is(value) => values[self.key as usize] == value,
            ValueDemand::IsNot(value) => values[self.key as usize] != value,
        }
    }
}

impl Course for SessionLanes<'_> {
    type State = LaneState;
    type Move = u32;

    /// Adds to `offers` each update that may happen next, rated so that the search can rank them.
    /// Returns the penalty for asking again with more `effort`, if that may find more.
    fn offer(
        &mut self,
        state: &LaneState,
        effort: u32,
        offers: &mut Vec<Offer<u32>>,
    ) -> Option<u64> {
        // Updates keep to real time: the next one was called before any waiting operation returned,
        // give or take the slack.
        let first_return = self.heads(state).map(|op| op.returned).min()?;
        let deadline = first_return.saturating_add(self.slack);

        let mut scratch_order = Vec::new();
        for update in self.possible_updates(state, effort, deadline) {
            let mut next = state.clone();
            self.apply(&mut next, update, &mut scratch_order);
            offers.extend(self.rate_update(update, state, &next));
        }

        // At effort 0, updates of unknown outcome are tried only for an operation that is due and
        // that no completed write can unblock.
        let may_find_more = effort == 0 && self.spares > 0;
        may_find_more.then_some(HASTE_PENALTY)
    }

    fn after(&mut self, state: &LaneState, update: &u32) -> LaneState {
        let mut next = state.clone();
        self.apply(&mut next, *update, &mut Vec::new());
        self.bytes += size_of_val(&next.heads[..]) + size_of_val(&next.values[..]);
        if next.updates == state.updates {
            self.bytes += size_of_val(&next.used[..]);
        }
        next
    }

    fn is_goal(&self, state: &LaneState) -> bool {
        self.heads(state).next().is_none()
    }

    fn looks(&self) -> u64 {
        self.work_done as u64
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}
