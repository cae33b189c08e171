//! The ways of deciding one partition, the cheap ones first.
//!
//! A special algorithm, if the object has one that covers the partition. Or else, round by round
//! with more steps each time:
//!
//! 1. The search with [lazy writes](crate::search::lazy), unless it has run on the rows already.
//!    Most histories are explained by nearly the first order that is tried.
//! 2. The search that suits the object, if the object has one that covers the partition.
//! 3. The search after simplification.
//! 4. When that stalls, the [refutation](crate::decide::refutation) of a window that ends where it
//!    stalled.
//! 5. Where outcomes are unknown, the search that [counts them](crate::search::search_priced).
//! 6. From some round on, or when memory runs out, the search in breadth, which keeps little.
//! 7. The [plain search](crate::search::plain), with as many steps as each of the others.

use super::equal_timestamps;
use super::hints::{Hints, Simplified};
use super::refutation::Refuter;
use crate::search::automaton::{Labelled, Problem};
use crate::search::lazy::search_lazily;
use crate::search::plain::search_in_call_order;
use crate::search::{Found, Limits, Prunings, SearchAnswer, Work, search, search_breadth};
use crate::spec::model::Model;
use crate::spec::partition::{Op, Stall, narrow, retain};
use crate::spec::verdict::{Algorithm, Reason};

/// The first round has `FIRST_ROUND` steps plus `FIRST_ROUND_EACH` for each operation. That is
/// enough for most partitions.
const FIRST_ROUND: u64 = 1 << 12;
const FIRST_ROUND_EACH: u64 = 16;
/// The steps for each operation that the search with lazy writes gets.
const LAZY_EACH: u64 = 2;
/// The refutation of windows gets one in this many of a round's steps, and fewer before any long
/// search. A contradiction in a small window is found in few steps, if at all.
const REFUTATION: u64 = 4;
const FIRST_REFUTATION: u64 = 32;
/// The divisor for a search that gets all of a round's steps.
const FULL_SHARE: u64 = 1;
/// How many times more steps each round has than the one before, as a power of two.
const GROWTH: u32 = 2;
/// The first round with a search in breadth.
const FIRST_BREADTH_ROUND: u32 = 2;

/// The verdict on one partition, from the last round it was in.
pub(crate) struct Result {
    pub(crate) found: Found,
    pub(crate) algorithm: Algorithm,
}

/// A search that runs before simplification. It gives `None` if it does not cover the partition.
type FirstSearch<P> = fn(&P, Limits<'_>) -> Option<Result>;

/// One partition, and what is known of its object.
pub(crate) struct Portfolio<'a, M: Model> {
    pub(crate) model: &'a M,
    pub(crate) hints: &'a dyn Hints<M>,
    pub(crate) ops: &'a [Op<M::Input, M::Output>],
    pub(crate) stall: Option<Stall>,
}

