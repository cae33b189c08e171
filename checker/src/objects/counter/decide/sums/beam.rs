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
/// A state tries half as many spares for each such distance from the best rank.
const HALVING: u64 = 32;

/// How much the search tries at one place.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SumEffort(pub(super) usize);

impl SumEffort {
    pub(super) const MOST: Self = SumEffort(12);

    fn states(self) -> usize {
        8 << self.0.min(9)
    }

    /// The moves from one state to one reading.
    fn moves(self) -> usize {
        2 << (self.0 / 2)
    }

    /// The open adds from which a move chooses. Those that return first are taken.
    fn adds(self) -> usize {
        14 + self.0
    }

    /// The pools of spares for a state that is so far `behind` the best. The least effort has none.
    fn pools(self, behind: u64) -> usize {
        // Where several spares took effect at once, the right state is far behind for a while. So
        // a high effort leaves every state a share.
        let most_halvings = if self.0 < 6 { 6 } else { 4 };
        ((2 << self.0) - 2) >> (behind / HALVING).min(most_halvings)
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
    looks: usize,
    turns: u64,
    /// The memory of the beams that the sweep can go back to.
    pub(super) saved_bytes: usize,
    // These two are kept only for their memory.
    sums: SubsetSums,
    subsets: Vec<SlotSet>,
}

impl<'a> BeamSearch<'a> {
    pub(super) fn new(ops: &'a [SumOp], events: &'a [Event], limits: Limits<'a>) -> Self {
        BeamSearch {
            ops,
            events,
            spares: SparePools::new(ops),
            trail: vec![SumMove::default()],
            looks: 0,
            ranking: SumRanking::default(),
            limits,
            turns: 0,
            saved_bytes: 0,
            sums: SubsetSums::default(),
            subsets: Vec::new(),
        }
    }

    /// Takes a beam past its next event. Returns whether any state is left.
    pub(super) fn advance(&mut self, beam: &mut Beam, effort: SumEffort) -> Result<bool, Reason> {
        self.check_limits(beam)?;
        self.looks += 16 + beam.states.len();
        match self.events[beam.place] {
            Event::Call(number) => {
                let op = &self.ops[number as usize];
                if op.returned != NEVER {
                    beam.window.open(number, self.ops);
                    beam.untried |= op.slot;
                } else if op.amount != 0 {
                    beam.spares += 1;
                    beam.untried = SlotSet::MAX;
                }
            }
            Event::Return(number) => {
                if beam.untried != 0 && beam.window.readings != 0 {
                    self.spread(beam, effort)?;
                }

                // A reading must have happened by its return. An add happens now if it has not.
                let op = &self.ops[number as usize];
                if op.total.is_some() {
                    beam.states.retain(|state| state.done & op.slot != 0);
                }
                for state in &mut beam.states {
                    if state.done & op.slot == 0 {
                        state.total += op.amount;
                    }
                    state.done &= !op.slot;
                }
                beam.window.close_first(self.ops);
            }
        }
        beam.place += 1;
        Ok(!beam.states.is_empty())
    }

    /// Adds the states in which more of the open readings have happened.
    fn spread(&mut self, beam: &mut Beam, effort: SumEffort) -> Result<(), Reason> {
        self.ranking.weigh(&beam.window, self.ops, beam.place);
        for state in &mut beam.states {
            state.cost = self.ranking.cost(state, &beam.window, &self.spares.pools);
        }
        self.prune(beam, effort);

        let untried = std::mem::take(&mut beam.untried);
        let mut kept = beam.states.len();
        for state in 0..kept {
            self.check_limits(beam)?;
            self.add_moves(beam, beam.states[state], untried, effort);
        }

        // Each round lets one more reading happen in the new states that are kept.
        while beam.states.len() > kept {
            self.prune(beam, effort);
            kept = beam.states.len();
            for number in 0..kept {
                let state = &mut beam.states[number];
                if state.moved == 0 {
                    continue;
                }
                self.trail.push(SumMove {
                    previous: state.trail,
                    place: beam.place,
                    ops: std::mem::take(&mut state.moved),
                    pool: state.pool,
                });
                state.trail = self.trail.len() - 1;
                self.check_limits(beam)?;
                self.add_moves(beam, beam.states[number], SlotSet::MAX, effort);
            }
        }
        Ok(())
    }

