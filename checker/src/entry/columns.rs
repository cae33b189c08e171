//! Judges histories that are stored in columns. The fast algorithms read the rows directly, and
//! only the remaining keys are expanded into operations.
//!
//! A register of ten million operations is decided in the time that it takes to look at each of
//! them a few times, so nothing here makes an object of one. What no fast algorithm covers is
//! judged as by [`decide_recorded`](crate::decide_recorded).

mod replay;
mod rest;
mod search;

use testimony_core::{CompactHistory, RecordedHistory, Value};

use super::Decision;
use super::recorded::RecordedJudge;
use crate::decide::keys::Keys;
use crate::decide::solution::Solved;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::objects::register::columns;
use crate::objects::register::columns::Columns;
use crate::objects::register::zones::{Conflict, Zoned};
use crate::search::SearchAnswer;
use crate::shrink;
use crate::shrink::log::{Pass, ShrinkLog};
use crate::sorting::Sorting;
use crate::spec::budget::Budget;
use crate::spec::partition::Stall;
use crate::spec::values::canonical;
use crate::spec::verdict::{
    Algorithm, Exhausted, Judgement, PartitionWitness, Reason, Verdict, Witness,
};
use rest::Rest;
use search::{Searched, search};

/// Decides a history in columns against the model that it is of; the same verdicts as
/// [`decide_recorded`](crate::decide_recorded), and for registers and maps whose values are written
/// once each, in linear time and some sixty bytes an operation. Each key is an object of its own,
/// and starts as `initial`.
pub fn decide_compact<'a>(
    initial: Option<&Value>,
    history: &'a CompactHistory,
    budget: &Budget,
) -> Decision<'a> {
    if history.model().needs_program() {
        return super::own::without_program(history.len());
    }
    let check = ColumnCheck {
        history,
        keys: Keys::in_history(history, threads_for(history, budget)),
        initial: initial.cloned(),
        budget: budget.clone(),
    };
    if history.model().spans_keys() {
        return super::isolation::decide(initial, &history.expand(), budget);
    }
    if for_object!(history.model(), B => B::HAS_ZONES)
        && !columns::is_plainly_not_covered(history, &check.keys)
        && !budget.stopped()
    {
        check.decide_registers()
    } else {
        let excused = vec![true; check.keys.len() as usize];
        check.search_rows(excused, Vec::new())
    }
}

/// A history to be judged.
struct ColumnCheck<'a> {
    history: &'a CompactHistory,
    keys: Keys,
    initial: Option<Value>,
    budget: Budget,
}

