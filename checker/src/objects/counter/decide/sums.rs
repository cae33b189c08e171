//! Finds an order for a counter with any amounts, from one observed value to the next.
//!
//! Adds commute, so the only choices are which *reading* comes next, and which adds make up the
//! difference to it. A reading is a read, or an add that returned its sum. The times suggest which
//! open adds came before it, and the search tries the smallest departures from that guess first.
//!
//! A *spare*, an add of unknown outcome, can make up for nearly any wrong guess, but then leaves
//! the sum wrong for all later readings. So spares have a price, which is lowest for the latest,
//! and the [passes](crate::decide::passes) prefer the paths that have paid least.
//!
//! The search leaves out unlikely choices, so it never refutes a history.

mod subsets;

use std::hash::BuildHasher;
use std::rc::Rc;

use rustc_hash::{FxBuildHasher, FxHashMap};

use super::{CounterOp, added, direction};
use crate::decide::passes::{Course, Offer, Passes};
use crate::decide::timeline::NEVER;
use crate::objects::counter::model::CounterOutput;
use crate::search::{Found, Limits, SearchAnswer, Work};
use crate::spec::partition::narrow;
use subsets::{Subsets, Summand, solve};

/// The unit of costs: that of an operation that is out of place by its whole duration.
const DURATION: u32 = 32;
/// The price of the latest spare, and the penalty for trying a state again with more effort.
const DETOUR: u32 = 2 * DURATION;
/// What it costs when the age of a spare, or the number of similar moves, doubles.
const DOUBLING: u32 = DURATION / 2;

/// The least effort tries so many readings, subsets for each, and moves for each. Every further
/// effort doubles them.
const READINGS: usize = 3;
const SUBSETS: usize = 64;
const MOVES: usize = 4;
const MOST_EFFORT: u32 = 8;

/// How many lists of the spares' sums are kept.
const KEPT_SUMS: usize = 64;

/// Without spares the general search is quicker for a few clients. This one then waits for a round
/// that has so many steps for each operation.
const LATE_ROUND_EACH: u64 = 32;

/// Looks for an order of well-formed operations. `None` if their sums could overflow 64 bits, or if
/// the general search should go first.
pub(super) fn search(initial: i128, ops: &[CounterOp], limits: Limits<'_>) -> Option<Found> {
    let course = SumCourse::new(initial, ops)?;
    if course.spares.is_empty() && limits.steps < LATE_ROUND_EACH * ops.len() as u64 {
        return None;
    }

    let mut start = SumState::default();
    course.admit_calls(&mut start);

    let mut passes = Passes::new(course, start);
    let answer = match passes.run(limits, limits.steps / 2) {
        Ok(path) => SearchAnswer::Order(passes.course.order(path)),
        Err(reason) => SearchAnswer::GaveUp(reason),
    };
    Some(Found {
        answer,
        work: Work {
            steps: passes.steps().min(limits.steps),
            stored: passes.states() as u64,
        },
        furthest: passes.course.due_reading(passes.furthest()),
        states: passes.states(),
    })
}

#[derive(Clone, Copy)]
struct SumOp {
    called: u32,
    returned: u32,
    amount: i64,
    /// For a reading, the sum of all adds up to and including itself.
    total: Option<i64>,
}

impl SumOp {
    fn middle(self) -> u32 {
        self.called.midpoint(self.returned)
    }

    /// The penalty for being on the other side of `now` than its middle is.
    fn misplacement(self, now: u32) -> u64 {
        let duration = u64::from(self.returned - self.called) + 4;
        u64::from(DURATION) * u64::from(self.middle().abs_diff(now)) / duration
    }

    /// How much earlier than `other` this operation probably happened, in the unit of costs.
    fn lead_over(self, other: SumOp) -> i64 {
        let before = i64::from(other.returned) - i64::from(self.called);
        let after = i64::from(self.returned) - i64::from(other.called);
        i64::from(DURATION) * (before - after) / (before + after + 1)
    }
}