impl<M: Model> Portfolio<'_, M> {
    /// How many steps each search has in a round.
    pub(crate) fn steps(&self, round: u32) -> u64 {
        let first = FIRST_ROUND + FIRST_ROUND_EACH * self.ops.len() as u64;
        let times = 1_u64.checked_shl(round * GROWTH).unwrap_or(u64::MAX);
        first.saturating_mul(times)
    }

    /// Runs one round on the partition. `limits` applies to each search, and `total_steps` bounds
    /// the steps of all together. Operations in the answer are numbered as in the history.
    ///
    /// The cheap methods come first: the object's special algorithm, searches of the operations as
    /// they are, searches after simplification, and the plain search. A search that stalls, by
    /// running out of steps or memory, tells the later ones at which operation it did.
    pub(crate) fn decide(&self, round: u32, total_steps: u64, limits: Limits<'_>) -> Result {
        if let Some(result) = self.decide_without_search() {
            return result;
        }

        // A history in columns has had its rows searched already. If that search stalled, its steps
        // count towards the first round.
        let stall = if round == 0 { self.stall } else { None };
        let mut work = Work::steps(stall.map_or(0, |stall| stall.steps.min(total_steps)));
        let mut stalled_at = stall.map(|stall| self.ops[stall.op as usize].source);

        // The search with lazy writes runs only once: on the rows, or else in the first round.
        let searches: &[FirstSearch<Self>] = if round == 0 && stall.is_none() {
            &[Self::search_unsimplified, Self::search_by_object]
        } else {
            &[Self::search_by_object]
        };
        for search in searches {
            let steps = limits.steps.min(total_steps - work.steps);
            let Some(mut result) = search(self, Limits { steps, ..limits }) else {
                continue;
            };
            work += result.found.work;
            if !is_stalled(&result.found) || work.steps >= total_steps {
                result.found.work = work;
                return result;
            }
            stalled_at = result.found.furthest.max(stalled_at);
        }

        let mut result =
            self.decide_simplified(round, stalled_at, total_steps - work.steps, limits);
        result.found.work += work;
        self.fall_back_to_plain_search(result, total_steps, limits)
    }

    /// Runs the object's special algorithm. `None` if it has none that covers the partition.
    fn decide_without_search(&self) -> Option<Result> {
        let decided = equal_timestamps::decide(self.hints, self.model, self.ops)?;
        let found = Found {
            answer: decided
                .order
                .map_or(SearchAnswer::NoOrder, SearchAnswer::Order),
            work: Work::steps(decided.steps),
            furthest: None,
            states: 0,
        };
        Some(Result {
            found,
            algorithm: decided.algorithm,
        })
    }

    /// Gives the plain search its turn if all others have stalled. It takes the operations as they
    /// are, so that no simplification can lead it astray.
    fn fall_back_to_plain_search(
        &self,
        mut others: Result,
        total_steps: u64,
        limits: Limits<'_>,
    ) -> Result {
        let steps = limits
            .steps
            .min(total_steps.saturating_sub(others.found.work.steps));
        if !is_stalled(&others.found) || steps == 0 {
            return others;
        }
        let ops = without_unseen_reads(self.model, self.ops.to_vec());
        let problem = Problem::new(self.model, Vec::new(), &ops);
        let mut found = search_in_call_order(problem, Limits { steps, ..limits });
        found.work += others.found.work;
        if found.is_decided() {
            return self.in_history_numbers(&ops, found, Algorithm::PlainSearch);
        }
        others.found.work = found.work;
        // Another round is worth its steps as long as one search has memory left.
        if found.answer != SearchAnswer::GaveUp(Reason::Bytes) {
            others.found.answer = found.answer;
        }
        others
    }

    /// Runs the search with lazy writes on the partition as it is.
    fn search_unsimplified(&self, limits: Limits<'_>) -> Option<Result> {
        let (found, algorithm) =
            with_lazy_writes(Problem::new(self.model, Vec::new(), self.ops), limits)?;
        Some(self.in_history_numbers(self.ops, found, algorithm))
    }

    /// The search that suits the object, if there is one.
    fn search_by_object(&self, limits: Limits<'_>) -> Option<Result> {
        // An object's own search may visit every operation before it first checks its limits.
        if limits.steps < self.ops.len() as u64 {
            return None;
        }
        let (found, algorithm) =
            equal_timestamps::search(self.hints, self.model, self.ops, limits)?;
        Some(self.in_history_numbers(self.ops, found, algorithm))
    }

    /// Simplifies the partition, and runs this round's searches on the result within `total_steps`
    /// steps. `stalled_at` is the operation at which an earlier search gave up.
    fn decide_simplified(
        &self,
        round: u32,
        stalled_at: Option<u32>,
        total_steps: u64,
        limits: Limits<'_>,
    ) -> Result {
        if limits.budget.stopped() {
            return Result {
                found: Found::gave_up(stalled_at, Reason::Stopped),
                algorithm: Algorithm::WindowedSearch,
            };
        }

        let Simplified {
            model,
            ops,
            impossible,
        } = self.hints.simplify(self.model, self.ops, limits.budget);
        if let Some(op) = impossible {
            return Result {
                found: Found {
                    furthest: Some(op),
                    ..Found::impossible()
                },
                algorithm: Algorithm::WindowedSearch,
            };
        }

        let ops = without_unseen_reads(self.model, ops);
        let model = model.as_ref().unwrap_or(self.model);
        let searches = Searches {
            model,
            hints: self.hints,
            ops: &ops,
            total_steps,
            limits,
        };

        // The searches number the operations that simplification has left.
        let stalled_at = stalled_at.and_then(|source| {
            let index = ops.iter().position(|op| op.source == source)?;
            Some(narrow(index))
        });
        let (found, algorithm) = searches.run(round, stalled_at);
        self.in_history_numbers(&ops, found, algorithm)
    }

    /// Renumbers the operations of a result as in the history.
    fn in_history_numbers(
        &self,
        ops: &[Op<M::Input, M::Output>],
        mut found: Found,
        algorithm: Algorithm,
    ) -> Result {
        let source = |op: u32| ops[op as usize].source;
        if let SearchAnswer::Order(order) = &mut found.answer {
            order.iter_mut().for_each(|op| *op = source(*op));
        }
        found.furthest = found.furthest.map(source);
        Result { found, algorithm }
    }
}

/// The searches of a simplified partition in one round.
struct Searches<'a, M: Model> {
    model: &'a M,
    hints: &'a dyn Hints<M>,
    ops: &'a [Op<M::Input, M::Output>],
    /// The step budget of all the round's searches together.
    total_steps: u64,
    /// The limits of each search.
    limits: Limits<'a>,
}