    /// Adds the states after one more reading, if it or one of its adds is `untried`.
    fn add_moves(&mut self, beam: &mut Beam, state: SumState, untried: SlotSet, effort: SumEffort) {
        let mut readings = beam.window.readings & !state.done;
        if untried & !beam.window.readings == 0 {
            readings &= untried;
        }
        if readings == 0 {
            return;
        }
        self.looks += 16 + 4 * beam.window.ops.len();

        let larger = self.spares.larger(PoolRequest {
            pool: state.pool,
            called: beam.spares,
            most: effort.pools(state.rank.saturating_sub(beam.states[0].rank)),
        });
        let ops = self.ops;
        let open = beam.window.ops.iter().map(|&number| &ops[number as usize]);
        let free = beam.window.changes & !beam.window.readings & !state.done;
        let adds = open
            .clone()
            .filter(|op| op.slot & free != 0)
            .take(effort.adds());
        self.sums.fill(
            adds.map(|op| Summand {
                slot: op.slot,
                amount: op.amount,
            }),
            readings.count_ones() as usize * (1 + larger.len()),
        );

        for reading in open.filter(|op| op.slot & readings != 0) {
            let total = reading.total.unwrap_or_default();
            let mut most = effort.moves();
            for pool in [state.pool].into_iter().chain(larger.clone()) {
                let spared = self.spares.pools[pool].sum - self.spares.pools[state.pool].sum;
                let missing = total - reading.amount - state.total - spared;
                self.sums.find(missing, most, &mut self.subsets);
                for &adds in &self.subsets {
                    let moved = adds | reading.slot;
                    if moved & untried != 0 {
                        let mut next = SumState {
                            done: state.done | moved,
                            total,
                            pool,
                            moved,
                            ..state
                        };
                        next.cost = self.ranking.cost(&next, &beam.window, &self.spares.pools);
                        beam.states.push(next);
                    }
                }

                most -= self.subsets.len();
                if most == 0 {
                    break;
                }
            }
        }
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

    /// The operations in the order that has led to a beam after the last event.
    pub(super) fn order(&self, beam: &Beam) -> Vec<u32> {
        let mut moves = Vec::new();
        let mut last = beam.states[0].trail;
        while last != 0 {
            moves.push(self.trail[last]);
            last = self.trail[last].previous;
        }

        let mut order = Vec::with_capacity(self.ops.len());
        let mut waiting: Vec<u32> = Vec::new();
        for (place, &event) in self.events.iter().enumerate() {
            while let Some(next) = moves.pop_if(|next| next.place == place) {
                order.extend(
                    self.spares
                        .added_since(self.trail[next.previous].pool, next.pool),
                );
                for is_reading in [false, true] {
                    order.extend(waiting.extract_if(.., |&mut number| {
                        let op = &self.ops[number as usize];
                        op.slot & next.ops != 0 && op.total.is_some() == is_reading
                    }));
                }
            }

            match event {
                Event::Call(op) if self.ops[op as usize].returned == NEVER => {}
                Event::Call(op) => waiting.push(op),
                Event::Return(op) => order.extend(waiting.extract_if(.., |other| *other == op)),
            }
        }
        order
    }

    pub(super) fn states(&self) -> usize {
        self.trail.len()
    }

    pub(super) fn steps(&self) -> u64 {
        (self.looks + self.sums.looks + self.spares.looks + self.ranking.looks) as u64
            / LOOKS_PER_STEP
    }
}
