//! Decides every partition of a history, in rounds.
//!
//! Partitions differ wildly in cost, and one illegal partition settles the verdict. So all are
//! tried with a small step budget first, and those that are left again with four times as much. A
//! round (see [`portfolio`](crate::decide::portfolio)) is finished before it is judged, and of
//! several illegal partitions the one with the fewest steps, then the smallest key, is taken: the
//! answer does not depend on the number of threads.

use testimony_core::Value;

use super::hints::Hints;
use super::portfolio::{Portfolio, PortfolioResult};
use crate::parallel;
use crate::search::{Limits, SearchAnswer, Work};
use crate::sorting::sorted_once;
use crate::spec::budget::Budget;
use crate::spec::model::Model;
use crate::spec::partition::Partition;
use crate::spec::verdict::{Algorithm, Difficulty, Exhausted, Reason};

/// The combined result of all partitions.
pub(crate) struct Outcome {
    pub(crate) finding: RoundFinding,
    pub(crate) work: Work,
    pub(crate) algorithms: Vec<Algorithm>,
}

/// The result of the rounds. Operations are numbered as in the history.
pub(crate) enum RoundFinding {
    /// An order for each partition.
    Orders(Vec<Vec<u32>>),
    /// The index of a partition that has no order, and the operation whose return no order gets
    /// past, if it is known.
    Illegal(usize, Option<u32>),
    Undecided(Exhausted),
}

/// Partitions being decided.
pub(crate) struct Rounds<'a, M: Model> {
    pub(crate) model: &'a M,
    pub(crate) hints: &'a dyn Hints<M>,
    pub(crate) partitions: &'a [Partition<M::Input, M::Output>],
    pub(crate) budget: &'a Budget,
}

impl<M: Model> Rounds<'_, M> {
    /// Decides all partitions.
    pub(crate) fn run(&self) -> Outcome {
        let decide = |part: usize, round, spent: u64, shares: u64| {
            let portfolio = Portfolio {
                model: self.model,
                hints: self.hints,
                ops: &self.partitions[part].ops,
                stall: self.partitions[part].stall,
            };
            let all = self.budget.steps.saturating_sub(spent);
            let limits = Limits {
                steps: portfolio.steps(round).min(all),
                bytes: self.budget.bytes / shares,
                budget: self.budget,
            };
            portfolio.decide(round, all, limits)
        };
        let schedule = Schedule {
            count: self.partitions.len(),
            key: &|part| self.partitions[part].key.clone(),
            decide: &decide,
            budget: self.budget,
        };
        schedule.run()
    }
}

/// The rounds without the model's types, so that they are compiled once.
struct Schedule<'a> {
    count: usize,
    key: &'a (dyn Fn(usize) -> Option<Value> + Sync),
    /// Decides a partition. The arguments are its index, the round, the steps spent on it so far,
    /// and how many partitions share the memory.
    decide: &'a (dyn Fn(usize, u32, u64, u64) -> PortfolioResult + Sync),
    budget: &'a Budget,
}

impl Schedule<'_> {
    fn run(&self) -> Outcome {
        let mut results: Vec<Option<PortfolioResult>> = (0..self.count).map(|_| None).collect();
        let mut left: Vec<usize> = (0..self.count).collect();
        let mut spent = vec![Work::default(); self.count];
        for round in 0.. {
            for (&part, result) in left.iter().zip(self.round(&left, round, &spent)) {
                spent[part] += result.found.work;
                let found = match &results[part] {
                    Some(earlier) => result.found.after(&earlier.found),
                    None => result.found,
                };
                results[part] = Some(PortfolioResult { found, ..result });
            }
            let illegal = left.iter().any(|&part| is_illegal(&results[part]));
            left.retain(|&part| {
                let wants_more = gave_up(&results[part]) == Some(&Reason::Steps);
                wants_more && spent[part].steps < self.budget.steps
            });
            if illegal || left.is_empty() || self.budget.stopped() {
                break;
            }
        }
        self.judge(&results, &spent)
    }

    fn round(&self, parts: &[usize], round: u32, spent: &[Work]) -> Vec<PortfolioResult> {
        let shares = parallel::memory_shares(self.count);
        let decide = |part, spent, shares| (self.decide)(part, round, spent, shares);
        let mut results = parallel::map(self.budget.threads, parts, |&part| {
            decide(part, spent[part].steps, shares)
        });
        // Retry partitions that ran out of memory one at a time, with the full budget.
        for (&part, result) in parts.iter().zip(&mut results) {
            if shares > 1 && result.found.answer == SearchAnswer::GaveUp(Reason::Bytes) {
                let so_far = result.found.work;
                *result = decide(part, spent[part].steps + so_far.steps, 1);
                result.found.work += so_far;
            }
        }
        results
    }

    /// Combines the partitions' results and costs. Of several illegal partitions it reports the one
    /// that took the fewest steps.
    fn judge(&self, results: &[Option<PortfolioResult>], spent: &[Work]) -> Outcome {
        let fewest = |part: &usize| {
            results[*part]
                .as_ref()
                .map(|result| result.found.work.steps)
        };
        let illegal = (0..results.len())
            .filter(|&part| is_illegal(&results[part]))
            .min_by_key(fewest);
        let algorithms = sorted_once(results.iter().flatten().map(|result| result.algorithm));
        let finding = match illegal {
            Some(part) => {
                let furthest = results[part]
                    .as_ref()
                    .and_then(|result| result.found.furthest);
                RoundFinding::Illegal(part, furthest)
            }
            None => self.legal_or_undecided(results, spent),
        };
        let mut work = Work::default();
        spent.iter().for_each(|&spent| work += spent);
        Outcome {
            finding,
            work,
            algorithms,
        }
    }

    fn legal_or_undecided(
        &self,
        results: &[Option<PortfolioResult>],
        spent: &[Work],
    ) -> RoundFinding {
        let mut orders = Vec::with_capacity(results.len());
        let mut undecided = results
            .iter()
            .enumerate()
            .filter(|(_, result)| gave_up(result).is_some());
        if let Some((part, result)) = undecided.next() {
            let others = undecided.count();
            let mut exhausted = self.exhausted(part, result, 1 + others);
            exhausted.steps = spent[part].steps;
            return RoundFinding::Undecided(exhausted);
        }
        for result in results.iter().flatten() {
            if let SearchAnswer::Order(order) = &result.found.answer {
                orders.push(order.clone());
            }
        }
        RoundFinding::Orders(orders)
    }

    fn exhausted(
        &self,
        part: usize,
        result: &Option<PortfolioResult>,
        partitions: usize,
    ) -> Exhausted {
        let reason = gave_up(result).cloned().unwrap_or(Reason::Stopped);
        let found = result.as_ref().map(|result| &result.found);
        Exhausted {
            reason,
            key: (self.key)(part),
            partitions,
            furthest: found.and_then(|found| found.furthest).map(u64::from),
            steps: 0,
            difficulty: found.map(|found| Difficulty {
                states: found.states as u64,
                ..Difficulty::default()
            }),
        }
    }
}

fn gave_up(result: &Option<PortfolioResult>) -> Option<&Reason> {
    match &result.as_ref()?.found.answer {
        SearchAnswer::GaveUp(reason) => Some(reason),
        SearchAnswer::Order(_) | SearchAnswer::NoOrder => None,
    }
}

fn is_illegal(result: &Option<PortfolioResult>) -> bool {
    result
        .as_ref()
        .is_some_and(|result| result.found.answer == SearchAnswer::NoOrder)
}