impl<M: Model> Searches<'_, M> {
    /// Tries in turn, until one decides: refuting a window where an earlier search stalled, the
    /// depth-first search, refuting a window where that stalled, counting unknown operations, and
    /// the breadth-first search.
    ///
    /// To refute a window is to prove that the operations leading up to a stall have no order. The
    /// count proves that the answers need more operations of unknown outcome than there are.
    fn run(&self, round: u32, stalled_at: Option<u32>) -> (Found, Algorithm) {
        let mut work = Work::default();

        // A contradiction in a small window is found in few steps, so it is sought first.
        if let Some(op) = self.refute_window(stalled_at, FIRST_REFUTATION, &mut work) {
            let found = Found::gave_up(stalled_at, Reason::Steps);
            return (refuted_at(op, work, found), Algorithm::WindowedRefutation);
        }

        let limits = self.remaining_limits(FULL_SHARE, work.steps);
        let found = search(self.model, self.ops, Prunings::ALL, limits);
        work += found.work;
        if !is_stalled(&found) {
            return (Found { work, ..found }, Algorithm::WindowedSearch);
        }

        // The search may have stalled because no order gets past its furthest operation.
        if let Some(op) = self.refute_window(found.furthest, REFUTATION, &mut work) {
            return (refuted_at(op, work, found), Algorithm::WindowedRefutation);
        }
        if let Some(op) = self.refute_by_counting(found.furthest, &mut work) {
            return (refuted_at(op, work, found), Algorithm::ThriftySearch);
        }

        // The search in breadth keeps little, so it runs before its round if memory ran out.
        let out_of_memory = found.answer == SearchAnswer::GaveUp(Reason::Bytes);
        if !out_of_memory && (round < FIRST_BREADTH_ROUND || work.steps >= self.total_steps) {
            return (Found { work, ..found }, Algorithm::WindowedSearch);
        }
        let limits = self.remaining_limits(FULL_SHARE, work.steps);
        let in_breadth = search_breadth(self.model, self.ops, Prunings::ALL, limits);
        work += in_breadth.work;
        let both = in_breadth.after(&found);
        (Found { work, ..both }, Algorithm::BreadthFirstSearch)
    }

    /// Tries to prove that a window of operations ending at `stalled_at` has no linearization, with
    /// 1/`part` of a round's steps. Returns the operation that no order gets past.
    fn refute_window(&self, stalled_at: Option<u32>, part: u64, work: &mut Work) -> Option<u32> {
        let refutation = self
            .refuter()
            .refute(stalled_at?, self.remaining_limits(part, work.steps));
        *work += refutation.work;
        refutation.refuted
    }

    /// Tries to show that more answers are wrong than the operations of unknown outcome can
    /// explain.
    fn refute_by_counting(&self, stalled_at: Option<u32>, work: &mut Work) -> Option<u32> {
        let limits = self.remaining_limits(FULL_SHARE, work.steps);
        let refutation = self.refuter().refute_by_counting(stalled_at?, limits);
        *work += refutation.work;
        refutation.refuted
    }

    fn refuter(&self) -> Refuter<'_, M> {
        Refuter {
            model: self.model,
            hints: self.hints,
            ops: self.ops,
        }
    }

    /// The limits of one search with its steps divided by `part`, and capped at what remains after
    /// `spent`.
    fn remaining_limits(&self, part: u64, spent: u64) -> Limits<'_> {
        let left = self.total_steps.saturating_sub(spent);
        Limits {
            steps: (self.limits.steps / part).min(left),
            ..self.limits
        }
    }
}

/// Turns the result of a stalled search into the verdict that no order gets past `op`.
fn refuted_at(op: u32, work: Work, mut stalled: Found) -> Found {
    stalled.answer = SearchAnswer::NoOrder;
    stalled.furthest = Some(op);
    stalled.work = work;
    stalled
}

/// Whether the search gave up because it ran out of steps or memory.
fn is_stalled(found: &Found) -> bool {
    matches!(
        found.answer,
        SearchAnswer::GaveUp(Reason::Steps | Reason::Bytes)
    )
}

/// Drops pure operations whose answer is unknown: whether they happened makes no difference.
fn without_unseen_reads<M: Model>(
    model: &M,
    mut ops: Vec<Op<M::Input, M::Output>>,
) -> Vec<Op<M::Input, M::Output>> {
    let drop = |op: &Op<_, _>| op.returned.is_none() && model.is_pure(&op.input, None);
    if ops.iter().any(drop) {
        let keep: Vec<bool> = ops.iter().map(|op| !drop(op)).collect();
        ops = retain(ops, &keep);
    }
    ops
}

/// The steps of the search with lazy writes.
pub(crate) fn first_steps(operations: usize) -> u64 {
    FIRST_ROUND + LAZY_EACH * operations as u64
}

fn with_lazy_writes(mut problem: Problem<'_>, limits: Limits<'_>) -> Option<(Found, Algorithm)> {
    let mut search = |ops: &[Labelled], limits: Limits<'_>| {
        Some((
            search_lazily(&mut problem.automaton, ops, limits)?,
            Algorithm::LazySearch,
        ))
    };
    let steps = limits.steps.min(first_steps(problem.ops.len()));
    equal_timestamps::search_by(&mut search, &problem.ops, Limits { steps, ..limits })
}
