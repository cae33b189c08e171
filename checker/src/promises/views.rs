//! Decides sequential and causal consistency and the session guarantees.
//!
//! Each asks for one order of the updates, and for each operation a *view*: the updates whose
//! effects, in that order, give its answer. The search starts from the least views that the promise
//! allows, and repairs one wrong answer after another. It makes all forced repairs before its first
//! guess, since they find most violations. The model replays every view before the promise holds.

mod choices;
mod graph;
mod interleaving;
mod lagging;
mod operation_view;
mod prefixes;
mod replay;
pub(super) mod rules;
mod sweep;

use std::cell::OnceCell;
use std::rc::Rc;

use testimony_core::{Answer, Contents, Function, Promise};

use super::attempt::{Attempt, Failure};
use super::joint::Pair;
use super::needs::{OperationFacts, needs_by_operation};
use crate::consistency::need::Need;
use crate::objects::for_object;
use crate::spec::operations::{Recorded, answer};
use crate::spec::partition::narrow;
use crate::spec::verdict::Reason;
use choices::{Clause, ClauseStep, ViewChoices};
use graph::{ViewEdge, ViewGraph};
use operation_view::{OperationView, Repair};
use replay::ViewReplay;
use rules::{PromiseRules, heeds_real_time, spans_keys};

/// An answer with more possible sources than this hardly ever forces an edge, and is costly to try.
const FEW_SOURCES: usize = 8;

/// What is the same for all promises about one history, and so is worked out only once.
#[derive(Default)]
pub(super) struct Groundwork {
    /// The facts about each operation, and the memory that they are charged with.
    facts: OnceCell<(Rc<[OperationFacts]>, usize)>,
    /// The order from which the search starts.
    order: OnceCell<Vec<u32>>,
    has_lagging_order: OnceCell<bool>,
}

impl Groundwork {
    /// The facts about each operation, if a promise has needed them.
    pub(super) fn facts(&self) -> Option<Rc<[OperationFacts]>> {
        self.facts.get().map(|(facts, _)| Rc::clone(facts))
    }
}

/// Checks a weak consistency guarantee, such as causal consistency, by searching for a view for
/// each operation: the updates that it saw, which must produce its answer.
///
/// The search starts from `likely_order`. For a session guarantee, `all` must be on one key. For
/// sequential consistency, the ordering constraints in `pairs`, if given, replace session order.
pub(super) fn decide(
    attempt: &Attempt<'_>,
    promise: Promise,
    all: &[Recorded],
    groundwork: &Groundwork,
    likely_order: &dyn Fn() -> Vec<u32>,
    pairs: Option<&[Pair]>,
) -> Result<(), Failure> {
    let rules = derive_rules(attempt, promise, all, groundwork)?;
    let mut suspects = sweep::impossible_answer(&rules);
    if suspects.is_none() && pairs.is_none() {
        suspects = sweep::shrunk_view(&rules);
    }
    let contents = attempt.model.contents();
    let is_sequential = promise == Promise::Sequential && pairs.is_none();
    if suspects.is_none() && is_sequential {
        suspects = match contents {
            Contents::Number => sweep::outnumbered_sum(&rules),
            Contents::Sequence => sweep::moved_element(&rules),
            _ => None,
        };
    }
    if let Some(suspects) = suspects {
        return Err(Failure::Broken(suspects));
    }

    let replay = for_object!(attempt.model, B => replay::on_model::<B>(attempt.initial, all)?);
    let order = groundwork
        .order
        .get_or_init(|| rules.with_sources_first(&likely_order()));
    let has_sums = matches!(contents, Contents::Number | Contents::Sequence);
    // Real time would also order the updates of a register, which `order` may not do.
    let has_prefixes = has_sums || (contents == Contents::Value && !heeds_real_time(promise));
    if has_prefixes && pairs.is_none() && prefixes::explain_all(attempt, &rules, &*replay, order) {
        return Ok(());
    }

    let has_long_views = has_sums || contents == Contents::Set;
    if has_long_views
        && pairs.is_none()
        && lagging::is_found(attempt, all, &groundwork.has_lagging_order)
    {
        return Ok(());
    }

    let mut to_check = order.clone();
    to_check.retain(|&op| rules.is_judged(op));
    let mut search = ViewSearch {
        graph: rules.graph(attempt, order.clone(), pairs),
        replay,
        rules,
        choices: ViewChoices::default(),
        has_wrong_answers: true,
    };

    // Try interleaving the sessions first, because a read of a register whose values repeat has
    // too many possible writers to guess among.
    if is_sequential && contents == Contents::Value && search.finds_interleaving(&to_check)? {
        return Ok(());
    }

    search.repair_until_stable(&to_check)?;
    Ok(search.verify()?)
}

