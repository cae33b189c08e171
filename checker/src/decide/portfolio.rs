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
use super::hints::Hints;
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
pub(crate) struct PortfolioResult {
    pub(crate) found: Found,
    pub(crate) algorithm: Algorithm,
}

impl PortfolioResult {
    /// The result of a check that was told to stop before simplification.
    fn cancelled(stalled_at: Option<u32>) -> Self {
        PortfolioResult {
            found: Found::gave_up(stalled_at, Reason::Stopped),
            algorithm: Algorithm::WindowedSearch,
        }
    }

    /// The result when simplification shows that no order can explain `op`.
    fn illegal_at(op: u32) -> Self {
        PortfolioResult {
            found: Found {
                furthest: Some(op),
                ..Found::impossible()
            },
            algorithm: Algorithm::WindowedSearch,
        }
    }
}

/// A search that runs before simplification. It gives `None` if it does not cover the partition.
type FirstSearch<P> = fn(&P, Limits<'_>) -> Option<PortfolioResult>;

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

    /// Tries to decide whether the partition is linearizable, with the cheapest algorithms first.
    ///
    /// `limits` applies to each search, and `total_steps` bounds the steps of all together.
    /// Operations in the answer are numbered as in the history.
    pub(crate) fn decide(
        &self,
        round: u32,
        total_steps: u64,
        limits: Limits<'_>,
    ) -> PortfolioResult {
        if let Some(result) = self.decide_without_search() {
            return result;
        }

        // Most histories are easy, so search them as they are before paying for simplification.
        let mut stalled = self.searches_stalled_before(round, total_steps);
        if let Some(result) = self.decide_unsimplified(round, &mut stalled, total_steps, limits) {
            return result;
        }

        let steps_left = total_steps - stalled.work.steps;
        let mut result = self.decide_simplified(round, stalled.furthest, steps_left, limits);
        result.found.work += stalled.work;
        self.fall_back_to_plain_search(result, total_steps, limits)
    }

    /// What a round inherits. A history in columns has had its rows searched already, and if that
    /// search stalled, its steps count towards the first round.
    fn searches_stalled_before(&self, round: u32, total_steps: u64) -> StalledSearches {
        match self.stall {
            Some(stall) if round == 0 => StalledSearches {
                work: Work::steps(stall.steps.min(total_steps)),
                furthest: Some(self.ops[stall.op as usize].source),
            },
            _ => StalledSearches::default(),
        }
    }

    /// Runs the searches that need no simplification, and adds their work to `stalled`. Returns
    /// `None` if the round should go on with other searches.
    fn decide_unsimplified(
        &self,
        round: u32,
        stalled: &mut StalledSearches,
        total_steps: u64,
        limits: Limits<'_>,
    ) -> Option<PortfolioResult> {
        // The search with lazy writes runs only once: on the rows, or else in the first round.
        let searches: &[FirstSearch<Self>] = if round == 0 && self.stall.is_none() {
            &[Self::search_unsimplified, Self::search_by_object]
        } else {
            &[Self::search_by_object]
        };

        for search in searches {
            let steps = limits.steps.min(total_steps - stalled.work.steps);
            let Some(mut result) = search(self, Limits { steps, ..limits }) else {
                continue;
            };
            stalled.work += result.found.work;
            if !is_stalled(&result.found) || stalled.work.steps >= total_steps {
                result.found.work = stalled.work;
                return Some(result);
            }
            stalled.furthest = result.found.furthest.max(stalled.furthest);
        }
        None
    }

    /// Runs the object's special algorithm. `None` if it has none that covers the partition.
    fn decide_without_search(&self) -> Option<PortfolioResult> {
        let decided = equal_timestamps::decide(self.hints, self.model, self.ops)?;
        let found = Found {
            answer: decided
                .order
                .map_or(SearchAnswer::NoOrder, SearchAnswer::Order),
            work: Work::steps(decided.steps),
            furthest: None,
            states: 0,
        };
        Some(PortfolioResult {
            found,
            algorithm: decided.algorithm,
        })
    }

    /// Gives the plain search its turn if all others have stalled. It takes the operations as they
    /// are, so that no simplification can lead it astray.
    fn fall_back_to_plain_search(
        &self,
        mut others: PortfolioResult,
        total_steps: u64,
        limits: Limits<'_>,
    ) -> PortfolioResult {
        let steps = limits
            .steps
            .min(total_steps.saturating_sub(others.found.work.steps));
        if !is_stalled(&others.found) || steps == 0 {
            return others;
        }
        let ops = without_unanswered_reads(self.model, self.ops.to_vec());
        let problem = Problem::new(self.model, Vec::new(), &ops);
        let mut found = search_in_call_order(problem, Limits { steps, ..limits });
        found.work += others.found.work;
        if found.is_decided() {
            return self.with_original_indices(&ops, found, Algorithm::PlainSearch);
        }
        others.found.work = found.work;
        // Another round is worth its steps as long as one search has memory left.
        if found.answer != SearchAnswer::GaveUp(Reason::Bytes) {
            others.found.answer = found.answer;
        }
        others
    }

    /// Runs the search with lazy writes on the partition as it is.
    fn search_unsimplified(&self, limits: Limits<'_>) -> Option<PortfolioResult> {
        let (found, algorithm) =
            with_lazy_writes(Problem::new(self.model, Vec::new(), self.ops), limits)?;
        Some(self.with_original_indices(self.ops, found, algorithm))
    }

    /// The search that suits the object, if there is one.
    fn search_by_object(&self, limits: Limits<'_>) -> Option<PortfolioResult> {
        // An object's own search may visit every operation before it first checks its limits.
        if limits.steps < self.ops.len() as u64 {
            return None;
        }
        let (found, algorithm) =
            equal_timestamps::search(self.hints, self.model, self.ops, limits)?;
        Some(self.with_original_indices(self.ops, found, algorithm))
    }

    /// Simplifies the operations to shrink the search space, and then looks for a valid order of
    /// them. `stalled_at` is the operation at which an earlier search got stuck, if any.
    ///
    /// Several searches are tried: `limits` applies to each, and `total_steps` to all together.
    /// `round` counts the earlier tries, since later ones add a more expensive search.
    fn decide_simplified(
        &self,
        round: u32,
        stalled_at: Option<u32>,
        total_steps: u64,
        limits: Limits<'_>,
    ) -> PortfolioResult {
        if limits.budget.stopped() {
            return PortfolioResult::cancelled(stalled_at);
        }

        // Simplification may notice an operation that no order can explain, which saves the search.
        let model_specific_rules = self.hints;
        let simplified = model_specific_rules.simplify(self.model, self.ops, limits.budget);
        if let Some(op) = simplified.impossible {
            return PortfolioResult::illegal_at(op);
        }

        // A read without an answer fits into any order, so the searches can ignore it.
        let remaining_ops = without_unanswered_reads(self.model, simplified.ops);
        let searches = Searches {
            model: simplified.model.as_ref().unwrap_or(self.model),
            hints: model_specific_rules,
            ops: &remaining_ops,
            total_steps,
            limits,
        };

        // Removing operations has shifted their indices, so translate on the way in and out.
        let stalled_index = stalled_at.and_then(|op| index_among(&remaining_ops, op));
        let (found, algorithm) = searches.run(round, stalled_index);
        self.with_original_indices(&remaining_ops, found, algorithm)
    }

    /// Renumbers the operations of a result as in the history.
    fn with_original_indices(
        &self,
        ops: &[Op<M::Input, M::Output>],
        mut found: Found,
        algorithm: Algorithm,
    ) -> PortfolioResult {
        let source = |op: u32| ops[op as usize].source;
        if let SearchAnswer::Order(order) = &mut found.answer {
            order.iter_mut().for_each(|op| *op = source(*op));
        }
        found.furthest = found.furthest.map(source);
        PortfolioResult { found, algorithm }
    }
}

