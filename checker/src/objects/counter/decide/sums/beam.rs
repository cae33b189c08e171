//! Takes the most promising states of a counter past one call or return.

use super::ranking::{SumRanking, SumState};
use super::spares::{PoolRequest, SparePools};
use super::subsets::{SubsetSums, Summand};
use super::window::{SlotSet, SumOp, SumWindow};
use crate::decide::timeline::{Event, NEVER};
use crate::search::Limits;
use crate::spec::verdict::Reason;

/// The unit of work here is one look at a number in an array, which is far less than a step.
const LOOKS_PER_STEP: u64 = 512;
/// The work that is charged for visiting an event or a state, and for each open operation of a
/// state.
const LOOKS_PER_VISIT: usize = 16;
const LOOKS_PER_OPEN_OPERATION: usize = 4;
/// A state tries half as many spares for each such distance from the best rank.
const HALVING: u64 = 32;
const ALL_SLOTS: SlotSet = SlotSet::MAX;

/// How much the search tries at one place.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SumEffort(pub(super) usize);

impl SumEffort {
    pub(super) const MOST: Self = SumEffort(12);

    /// The beam's width, the moves to a reading, and the adds of a move, at the least effort.
    const FEWEST_STATES: usize = 8;
    const FEWEST_MOVES: usize = 2;
    const FEWEST_ADDS: usize = 14;
    /// The beam gets no wider beyond this effort.
    const WIDEST: Self = SumEffort(9);
    /// From this effort on, a state's pools are halved less often for a bad rank.
    const HIGH: Self = SumEffort(6);
    const MOST_HALVINGS: u64 = 6;
    const MOST_HALVINGS_IF_HIGH: u64 = 4;

    /// The width of the beam, which doubles with each level of effort.
    fn states(self) -> usize {
        let SumEffort(doublings) = self.min(Self::WIDEST);
        Self::FEWEST_STATES << doublings
    }

    /// The moves from one state to one reading.
    fn moves(self) -> usize {
        Self::FEWEST_MOVES << (self.0 / 2)
    }

    /// The open adds from which a move chooses. Those that return first are taken.
    fn adds(self) -> usize {
        Self::FEWEST_ADDS + self.0
    }

    /// The pools of spares for a state that is so far `behind` the best. The least effort has none.
    fn pools(self, behind: u64) -> usize {
        // Where several spares took effect at once, the right state is far behind for a while. So
        // a high effort leaves every state a share.
        let most_halvings = if self < Self::HIGH {
            Self::MOST_HALVINGS
        } else {
            Self::MOST_HALVINGS_IF_HIGH
        };
        let pools_of_best_state = (2 << self.0) - 2;
        pools_of_best_state >> (behind / HALVING).min(most_halvings)
    }
}

/// Some adds and then one reading, which happen just before the event at `place`.
#[derive(Clone, Copy, Default)]
struct SumMove {
    previous: usize,
    place: usize,
    ops: SlotSet,
    pool: usize,
}

/// The states before the event at `place`.
#[derive(Clone, Default)]
pub(super) struct Beam {
    pub(super) place: usize,
    pub(super) window: SumWindow,
    states: Vec<SumState>,
    /// How many spares have been called.
    spares: usize,
    /// The operations that were called since the states last moved.
    untried: SlotSet,
}

impl Beam {
    pub(super) fn start() -> Self {
        Beam {
            states: vec![SumState::default()],
            ..Beam::default()
        }
    }

    /// Opens a completed operation, or counts an add of unknown outcome as available.
    fn on_call(&mut self, number: u32, ops: &[SumOp]) {
        let op = &ops[number as usize];
        if op.returned != NEVER {
            self.window.open(number, ops);
            self.untried |= op.slot;
        } else if op.amount != 0 {
            // A new spare may help any of the open operations.
            self.spares += 1;
            self.untried = ALL_SLOTS;
        }
    }

    /// Closes an operation. A reading must have happened by its return, so the other states are
    /// dropped. An add happens now if it has not.
    fn on_return(&mut self, number: u32, ops: &[SumOp]) {
        let op = &ops[number as usize];
        if op.total.is_some() {
            self.states.retain(|state| state.done & op.slot != 0);
        }
        for state in &mut self.states {
            if state.done & op.slot == 0 {
                state.total += op.amount;
            }
            state.done &= !op.slot;
        }
        self.window.close_first(ops);
    }

    pub(super) fn bytes(&self) -> usize {
        size_of::<Beam>() + size_of_val(&self.states[..]) + size_of_val(&self.window.ops[..])
    }
}