impl<'a> ColumnCheck<'a> {
    /// Decides registers by the zone algorithm, and replays the order that it finds. Keys that the
    /// algorithm does not cover (`excused`) go on to the search.
    fn decide_registers(self) -> Decision<'a> {
        let initial = self.initial.as_ref().map(canonical).unwrap_or_default();
        let initial = self.history.values().find(&initial);
        let threads = threads_for(self.history, &self.budget);
        let zones = columns::zones(self.history, &self.keys, initial, threads);
        if zones.excuse_all() {
            let excused = vec![true; self.keys.len() as usize];
            return self.search_rows(excused, Vec::new());
        }
        let Zoned {
            order,
            conflicts,
            excused,
        } = zones.judge(&Columns(self.history), threads);
        let smallest = |conflict: &Conflict| {
            let key = conflict.register;
            (self.keys.operations(key), key)
        };
        if let Some(conflict) = conflicts.into_iter().min_by_key(smallest) {
            return self.illegal(&excused, conflict);
        }
        match columns::replay::registers(self.history, &self.keys, initial, &excused, &order) {
            Ok(()) => self.search_rows(excused, order),
            Err(why) => self.gave_up(&excused, Reason::EvidenceFailed(why)),
        }
    }

    /// Gives each undecided key a first, short search directly on its rows, and passes those that
    /// stay undecided on to the slower algorithms. `orders` linearizes the keys that are decided
    /// already.
    fn search_rows(self, mut is_undecided: Vec<bool>, mut orders: Vec<Vec<u32>>) -> Decision<'a> {
        let mut judgement = self.judgement(&is_undecided);
        let mut illegal = Vec::new();
        let mut stalls = vec![None; is_undecided.len()];

        let results = for_object!(self.history.model(), B => self.search::<B>(&is_undecided));
        for searched in results.unwrap_or_default() {
            let key = searched.key as usize;
            let work = searched.found.work;
            let algorithm = searched.algorithm;
            match searched.found.answer {
                SearchAnswer::Order(order) => orders.push(order),
                SearchAnswer::NoOrder => illegal.push(searched),
                SearchAnswer::GaveUp(reason @ Reason::EvidenceFailed(_)) => {
                    return self.gave_up(&is_undecided, reason);
                }
                SearchAnswer::GaveUp(_) => {
                    // The key stays open, and the later searches learn where this one stalled.
                    stalls[key] = searched.found.furthest.map(|op| Stall {
                        op,
                        steps: work.steps,
                    });
                    continue;
                }
            }

            is_undecided[key] = false;
            judgement.steps += work.steps;
            judgement.stored += work.stored;
            if let Err(index) = judgement.algorithms.binary_search(&algorithm) {
                judgement.algorithms.insert(index, algorithm);
            }
        }

        // Of several illegal keys, the one that was refuted in the fewest steps is reported.
        let Some(cheapest) = illegal
            .into_iter()
            .min_by_key(|searched| (searched.found.work.steps, searched.key))
        else {
            return self.decide_rest(judgement, &is_undecided, &stalls, orders);
        };
        let key = self.keys.value(self.history, cheapest.key);
        self.illegal_among(judgement, cheapest.numbers, key, cheapest.found.furthest)
    }

    fn search<B: Object>(&self, excused: &[bool]) -> Option<Vec<Searched>> {
        let object = B::starting_as(self.initial.as_ref()).ok()?;
        let threads = threads_for(self.history, &self.budget);
        Some(search(
            object.on_rows()?,
            self.history,
            &self.keys,
            excused,
            &self.budget,
            threads,
        ))
    }

    /// The decision that `key` is illegal among the operations `numbers`. `furthest` is an index
    /// into `numbers`.
    fn illegal_among(
        self,
        judgement: Judgement,
        numbers: Vec<u32>,
        key: Option<Value>,
        furthest: Option<u32>,
    ) -> Decision<'a> {
        Decision::illegal(judgement, move |log| {
            let rest = self.history.select(&numbers);
            self.conclude_illegal(&rest, None, &key, furthest, log)
        })
    }

    /// Shrinks and explains a key of `history` that was found to be illegal. `furthest` is the
    /// operation whose return no order gets past, if it is known.
    fn conclude_illegal(
        &self,
        history: &RecordedHistory,
        recorded: Option<RecordedHistory>,
        key: &Option<Value>,
        furthest: Option<u32>,
        log: Option<&mut ShrinkLog>,
    ) -> Verdict {
        let model = self.history.model();
        for_object!(model, B => match RecordedJudge::<B>::new(model, self.initial.as_ref()) {
            Ok(judge) => shrink::find(&judge, history, recorded, key, furthest, &self.budget, log),
            Err(problem) => Verdict::Undecided(Exhausted::because(Reason::NotCovered(problem))),
        })
    }

    /// A judgement with the cost of the keys that the zone algorithm decided (those not `excused`),
    /// and a placeholder verdict.
    fn judgement(&self, excused: &[bool]) -> Judgement {
        let judged = (0..self.keys.len()).filter(|&key| !excused[key as usize]);
        let steps: usize = judged.map(|key| self.keys.operations(key)).sum();
        let by_zones = excused.contains(&false).then_some(Algorithm::Zones);
        Judgement {
            verdict: Verdict::Undecided(undecided(Reason::Stopped, steps as u64)),
            operations: self.history.len(),
            partitions: self.keys.len() as usize,
            steps: steps as u64,
            stored: 0,
            algorithms: by_zones.into_iter().collect(),
        }
    }

    fn gave_up(&self, excused: &[bool], reason: Reason) -> Decision<'a> {
        let mut judgement = self.judgement(excused);
        judgement.verdict = Verdict::Undecided(undecided(reason, judgement.steps));
        Decision::concluded(judgement)
    }

    /// The decision for a conflict that the zone algorithm found. Concluding it shrinks and
    /// explains only the conflict's operations.
    fn illegal(self, excused: &[bool], conflict: Conflict) -> Decision<'a> {
        let judgement = self.judgement(excused);
        let key = self.keys.value(self.history, conflict.register);
        let operations = self.keys.operations(conflict.register);
        let conclude = move |mut log: Option<&mut ShrinkLog>| {
            let recorded = Some(self.history.select(&conflict.rows));
            let small = conflict.history(self.history);
            if let Some(log) = &mut log {
                log.row(Pass::SUSPECTS).removed = (operations - small.operations().len()) as u64;
            }
            let verdict = self.conclude_illegal(&small, recorded, &key, None, log);
            conflict.note(verdict, self.history, operations)
        };
        Decision::illegal(judgement, conclude)
    }

    /// Runs the slower algorithms on the keys that are still undecided, and adds their work to
    /// `judgement`. `stalls` says where each key's first search gave up, and `fast_orders`
    /// linearizes the other keys.
    fn decide_rest(
        self,
        mut judgement: Judgement,
        is_undecided: &[bool],
        stalls: &[Option<Stall>],
        fast_orders: Vec<Vec<u32>>,
    ) -> Decision<'a> {
        if self.budget.stopped() {
            return self.gave_up(is_undecided, Reason::Stopped);
        }
        let has_keys = !is_undecided.is_empty();
        let all_decided = !is_undecided.contains(&true);
        if has_keys && all_decided {
            return Decision::linearizable(judgement, move || self.witness(&fast_orders, &[]));
        }

        let rest = Rest::new(self.history, &self.keys, is_undecided, stalls);
        let solution = match rest.solve(self.initial.as_ref(), &self.budget) {
            Ok(solution) => solution,
            Err(reason) => {
                judgement.verdict = Verdict::Undecided(Exhausted::because(reason));
                return Decision::concluded(judgement);
            }
        };

        judgement.steps += solution.work.steps;
        judgement.stored += solution.work.stored;
        judgement.algorithms.extend(solution.algorithms);
        judgement.algorithms.order_by_key(|&algorithm| algorithm);
        judgement.algorithms.dedup();

        match solution.decision {
            Solved::Orders(slow_orders) => {
                Decision::linearizable(judgement, move || self.witness(&fast_orders, &slow_orders))
            }
            Solved::Undecided(why) => {
                judgement.verdict = Verdict::Undecided(why);
                Decision::concluded(judgement)
            }
            Solved::Illegal(key, furthest) => {
                let numbers = rest.numbers;
                self.illegal_among(judgement, numbers, key, furthest)
            }
        }
    }

    /// Builds the witness from the orders of the fast algorithms, which may mix keys, and those of
    /// the `slow` keys.
    fn witness(&self, order: &[Vec<u32>], slow: &[(Option<Value>, Vec<u32>)]) -> Witness {
        let keys = 0..self.keys.len();
        let mut partitions: Vec<PartitionWitness> = keys
            .map(|key| PartitionWitness {
                key: self.keys.value(self.history, key),
                order: Vec::with_capacity(self.keys.operations(key)),
            })
            .collect();
        let slow = slow.iter().map(|(_, order)| order);
        for &op in order.iter().chain(slow).flatten() {
            let key = self.keys.number(self.history.rows()[op as usize].key) as usize;
            partitions[key].order.push(self.history.index(op as usize));
        }
        Witness { partitions }
    }
}

/// As many threads as there is work for.
fn threads_for(history: &CompactHistory, budget: &Budget) -> usize {
    let worthwhile = history.len() / OPERATIONS_EACH;
    budget.threads.clamp(1, worthwhile.max(1))
}

/// The minimum work per thread: starting one costs as much as judging a few thousand operations.
const OPERATIONS_EACH: usize = 1 << 14;

fn undecided(reason: Reason, steps: u64) -> Exhausted {
    Exhausted {
        steps,
        ..Exhausted::because(reason)
    }
}