/// The searches of a round that have run out of steps or memory so far.
#[derive(Default)]
struct StalledSearches {
    work: Work,
    /// The latest operation at which any of them got stuck, by its number in the history.
    furthest: Option<u32>,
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
    /// Looks for a valid order of the operations, or for a proof that there is none. `stalled_at`
    /// is the operation at which an earlier search got stuck, if any.
    fn run(&self, round: u32, stalled_at: Option<u32>) -> (Found, Algorithm) {
        let mut work = Work::default();

        // Look for a contradiction just before that operation first, because that takes few steps.
        if let Some(op) = self.refute_window(stalled_at, FIRST_REFUTATION, &mut work) {
            let found = Found::gave_up(stalled_at, Reason::Steps);
            return (refuted_at(op, work, found), Algorithm::WindowedRefutation);
        }

        let found = self.search_depth_first(&mut work);
        if !is_stalled(&found) {
            return (Found { work, ..found }, Algorithm::WindowedSearch);
        }

        // The search may have stalled because no order gets any further, so try to prove that.
        if let Some(op) = self.refute_window(found.furthest, REFUTATION, &mut work) {
            return (refuted_at(op, work, found), Algorithm::WindowedRefutation);
        }
        if let Some(op) = self.refute_by_counting(found.furthest, &mut work) {
            return (refuted_at(op, work, found), Algorithm::ThriftySearch);
        }

        if self.should_search_breadth_first(round, &found, work) {
            let combined = self.search_breadth_first(&mut work).after(&found);
            return (Found { work, ..combined }, Algorithm::BreadthFirstSearch);
        }
        (Found { work, ..found }, Algorithm::WindowedSearch)
    }

    /// Runs the depth-first search, and adds its cost to `work`.
    fn search_depth_first(&self, work: &mut Work) -> Found {
        let limits = self.remaining_limits(FULL_SHARE, work.steps);
        let found = search(self.model, self.ops, Prunings::ALL, limits);
        *work += found.work;
        found
    }

    /// Whether the breadth-first search gets a turn after the depth-first search has stalled.
    fn should_search_breadth_first(&self, round: u32, depth_first: &Found, spent: Work) -> bool {
        // The search in breadth keeps little, so it runs before its round if memory ran out.
        let is_out_of_memory = depth_first.answer == SearchAnswer::GaveUp(Reason::Bytes);
        is_out_of_memory || (round >= FIRST_BREADTH_ROUND && spent.steps < self.total_steps)
    }

    /// Runs the breadth-first search, and adds its cost to `work`.
    fn search_breadth_first(&self, work: &mut Work) -> Found {
        let limits = self.remaining_limits(FULL_SHARE, work.steps);
        let found = search_breadth(self.model, self.ops, Prunings::ALL, limits);
        *work += found.work;
        found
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

/// The index in `ops` of the operation that has the number `source` in the history.
fn index_among<I, O>(ops: &[Op<I, O>], source: u32) -> Option<u32> {
    ops.iter().position(|op| op.source == source).map(narrow)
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
fn without_unanswered_reads<M: Model>(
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