/// Works out what each operation must have seen to give its answer under `promise`.
fn derive_rules<'a>(
    attempt: &Attempt<'_>,
    promise: Promise,
    all: &'a [Recorded],
    groundwork: &Groundwork,
) -> Result<PromiseRules<'a>, Failure> {
    let mut facts = if let Some((facts, bytes)) = groundwork.facts.get() {
        attempt.store(*bytes);
        attempt.may_go_on()?;
        Rc::clone(facts)
    } else {
        let stored_before = attempt.stored();
        let facts = Rc::from(needs_by_operation(attempt, all, &|_| true)?);
        let bytes = attempt.stored() - stored_before;
        groundwork.facts.get_or_init(|| (Rc::clone(&facts), bytes));
        facts
    };

    // Under a session guarantee, an update that returns no result puts no condition on what it saw.
    for (number, op) in all.iter().enumerate() {
        let has_needs = !facts[number].needs.is_empty();
        if has_needs && !spans_keys(promise) && answer(op) == Some(&Answer::default()) {
            Rc::make_mut(&mut facts)[number].needs = Box::default();
        }
    }
    Ok(PromiseRules {
        promise,
        all,
        facts,
    })
}

struct ViewSearch<'a> {
    rules: PromiseRules<'a>,
    graph: ViewGraph<'a>,
    choices: ViewChoices,
    replay: Box<dyn ViewReplay + 'a>,
    /// Whether the last sweep met a wrong answer. If not, there is nothing left to guess.
    has_wrong_answers: bool,
}

/// The edges that may make a wrong answer right.
struct ViewRepairs {
    /// For each mismatch a choice of edges, one of which must be added.
    clauses: Vec<Clause>,
    /// For a wrong sum, the edges that are likely to make it right at once.
    likely_edges: Vec<ViewEdge>,
}

