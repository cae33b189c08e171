//! Judges histories that are stored in columns. The fast algorithms read the rows directly, and
//! only the remaining keys are expanded into operations.
//!
//! A register of ten million operations is decided in the time that it takes to look at each of
//! them a few times, so nothing here makes an object of one. What no fast algorithm covers is
//! judged as by [`decide_recorded`](crate::decide_recorded).

mod remaining_keys;
mod replay;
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
use crate::search::{Found, SearchAnswer, Work};
use crate::shrink::{self, Preface};
use crate::spec::budget::Budget;
use crate::spec::partition::Stall;
use crate::spec::values::canonical;
use crate::spec::verdict::{
    Algorithm, Exhausted, Judgement, PartitionWitness, Reason, Verdict, Witness,
};
use remaining_keys::RemainingKeys;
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
        check.decide_remaining_keys(excused, Vec::new())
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
            return self.decide_remaining_keys(excused, Vec::new());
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
            Ok(()) => self.decide_remaining_keys(excused, order),
            Err(why) => self.abort(&excused, Reason::EvidenceFailed(why)),
        }
    }

    /// Decides whether the remaining keys are linearizable. A quick search comes first, because it
    /// spares most keys the slower algorithms.
    ///
    /// `orders` holds the linearizations of the keys that are decided already.
    fn decide_remaining_keys(
        self,
        mut is_undecided: Vec<bool>,
        mut orders: Vec<Vec<u32>>,
    ) -> Decision<'a> {
        let mut statistics = self.statistics_so_far(&is_undecided);
        let mut violations = Vec::new();
        let mut stuck_at = vec![None; is_undecided.len()];

        for result in self.quick_search(&is_undecided) {
            let key = result.key as usize;
            if result.found.is_decided() {
                is_undecided[key] = false;
                add_statistics(&mut statistics, result.found.work, &[result.algorithm]);
            }

            match result.found.answer {
                SearchAnswer::Order(order) => orders.push(order),
                SearchAnswer::NoOrder => violations.push(result),
                // A failed self-check is a bug in the checker, so give no verdict.
                SearchAnswer::GaveUp(reason @ Reason::EvidenceFailed(_)) => {
                    return self.abort(&is_undecided, reason);
                }
                // Note how far the search got, as a hint for the slower algorithms.
                SearchAnswer::GaveUp(_) => stuck_at[key] = where_search_got_stuck(&result.found),
            }
        }

        // One violation makes the whole history illegal, so the other keys then need no verdict.
        // Report the one that was cheapest to find, because shrinking has to search it again.
        match found_in_fewest_steps(violations) {
            Some(violation) => self.report_violation(statistics, violation),
            None => self.decide_by_slow_algorithms(statistics, &is_undecided, &stuck_at, orders),
        }
    }

    /// Runs a short search on each undecided key, if the model has such a search.
    fn quick_search(&self, is_undecided: &[bool]) -> Vec<Searched> {
        let results = for_object!(self.history.model(), B => self.search::<B>(is_undecided));
        results.unwrap_or_default()
    }

    /// Declares the history illegal, because the search of one key found no order.
    fn report_violation(self, judgement: Judgement, violation: Searched) -> Decision<'a> {
        let key = self.keys.value(self.history, violation.key);
        self.report_illegal_key(judgement, violation.numbers, key, violation.found.furthest)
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
    fn report_illegal_key(
        self,
        judgement: Judgement,
        numbers: Vec<u32>,
        key: Option<Value>,
        furthest: Option<u32>,
    ) -> Decision<'a> {
        Decision::illegal(judgement, move |preface| {
            if !self.budget.has_room_to_explain(numbers.len()) {
                let last = furthest.map(|place| numbers[place as usize]);
                return shrink::unshrunk(self.history.select(last.as_slice()), key, numbers.len());
            }
            let rest = || self.history.select(&numbers);
            self.conclude_illegal(&rest, None, &key, furthest, preface)
        })
    }

    /// Shrinks and explains a key of `history` that was found to be illegal. `furthest` is the
    /// operation whose return no order gets past, if it is known.
    fn conclude_illegal(
        &self,
        history: &dyn Fn() -> RecordedHistory,
        recorded: Option<RecordedHistory>,
        key: &Option<Value>,
        furthest: Option<u32>,
        preface: &mut Preface,
    ) -> Verdict {
        let model = self.history.model();
        for_object!(model, B => match RecordedJudge::<B>::new(model, self.initial.as_ref()) {
            Ok(judge) => shrink::find_counterexample(
                &judge, history, recorded, key, furthest, &self.budget, preface,
            ),
            Err(problem) => Verdict::Undecided(Exhausted::because(Reason::NotCovered(problem))),
        })
    }

    /// A judgement with the cost of the keys that the zone algorithm decided (those not `excused`),
    /// and a placeholder verdict.
    fn statistics_so_far(&self, excused: &[bool]) -> Judgement {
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

    fn abort(&self, excused: &[bool], reason: Reason) -> Decision<'a> {
        let mut judgement = self.statistics_so_far(excused);
        judgement.verdict = Verdict::Undecided(undecided(reason, judgement.steps));
        Decision::concluded(judgement)
    }

    /// The decision for a conflict that the zone algorithm found. Concluding it shrinks and
    /// explains only the conflict's operations.
    fn illegal(self, excused: &[bool], conflict: Conflict) -> Decision<'a> {
        let judgement = self.statistics_so_far(excused);
        let key = self.keys.value(self.history, conflict.register);
        let operations = self.keys.operations(conflict.register);
        let conclude = move |preface: &mut Preface| {
            let recorded = Some(self.history.select(&conflict.rows));
            let small = || conflict.history(self.history);
            let verdict = self.conclude_illegal(&small, recorded, &key, None, preface);
            conflict.note(verdict, self.history, operations)
        };
        Decision::illegal(judgement, conclude)
    }

    /// Finishes a linearizability check by running the slow algorithms on the keys that the fast
    /// ones left undecided.
    ///
    /// `stuck_at` says where the fast search gave up on each key, and `fast_orders` holds the
    /// linearizations that were found so far.
    fn decide_by_slow_algorithms(
        self,
        mut statistics: Judgement,
        is_undecided: &[bool],
        stuck_at: &[Option<Stall>],
        fast_orders: Vec<Vec<u32>>,
    ) -> Decision<'a> {
        if self.budget.stopped() {
            return self.abort(is_undecided, Reason::Stopped);
        }
        // Skip the slow algorithms if nothing is left for them. An empty history still goes on,
        // so that its initial value is validated.
        if has_keys_and_all_are_decided(is_undecided) {
            return Decision::linearizable(statistics, move || self.witness(&fast_orders, &[]));
        }

        let remaining = RemainingKeys::new(self.history, &self.keys, is_undecided, stuck_at);
        let solution = match remaining.solve(self.initial.as_ref(), &self.budget) {
            Ok(solution) => solution,
            Err(error) => return could_not_check(statistics, error),
        };
        add_statistics(&mut statistics, solution.work, &solution.algorithms);

        // All other keys are legal, so the verdict on these is the verdict on the whole history.
        match solution.decision {
            Solved::Orders(slow_orders) => {
                Decision::linearizable(statistics, move || self.witness(&fast_orders, &slow_orders))
            }
            Solved::Undecided(reason) => inconclusive(statistics, reason),
            Solved::Illegal(key, impossible_operation) => {
                let operation_indices = remaining.numbers;
                self.report_illegal_key(statistics, operation_indices, key, impossible_operation)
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

/// Whether there is at least one key, and every key has a verdict.
fn has_keys_and_all_are_decided(is_undecided: &[bool]) -> bool {
    !is_undecided.is_empty() && !is_undecided.contains(&true)
}

/// Adds the cost of a search to the totals. The list of algorithms stays sorted and unique.
fn add_statistics(judgement: &mut Judgement, work: Work, algorithms: &[Algorithm]) {
    judgement.steps += work.steps;
    judgement.stored += work.stored;
    for algorithm in algorithms {
        if let Err(index) = judgement.algorithms.binary_search(algorithm) {
            judgement.algorithms.insert(index, *algorithm);
        }
    }
}

/// The operation that a search could not get past, and the steps that it took.
fn where_search_got_stuck(found: &Found) -> Option<Stall> {
    Some(Stall {
        op: found.furthest?,
        steps: found.work.steps,
    })
}

/// Picks the violation that was the easiest to find. The smallest key wins a tie.
fn found_in_fewest_steps(violations: Vec<Searched>) -> Option<Searched> {
    violations
        .into_iter()
        .min_by_key(|violation| (violation.found.work.steps, violation.key))
}

/// Ends a check that could not tell whether the history is legal.
fn inconclusive<'a>(mut judgement: Judgement, reason: Exhausted) -> Decision<'a> {
    judgement.verdict = Verdict::Undecided(reason);
    Decision::concluded(judgement)
}

/// Ends a check whose input was invalid, or whose result failed a self-check.
fn could_not_check<'a>(judgement: Judgement, error: Reason) -> Decision<'a> {
    inconclusive(judgement, Exhausted::because(error))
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