pub(super) struct BeamSearch<'a> {
    ops: &'a [SumOp],
    events: &'a [Event],
    spares: SparePools<'a>,
    /// The moves of all states. The first entry stands for the start.
    trail: Vec<SumMove>,
    ranking: SumRanking,
    limits: Limits<'a>,
    work_done: usize,
    turns: u64,
    /// The memory of the beams that the sweep can go back to.
    pub(super) saved_bytes: usize,
    // These two are kept only for their memory.
    subset_sums: SubsetSums,
    subsets: Vec<SlotSet>,
}

impl<'a> BeamSearch<'a> {
    pub(super) fn new(ops: &'a [SumOp], events: &'a [Event], limits: Limits<'a>) -> Self {
        BeamSearch {
            ops,
            events,
            spares: SparePools::new(ops),
            trail: vec![SumMove::default()],
            work_done: 0,
            ranking: SumRanking::default(),
            limits,
            turns: 0,
            saved_bytes: 0,
            subset_sums: SubsetSums::default(),
            subsets: Vec::new(),
        }
    }

    /// Takes a beam, the most promising states of the counter, past the next call or return.
    /// Returns whether any state is left.
    pub(super) fn advance(&mut self, beam: &mut Beam, effort: SumEffort) -> Result<bool, Reason> {
        self.check_limits(beam)?;
        self.work_done += LOOKS_PER_VISIT + beam.states.len();
        match self.events[beam.place] {
            Event::Call(number) => beam.on_call(number, self.ops),
            Event::Return(number) => {
                // Only a new call can let more of the open readings happen.
                if beam.untried != 0 && beam.window.readings != 0 {
                    self.expand(beam, effort)?;
                }
                beam.on_return(number, self.ops);
            }
        }
        beam.place += 1;
        Ok(!beam.states.is_empty())
    }

    /// Expands a beam, the most promising states of the counter, by the states in which more of the
    /// open readings have happened. A reading is an operation that returned the counter's value.
    ///
    /// Each round appends successors to the beam, and prunes it to the best states. The search ends
    /// when a round finds no successor.
    fn expand(&mut self, beam: &mut Beam, effort: SumEffort) -> Result<(), Reason> {
        self.ranking
            .prepare_costs(&beam.window, self.ops, beam.place);
        for state in &mut beam.states {
            state.cost = self.ranking.cost(state, &beam.window, &self.spares.pools);
        }
        self.prune(beam, effort);

        // The old states have already tried every move that has no newly called operation.
        let untried = std::mem::take(&mut beam.untried);
        let mut kept_states = beam.states.len();
        for index in 0..kept_states {
            self.check_limits(beam)?;
            self.push_successors(beam, beam.states[index], untried, effort);
        }

        // Each round lets one more reading happen in the new states that are kept.
        while beam.states.len() > kept_states {
            self.prune(beam, effort);
            kept_states = beam.states.len();
            for index in 0..kept_states {
                let state = &mut beam.states[index];
                let is_new = state.moved != 0;
                if !is_new {
                    continue;
                }
                self.record_move(state, beam.place);
                self.check_limits(beam)?;
                self.push_successors(beam, beam.states[index], ALL_SLOTS, effort);
            }
        }
        Ok(())
    }

    /// Enters the move that led to a new state into the trail.
    fn record_move(&mut self, state: &mut SumState, place: usize) {
        self.trail.push(SumMove {
            previous: state.trail,
            place,
            ops: std::mem::take(&mut state.moved),
            pool: state.pool,
        });
        state.trail = self.trail.len() - 1;
    }