impl ViewSearch<'_> {
    /// Whether values repeat, and the search for an [`interleaving`] finds an order. That search
    /// refutes nothing, so the cheap forced repairs come first.
    fn finds_interleaving(&mut self, judged: &[u32]) -> Result<bool, Failure> {
        let most = judged.iter().map(|&op| self.sources(op)).max().unwrap_or(0);
        if most <= 1 {
            return Ok(false);
        }

        let mut cheap = judged.to_vec();
        if most > FEW_SOURCES {
            cheap.retain(|&op| self.sources(op) <= 1);
        }
        while self.repair_all(&cheap, false)? {}
        self.has_wrong_answers |= cheap.len() < judged.len();

        Ok(self.has_wrong_answers && interleaving::is_found(self.graph.attempt, self.rules.all)?)
    }

    /// From how many updates, or the start, an operation may have its value.
    fn sources(&self, op: u32) -> usize {
        let needs = self.rules.facts[op as usize].needs.iter();
        needs
            .filter_map(|need| need.as_ending())
            .map(|ending| ending.bases.len() + usize::from(ending.from_start))
            .sum()
    }

    /// Adds ordering edges until each operation in `judged` sees the updates that its answer needs,
    /// or needs a guess that is not allowed. Returns whether the graph changed.
    fn repair_all(&mut self, judged: &[u32], may_guess: bool) -> Result<bool, Failure> {
        let mut open: Vec<u32> = judged.iter().rev().copied().collect();
        let mut has_changed = false;
        self.has_wrong_answers = false;
        while let Some(op) = open.pop() {
            self.graph.attempt.may_go_on()?;
            match self.repair(op, may_guess)? {
                ClauseStep::Nothing => continue,
                ClauseStep::Added => open.push(op),
                // A guessed edge for `owner` was retracted. Check `owner` both before and after
                // `op`: it stops seeing an update at once, but loses its place in the order only
                // when `op` has moved.
                ClauseStep::Retracted(owner) => open.extend([owner, op, owner]),
            }
            has_changed = true;
        }
        Ok(has_changed)
    }

    /// Adds ordering edges so that `op` sees the updates that its answer needs, or retracts a
    /// guessed edge that prevents it. Unless `may_guess`, it adds only forced edges.
    fn repair(&mut self, op: u32, may_guess: bool) -> Result<ClauseStep, Failure> {
        let ViewRepairs {
            clauses,
            likely_edges,
        } = self.find_repairs(op);
        self.has_wrong_answers |= !clauses.is_empty() || !likely_edges.is_empty();
        let ventured = likely_edges
            .into_iter()
            .take_while(|&edge| may_guess && self.choices.try_guess(&mut self.graph, edge, op));
        if ventured.count() > 0 {
            return Ok(ClauseStep::Added);
        }
        let mut step = ClauseStep::Nothing;
        for clause in clauses {
            match self
                .choices
                .satisfy_clause(&mut self.graph, clause, may_guess)?
            {
                ClauseStep::Nothing => {}
                ClauseStep::Added => step = ClauseStep::Added,
                // Stop here, because the remaining clauses may depend on the retracted guess.
                retracted @ ClauseStep::Retracted(_) => return Ok(retracted),
            }
        }
        Ok(step)
    }

    /// Repairs the views of `operations` until all answers are right or nothing changes any more.
    fn repair_until_stable(&mut self, operations: &[u32]) -> Result<(), Failure> {
        // The forced repairs find most violations, so they all come before the first guess.
        for may_guess in [false, true] {
            while self.has_wrong_answers {
                let has_changed = self.repair_all(operations, may_guess)?;
                if !has_changed {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Lists the ways to change which updates `op` sees, so that they produce its recorded answer.
    /// The result is empty if they already do.
    fn find_repairs(&mut self, mut op: u32) -> ViewRepairs {
        let mut fallback = Clause::default();
        loop {
            let view = OperationView::of(&self.rules, &mut self.graph, op);
            let comparison = compare_with_answer(&self.rules, &*self.replay, &view, op);

            // If the answer relies on a compare-and-set of unknown outcome, that must have matched,
            // so examine it next. Should it be beyond repair, `op` can still stop seeing it.
            if comparison.repairs_by_mismatch.is_empty()
                && let Some(write) = comparison.source_write
                && is_unanswered_cas(&self.rules.all[write as usize])
            {
                fallback = view.clause(vec![Repair::Hide(write)], &fallback);
                op = write;
            } else {
                return comparison.into_repairs(&view, &fallback);
            }
        }
    }

    /// Replays every view on the model, to confirm the result of the search.
    fn verify(&mut self) -> Result<(), Reason> {
        if !self.graph.is_sorted() {
            return Err(Reason::EvidenceFailed(
                "the order violates the promise".to_owned(),
            ));
        }
        for op in 0..narrow(self.rules.all.len()) {
            self.graph.attempt.may_go_on()?;
            let recorded = &self.rules.all[op as usize];
            let gives = |view: OperationView<'_>| {
                self.replay
                    .gives_answer(&view.seen_updates(), view.is_whole(), op)
            };
            if answer(recorded).is_some_and(|answer| *answer != Answer::default())
                && !gives(OperationView::of(&self.rules, &mut self.graph, op))
                && !gives(OperationView::starting_at(
                    &self.rules,
                    &mut self.graph,
                    op,
                    0,
                ))
            {
                let index = recorded.call.index;
                return Err(Reason::EvidenceFailed(format!(
                    "the view of operation {index} does not give its answer"
                )));
            }
        }
        Ok(())
    }
}

/// The result of comparing the updates that an operation sees with its answer.
#[derive(Default)]
struct ViewComparison {
    /// For each mismatch, the alternative ways to repair it.
    repairs_by_mismatch: Vec<Vec<Repair>>,
    /// For a wrong sum, the edges that are likely to make it right at once.
    likely_edges: Vec<ViewEdge>,
    /// The write that the answer is based on.
    source_write: Option<u32>,
}

impl ViewComparison {
    /// Turns each mismatch into a choice of edges, which ends with those of `fallback`.
    fn into_repairs(self, view: &OperationView<'_>, fallback: &Clause) -> ViewRepairs {
        let clauses = self
            .repairs_by_mismatch
            .into_iter()
            .map(|repairs| view.clause(repairs, fallback))
            .collect();
        ViewRepairs {
            clauses,
            likely_edges: self.likely_edges,
        }
    }
}

/// Checks whether the updates that `op` sees (its `view`) produce its recorded answer. For each
/// mismatch it lists the possible repairs: ways to make `op` see other updates, or another order.
///
/// It also finds the write that the answer came from. If that is a compare-and-set of unknown
/// outcome, the caller must check next that it can have matched.
fn compare_with_answer(
    rules: &PromiseRules<'_>,
    replay: &dyn ViewReplay,
    view: &OperationView<'_>,
    op: u32,
) -> ViewComparison {
    let mut result = ViewComparison::default();

    // A value that can only grow must not be smaller than an earlier operation found it.
    if let Some(repairs) = view.repairs_for_shrunk_value() {
        result.repairs_by_mismatch.push(repairs);
        return result;
    }

    // A need is a condition that the answer puts on the updates in the view.
    for need in &rules.facts[op as usize].needs {
        match need.as_ref() {
            // The answer tells which updates came last, as a read of a register does.
            Need::Ending(ending) => {
                let mismatches = view.repairs_for_ending(ending);
                result.repairs_by_mismatch.extend(mismatches);
                result.source_write = view.last_seen_source_write(ending);
            }
            // The answer tells what the updates add up to, as a read of a counter does.
            Need::Sum(sum) => {
                if let Some(repairs) = view.repairs_for_sum(sum) {
                    // Suggest the ordering constraints that most likely correct the sum.
                    result.likely_edges = view.likely_edges_for_sum(sum);
                    result.repairs_by_mismatch.push(repairs);
                }
            }
            // There is no shortcut, so run the updates and compare the outcome.
            Need::Replay => {
                let updates = view.seen_updates();
                let from_initial_state = true;
                if !replay.gives_answer(&updates, from_initial_state, op) {
                    result.repairs_by_mismatch.push(view.all_repairs());
                }
                result.source_write = last_write(rules.all, &updates);
            }
        }
    }
    result
}

/// The last of `updates` that does not merely append or add to the value.
fn last_write(all: &[Recorded], updates: &[u32]) -> Option<u32> {
    updates.iter().copied().rfind(|&update| {
        let function = &all[update as usize].input.f;
        !matches!(function, Function::Append | Function::Add)
    })
}

/// Whether `op` is a compare-and-set of unknown outcome.
fn is_unanswered_cas(op: &Recorded) -> bool {
    op.input.f == Function::Cas && answer(op).is_none()
}
