//! Takes the most promising states of a counter past one call or return.

use std::ops::Range;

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
    fn successors_per_read(self) -> usize {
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

    /// Runs rounds of beam search until no new state is found. Each round lets one more pending
    /// read of the counter take effect, and keeps only the best states.
    fn expand(&mut self, beam: &mut Beam, effort: SumEffort) -> Result<(), Reason> {
        // Costs depend on the current time, so update them before pruning.
        self.update_costs(beam);
        self.prune(beam, effort);

        let mut size_before_round = beam.states.len();
        self.expand_old_states(beam, effort)?;
        while beam.states.len() > size_before_round {
            self.prune(beam, effort);
            size_before_round = beam.states.len();
            self.expand_new_states(beam, effort)?;
        }
        Ok(())
    }

    /// Recomputes the cost of every state for the beam's place on the timeline.
    fn update_costs(&mut self, beam: &mut Beam) {
        self.ranking
            .prepare_costs(&beam.window, self.ops, beam.place);
        for state in &mut beam.states {
            state.cost = self.ranking.cost(state, &beam.window, &self.spares.pools);
        }
    }

    /// Appends the successors that involve a newly called operation. The others were tried before.
    fn expand_old_states(&mut self, beam: &mut Beam, effort: SumEffort) -> Result<(), Reason> {
        let untried = std::mem::take(&mut beam.untried);
        for index in 0..beam.states.len() {
            self.check_limits(beam)?;
            self.push_successors(beam, beam.states[index], untried, effort);
        }
        Ok(())
    }

    /// Appends the successors of the states that the previous round created.
    fn expand_new_states(&mut self, beam: &mut Beam, effort: SumEffort) -> Result<(), Reason> {
        for index in 0..beam.states.len() {
            let state = &mut beam.states[index];
            let is_new = state.moved != 0;
            if is_new {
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

    /// Expands one state of a beam search over a counter's operations. In each successor, one more
    /// pending read has taken effect, together with the adds that explain its result.
    ///
    /// For example, if the counter is at 10 and a read returned 15, the adds must sum to 5.
    ///
    /// `untried` is a bit mask of the operations that this state has not been expanded with yet.
    /// A successor must apply one of them, because all others have been generated before.
    fn push_successors(
        &mut self,
        beam: &mut Beam,
        state: SumState,
        untried: SlotSet,
        effort: SumEffort,
    ) {
        // Only an operation that was called and has not returned can take effect now.
        let open_ops = &beam.window;
        let pending_reads = open_ops.reads_to_try(state.done, untried);
        let read_count = pending_reads.count_ones() as usize;
        if read_count == 0 {
            return;
        }
        self.charge_step_budget(open_ops);

        // Adds of unknown outcome may supply a part of the sum, so try each read with several sets
        // of them.
        let search = SuccessorSearch {
            state,
            window: open_ops,
            unknown_add_sets: self.choose_sets_of_unknown_adds(beam, &state, effort),
            untried,
            max_successors_per_read: effort.successors_per_read(),
        };

        // Index the pending adds by their sums once, because all reads choose from the same adds.
        let expected_lookups = read_count * search.alternative_count();
        self.index_subset_sums(open_ops, state.done, effort, expected_lookups);

        for read in open_ops.ops_in(pending_reads, self.ops) {
            self.push_successors_for_read(&search, read, &mut beam.states);
        }
    }

    /// Counts the work of visiting one state towards the step limit.
    fn charge_step_budget(&mut self, window: &SumWindow) {
        self.work_done += LOOKS_PER_VISIT + LOOKS_PER_OPEN_OPERATION * window.ops.len();
    }

    /// Chooses ways for `state` to use further adds of unknown outcome. The better it ranks, the
    /// more ways it may try.
    fn choose_sets_of_unknown_adds(
        &mut self,
        beam: &Beam,
        state: &SumState,
        effort: SumEffort,
    ) -> Range<usize> {
        let distance_from_best = state.rank.saturating_sub(beam.states[0].rank);
        self.spares.cheapest_supersets(PoolRequest {
            pool: state.pool,
            called_spares: beam.spares,
            max_pools: effort.pools(distance_from_best),
        })
    }

    /// Finds sets of adds that lead to the value that `read` returned, and pushes a state for each.
    fn push_successors_for_read(
        &mut self,
        search: &SuccessorSearch<'_>,
        read: &SumOp,
        states: &mut Vec<SumState>,
    ) {
        let state = &search.state;
        let needed_sum = read.total.unwrap_or_default() - read.amount - state.total;
        let mut moves_left = search.max_successors_per_read;
        for pool in search.pools() {
            // The open adds have to supply what the pool does not.
            let added_by_pool = self.spares.pools[pool].sum - self.spares.pools[state.pool].sum;
            self.subset_sums
                .find(needed_sum - added_by_pool, moves_left, &mut self.subsets);
            for &adds in &self.subsets {
                if let Some(successor) = self.successor(search, pool, adds, read) {
                    states.push(successor);
                }
            }

            moves_left -= self.subsets.len();
            if moves_left == 0 {
                break;
            }
        }
    }

    /// The state after `pool`, `adds` and `read` take effect. `None` if that move was tried before.
    fn successor(
        &self,
        search: &SuccessorSearch<'_>,
        pool: usize,
        adds: SlotSet,
        read: &SumOp,
    ) -> Option<SumState> {
        let moved = adds | read.slot;
        if moved & search.untried == 0 {
            return None;
        }
        let mut successor = SumState {
            done: search.state.done | moved,
            total: read.total.unwrap_or_default(),
            pool,
            moved,
            ..search.state
        };
        successor.cost = self
            .ranking
            .cost(&successor, search.window, &self.spares.pools);
        Some(successor)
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

/// The parameters of the search for one state's successors.
struct SuccessorSearch<'a> {
    state: SumState,
    window: &'a SumWindow,
    /// The supersets of the state's pool to try.
    unknown_add_sets: Range<usize>,
    /// A move must include one of these operations.
    untried: SlotSet,
    /// The most moves to try for each read.
    max_successors_per_read: usize,
}

impl SuccessorSearch<'_> {
    /// The pools to try, starting with the state's own.
    fn pools(&self) -> impl Iterator<Item = usize> {
        [self.state.pool]
            .into_iter()
            .chain(self.unknown_add_sets.clone())
    }

    /// How many pools are tried at most.
    fn alternative_count(&self) -> usize {
        1 + self.unknown_add_sets.len()
    }
}