/// The counter just after a reading.
#[derive(Clone, Default)]
struct SumState {
    total: i64,
    /// How many operations were called before the first return of a waiting reading.
    called: u32,
    /// The completed operations among those that have not happened, in the order of their calls.
    waiting: Vec<u32>,
    /// The index in `pools` of the spares that have happened.
    pool: usize,
    /// How many readings have happened.
    readings: usize,
    /// The completed operations that have happened sooner than their times suggest.
    early: Vec<u32>,
}

/// A reading, and the adds between the previous one and it, sorted.
struct SumMove {
    adds: Vec<u32>,
    reading: u32,
}

#[derive(PartialEq, Eq, Hash)]
struct SparesKey {
    pool: usize,
    called: usize,
    effort: u32,
}

struct SumCourse {
    ops: Vec<SumOp>,
    spares: Vec<u32>,
    /// The middles of the readings, sorted: when each level is probably reached.
    clock: Vec<u32>,
    /// The sign of all amounts, if they have the same.
    direction: Option<i128>,
    /// Sets of used spares, with a bit for each place in `spares`.
    pools: Vec<Vec<u64>>,
    spare_sums: FxHashMap<SparesKey, Rc<Subsets>>,
    /// How many moves have left each set of readings waiting, by its hash.
    crowds: FxHashMap<u64, u64>,
    looks: usize,
    bytes: usize,
}

impl SumCourse {
    fn new(initial: i128, ops: &[CounterOp]) -> Option<Self> {
        let reach: i128 = ops.iter().map(|op| added(op.input).abs()).sum();
        i64::try_from(8 * reach).ok()?;

        let mut rows = Vec::with_capacity(ops.len());
        let mut spares = Vec::new();
        for (number, op) in (0..).zip(ops) {
            let amount = i64::try_from(added(op.input)).ok()?;
            let total = match op.seen {
                Some(CounterOutput::Value(seen)) if (seen - initial).abs() > reach => return None,
                Some(CounterOutput::Value(seen)) => Some(i64::try_from(seen - initial).ok()?),
                Some(CounterOutput::Done) | None => None,
            };
            if op.returned.is_none() && amount != 0 {
                spares.push(number);
            }
            rows.push(SumOp {
                called: op.called,
                returned: op.returned.unwrap_or(NEVER),
                amount,
                total,
            });
        }

        let readings = rows.iter().filter(|op| op.total.is_some());
        let mut clock: Vec<u32> = readings.map(|op| op.middle()).collect();
        clock.sort_unstable();
        Some(SumCourse {
            clock,
            direction: direction(ops),
            ops: rows,
            pools: vec![vec![0; spares.len().div_ceil(64)]],
            spares,
            spare_sums: FxHashMap::default(),
            looks: 0,
            crowds: FxHashMap::default(),
            bytes: 0,
        })
    }

    fn op(&self, number: u32) -> SumOp {
        self.ops[number as usize]
    }

    fn readings(&self, state: &SumState) -> impl Iterator<Item = u32> {
        state
            .waiting
            .iter()
            .copied()
            .filter(|&op| self.op(op).total.is_some())
    }

    /// The waiting reading that returns first.
    fn due_reading(&self, state: &SumState) -> Option<u32> {
        self.readings(state).min_by_key(|&op| self.op(op).returned)
    }

    fn admit_calls(&self, state: &mut SumState) {
        let mut deadline = self
            .due_reading(state)
            .map_or(NEVER, |op| self.op(op).returned);
        while let Some(op) = self.ops.get(state.called as usize)
            && op.called <= deadline
        {
            if op.returned != NEVER {
                state.waiting.push(state.called);
            }
            if op.total.is_some() {
                deadline = deadline.min(op.returned);
            }
            state.called += 1;
        }
    }