    /// Appends to the beam the successors of `state` in which one more reading has happened. A
    /// reading is an operation that returned the counter's value.
    ///
    /// If the state's total is 10 and a read returned 15, adds that sum to 5 have to happen first.
    /// They come from the open adds, and from a pool: a set of adds of unknown outcome. Only moves
    /// that include an `untried` operation count. Sets of operations are bit masks.
    fn push_successors(
        &mut self,
        beam: &mut Beam,
        state: SumState,
        untried: SlotSet,
        effort: SumEffort,
    ) {
        let readings = beam.window.readings_to_try(state.done, untried);
        if readings == 0 {
            return;
        }
        self.work_done += LOOKS_PER_VISIT + LOOKS_PER_OPEN_OPERATION * beam.window.ops.len();

        // The better a state ranks, the more ways it may try to use further unknown adds.
        let distance_from_best = state.rank.saturating_sub(beam.states[0].rank);
        let larger_pools = self.spares.cheapest_supersets(PoolRequest {
            pool: state.pool,
            called_spares: beam.spares,
            max_pools: effort.pools(distance_from_best),
        });
        let expected_lookups = readings.count_ones() as usize * (1 + larger_pools.len());
        self.index_subset_sums(&beam.window, state.done, effort, expected_lookups);

        for reading in beam.window.ops_in(readings, self.ops) {
            let total = reading.total.unwrap_or_default();
            let mut moves_left = effort.moves();
            for pool in [state.pool].into_iter().chain(larger_pools.clone()) {
                // The open adds have to supply what the pool does not.
                let added_by_pool = self.spares.pools[pool].sum - self.spares.pools[state.pool].sum;
                let missing_amount = total - reading.amount - state.total - added_by_pool;
                self.subset_sums
                    .find(missing_amount, moves_left, &mut self.subsets);

                for &adds in &self.subsets {
                    let moved = adds | reading.slot;
                    if moved & untried == 0 {
                        continue;
                    }
                    let mut successor = SumState {
                        done: state.done | moved,
                        total,
                        pool,
                        moved,
                        ..state
                    };
                    successor.cost =
                        self.ranking
                            .cost(&successor, &beam.window, &self.spares.pools);
                    beam.states.push(successor);
                }

                moves_left -= self.subsets.len();
                if moves_left == 0 {
                    break;
                }
            }
        }
    }

    /// Prepares to look up subsets, by their sum, of the open adds that are not `done` and are no
    /// readings.
    fn index_subset_sums(
        &mut self,
        window: &SumWindow,
        done: SlotSet,
        effort: SumEffort,
        expected_lookups: usize,
    ) {
        let pending_adds = window.changes & !window.readings & !done;
        let summands = window
            .ops_in(pending_adds, self.ops)
            .take(effort.adds())
            .map(|op| Summand {
                slot: op.slot,
                amount: op.amount,
            });
        self.subset_sums.fill(summands, expected_lookups);
    }

    fn prune(&mut self, beam: &mut Beam, effort: SumEffort) {
        self.ranking.prune(
            &mut beam.states,
            &beam.window,
            &self.spares.pools,
            effort.states(),
        );
    }

    fn check_limits(&mut self, beam: &Beam) -> Result<(), Reason> {
        self.turns += 1;
        let bytes = || {
            let growing = size_of_val(&self.trail[..]) + self.spares.bytes() + beam.bytes();
            (3 * growing + self.saved_bytes) as u64
        };
        self.limits
            .exhausted(self.steps(), self.turns, bytes)
            .map_or(Ok(()), Err)
    }

    /// Rebuilds the order of operations that led to the first state of a final beam, by replaying
    /// its moves along the events. An operation that is in no move happens at its return.
    pub(super) fn order(&self, beam: &Beam) -> Vec<u32> {
        let mut moves = self.moves_backwards_from(beam.states[0].trail);

        let mut order = Vec::with_capacity(self.ops.len());
        let mut waiting: Vec<u32> = Vec::new();
        for (place, &event) in self.events.iter().enumerate() {
            while let Some(next) = moves.pop_if(|next| next.place == place) {
                // A move applies adds of unknown outcome, then open adds, and then its reading.
                let previous_pool = self.trail[next.previous].pool;
                order.extend(self.spares.added_since(previous_pool, next.pool));
                let is_in_move = |op: u32| self.ops[op as usize].slot & next.ops != 0;
                let is_reading = |op: u32| self.ops[op as usize].total.is_some();
                order.extend(waiting.extract_if(.., |&mut op| is_in_move(op) && !is_reading(op)));
                order.extend(waiting.extract_if(.., |&mut op| is_in_move(op)));
            }

            match event {
                Event::Call(op) if self.ops[op as usize].returned == NEVER => {}
                Event::Call(op) => waiting.push(op),
                Event::Return(op) => order.extend(waiting.extract_if(.., |other| *other == op)),
            }
        }
        order
    }

    /// The moves from the trail's entry `last` back to the start.
    fn moves_backwards_from(&self, mut last: usize) -> Vec<SumMove> {
        let mut moves = Vec::new();
        while last != 0 {
            moves.push(self.trail[last]);
            last = self.trail[last].previous;
        }
        moves
    }

    pub(super) fn states(&self) -> usize {
        self.trail.len()
    }

    pub(super) fn steps(&self) -> u64 {
        (self.work_done
            + self.subset_sums.work_done
            + self.spares.work_done
            + self.ranking.work_done) as u64
            / LOOKS_PER_STEP
    }
}
