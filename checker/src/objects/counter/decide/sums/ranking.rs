//! Chooses the states of a counter that are worth going on with.

use rustc_hash::FxHashMap;

use super::spares::SparePool;
use super::window::{SlotSet, SumOp, SumWindow};

/// What a state costs more when the number of better ones with the same spares doubles. Otherwise
/// the many states without a spare would crowd out the first one with it.
const CROWDING_PENALTY: u64 = 8;
/// The work that is charged for sorting, for each state.
const LOOKS_PER_SORTED_STATE: usize = 24;

#[derive(Clone, Copy, Default)]
pub(super) struct SumState {
    /// The open operations that have happened.
    pub(super) done: SlotSet,
    /// The sum of all adds that have happened.
    pub(super) total: i64,
    /// The index of the pool of spares among them.
    pub(super) pool: usize,
    /// The index in the trail of the last move.
    pub(super) trail: usize,
    /// The operations of a further move, which enters the trail only if the state is kept.
    pub(super) moved: SlotSet,
    /// The price of its spares, and the burdens of its open operations.
    pub(super) cost: u64,
    /// The cost, with that of crowding.
    pub(super) rank: u64,
}

#[derive(Default)]
pub(super) struct SumRanking {
    /// The burden of the operation in each slot.
    burdens: Vec<u64>,
    /// For each class of pools, the index in `kept` of the states with it.
    groups: FxHashMap<i64, usize>,
    kept: Vec<Vec<SlotSet>>,
    pub(super) work_done: usize,
}

impl SumRanking {
    /// Prepares for the costs at the place `now`.
    pub(super) fn prepare_costs(&mut self, window: &SumWindow, ops: &[SumOp], now: usize) {
        self.burdens.resize(SlotSet::BITS as usize, 0);
        for &number in &window.ops {
            let op = &ops[number as usize];
            self.burdens[op.slot.trailing_zeros() as usize] = op.burden(now, window.ops.len());
        }
    }

    pub(super) fn cost(&self, state: &SumState, window: &SumWindow, pools: &[SparePool]) -> u64 {
        let mut cost = pools[state.pool].price;
        let mut burdened = state.done ^ window.readings;
        while burdened != 0 {
            cost += self.burdens[burdened.trailing_zeros() as usize];
            burdened &= burdened - 1;
        }
        cost
    }

    /// Prunes the states of a beam search to the `width` best, with the best one first.
    pub(super) fn prune(
        &mut self,
        states: &mut Vec<SumState>,
        window: &SumWindow,
        pools: &[SparePool],
        width: usize,
    ) {
        if states.len() == 1 {
            return;
        }

        // Visit cheap states first, so that a state is only dropped in favour of a cheaper one.
        self.work_done += LOOKS_PER_SORTED_STATE * states.len();
        states.sort_by_key(|state| state.cost);
        self.groups.clear();
        states.retain_mut(|state| self.admit_and_rank(state, window, pools, width));

        if states.len() > width {
            states.sort_by_key(|state| state.rank);
            states.truncate(width);
        }
    }

    /// Adds `state` to the group of those that used equivalent adds of unknown outcome, and sets
    /// its rank. Returns false if the group is full, or if a member dominates the state, that is,
    /// can still do all that it can.
    fn admit_and_rank(
        &mut self,
        state: &mut SumState,
        window: &SumWindow,
        pools: &[SparePool],
        width: usize,
    ) -> bool {
        let group = self.group(pools[state.pool].class);
        let members = &mut self.kept[group];
        if members.len() > width {
            return false;
        }

        let dominating_member = members
            .iter()
            .position(|&done| window.dominates(done, state.done));
        self.work_done += dominating_member.unwrap_or(members.len());
        if dominating_member.is_some() {
            return false;
        }

        // Rank the later states of a large group worse, to leave room for other groups.
        members.push(state.done);
        state.rank = state.cost + CROWDING_PENALTY * u64::from(members.len().ilog2());
        true
    }

    /// The group for a class of pools. A new group reuses the memory of an earlier one.
    fn group(&mut self, class: i64) -> usize {
        let count = self.groups.len();
        let group = *self.groups.entry(class).or_insert(count);
        if group == self.kept.len() {
            self.kept.push(Vec::new());
        } else if group == count {
            self.kept[group].clear();
        }
        group
    }
}