    /// The cheapest sums of the spares that are left. The least effort uses none.
    fn spare_sums(&mut self, state: &SumState, effort: u32) -> Rc<Subsets> {
        let called = self.spares.partition_point(|&op| op < state.called);
        let key = SparesKey {
            pool: state.pool,
            called,
            effort,
        };
        if let Some(known) = self.spare_sums.get(&key) {
            return Rc::clone(known);
        }

        let most = 1 << (2 * effort);
        let used = &self.pools[state.pool];
        let unused = (0..called)
            .rev()
            .filter(|place| used[place / 64] >> (place % 64) & 1 == 0);
        let mut summands = Vec::new();
        for place in unused.take(most) {
            let op = self.spares[place];
            let cost = DETOUR + DOUBLING * (called - place).ilog2();
            summands.push(Summand {
                op,
                amount: self.op(op).amount,
                cost,
            });
        }

        let sums = Rc::new(Subsets::cheapest(summands, most, true));
        self.looks += 2 * sums.tried;
        if self.spare_sums.len() == KEPT_SUMS {
            self.spare_sums.clear();
        }
        self.spare_sums.insert(key, Rc::clone(&sums));
        sums
    }

    /// Offers the likeliest ways to make `reading` the next one. Returns whether there may be more.
    fn offer_reading(
        &mut self,
        state: &SumState,
        reading: u32,
        spares: &Subsets,
        effort: u32,
        offers: &mut Vec<Offer<SumMove>>,
    ) -> bool {
        let target = self.op(reading);
        let mut missing = target.total.unwrap_or_default() - target.amount - state.total;
        let mut likely = Vec::new();
        let mut departures = Vec::new();
        for &op in &state.waiting {
            let other = self.op(op);
            let lead = other.lead_over(target);
            if other.total.is_some() {
                continue;
            }
            if lead > 0 {
                likely.push(op);
                missing -= other.amount;
            }
            if other.returned >= target.called {
                departures.push(Summand {
                    op,
                    amount: if lead > 0 {
                        -other.amount
                    } else {
                        other.amount
                    },
                    cost: 1 + u32::try_from(lead.abs()).unwrap_or(DURATION),
                });
            }
        }

        let most = MOVES << effort;
        let found = solve(departures, spares, missing, SUBSETS << effort, most);
        self.looks += state.waiting.len() + found.looks;
        for solution in found.solutions {
            self.looks += 16 + state.waiting.len();
            let mut adds = likely.clone();
            for op in solution.members {
                match adds.binary_search(&op) {
                    Ok(place) => _ = adds.remove(place),
                    Err(place) => adds.insert(place, op),
                }
            }
            let choice = SumMove { adds, reading };
            let Some(fingerprint) = self.fingerprint_after(state, &choice) else {
                continue;
            };
            self.bytes += size_of_val(&choice.adds[..]);
            let penalty = self.disorder_after(state, &choice) + self.crowding(state, reading);
            offers.push(Offer {
                choice,
                advances: true,
                price: solution.price.into(),
                penalty,
                fingerprint,
            });
        }
        found.is_cut
    }

    /// A penalty that keeps the many subsets for one order of readings from hiding other orders.
    fn crowding(&mut self, state: &SumState, reading: u32) -> u64 {
        let mut hash = state.readings as u64;
        for other in self.readings(state).filter(|&other| other != reading) {
            hash = FxBuildHasher.hash_one((hash, other));
        }

        let crowd = self.crowds.entry(hash).or_default();
        *crowd += 1;
        u64::from(DOUBLING * crowd.ilog2())
    }

    /// How far the state after a move is from the one that the times suggest.
    fn disorder_after(&self, state: &SumState, choice: &SumMove) -> u64 {
        let now = self.clock[state.readings];
        let mut disorder = 0;
        for &op in &state.early {
            if self.op(op).middle() > now {
                disorder += self.op(op).misplacement(now);
            }
        }
        for &op in &state.waiting {
            if choice.includes(op) == (self.op(op).middle() > now) {
                disorder += self.op(op).misplacement(now);
            }
        }
        disorder
    }

    /// `None` if the move leaves an operation waiting that returned before one of its calls.
    fn fingerprint_after(&self, state: &SumState, choice: &SumMove) -> Option<u64> {
        let last = choice
            .adds
            .last()
            .map_or(choice.reading, |&add| add.max(choice.reading));
        let mut fingerprint = FxBuildHasher.hash_one((self.op(choice.reading).total, state.called));
        for &op in &state.waiting {
            if choice.includes(op) {
                continue;
            }
            if self.op(op).returned < self.op(last).called {
                return None;
            }
            fingerprint = FxBuildHasher.hash_one((fingerprint, op));
        }
        Some(fingerprint)
    }

    /// The operations of a path, and then the completed adds that no reading saw.
    fn order(&self, path: Vec<SumMove>) -> Vec<u32> {
        let mut order = Vec::with_capacity(self.ops.len());
        for choice in path {
            order.extend(choice.adds);
            order.push(choice.reading);
        }

        let mut is_left: Vec<bool> = self.ops.iter().map(|op| op.returned != NEVER).collect();
        for &op in &order {
            is_left[op as usize] = false;
        }
        order.extend((0..narrow(self.ops.len())).filter(|&op| is_left[op as usize]));
        order
    }
}

impl SumMove {
    fn includes(&self, op: u32) -> bool {
        op == self.reading || self.adds.binary_search(&op).is_ok()
    }
}

impl Course for SumCourse {
    type State = SumState;
    type Move = SumMove;

    fn offer(
        &mut self,
        state: &SumState,
        effort: u32,
        offers: &mut Vec<Offer<SumMove>>,
    ) -> Option<u64> {
        self.looks += 16 + state.waiting.len();
        let mut readings: Vec<u32> = self.readings(state).collect();

        // A read that is right as it is can lose nothing by happening at once.
        for &reading in &readings {
            let op = self.op(reading);
            let choice = SumMove {
                adds: Vec::new(),
                reading,
            };
            if op.amount == 0
                && op.total == Some(state.total)
                && let Some(fingerprint) = self.fingerprint_after(state, &choice)
            {
                let penalty = self.disorder_after(state, &choice);
                offers.push(Offer {
                    choice,
                    advances: true,
                    price: 0,
                    penalty,
                    fingerprint,
                });
                return None;
            }
        }

        // If the counter moves one way, the nearest value is next, and first the add that made it.
        if let Some(sign) = self.direction {
            let nearest = readings.iter().copied().min_by_key(|&number| {
                let op = self.op(number);
                (
                    sign * i128::from(op.total.unwrap_or_default()),
                    op.amount == 0,
                )
            });
            readings = vec![nearest?];
        }
        readings.sort_unstable_by_key(|&op| (self.op(op).middle(), op));

        let most = READINGS << effort;
        let spares = self.spare_sums(state, effort);
        let mut has_more = spares.is_cut || readings.len() > most;
        for reading in readings.into_iter().take(most) {
            has_more |= self.offer_reading(state, reading, &spares, effort, offers);
        }
        (has_more && effort < MOST_EFFORT).then_some(DETOUR.into())
    }

    fn after(&mut self, state: &SumState, chosen: &SumMove) -> SumState {
        let mut next = state.clone();
        next.total = self.op(chosen.reading).total.unwrap_or_default();
        next.waiting.retain(|&op| !chosen.includes(op));
        next.early
            .extend(state.waiting.iter().filter(|&&op| chosen.includes(op)));
        next.early
            .retain(|&op| self.op(op).middle() > self.clock[state.readings]);
        next.readings += 1;
        self.admit_calls(&mut next);

        for add in &chosen.adds {
            let Ok(place) = self.spares.binary_search(add) else {
                continue;
            };
            if next.pool == state.pool {
                next.pool = self.pools.len();
                self.pools.push(self.pools[state.pool].clone());
                self.bytes += size_of_val(&self.pools[state.pool][..]);
            }
            self.pools[next.pool][place / 64] |= 1 << (place % 64);
        }

        self.looks += 16 + next.waiting.len();
        self.bytes += (next.waiting.capacity() + next.early.capacity()) * size_of::<u32>();
        next
    }

    fn is_goal(&self, state: &SumState) -> bool {
        self.due_reading(state).is_none()
    }

    fn looks(&self) -> u64 {
        self.looks as u64
    }

    fn bytes(&self) -> usize {
        let sums: usize = self.spare_sums.values().map(|sums| sums.bytes()).sum();
        self.bytes + sums + self.crowds.capacity() * size_of::<[u64; 2]>()
    }
}
