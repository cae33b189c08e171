//! Decides sequential and causal consistency and the session guarantees.
//!
//! Each asks for one order of the updates, and for each operation a *view*: the updates whose
//! effects, in that order, give its answer. The search starts from the least views that the promise
//! allows, and repairs one wrong answer after another. It makes all forced repairs before its first
//! guess, since they find most violations. The model replays every view before the promise holds.

mod choices;
mod graph;
mod interleaving;
pub(super) mod rules;
mod sight;

use std::borrow::Cow;

use testimony_core::{Answer, Contents, Function, Outcome, Promise, Value};

use super::attempt::{Attempt, Failure, blind};
use super::joint::Pair;
use super::needs::facts;
use crate::consistency::need::Need;
use crate::objects::for_object;
use crate::spec::decode::{Decode, decode_one};
use crate::spec::operations::{Recorded, answer};
use crate::spec::partition::narrow;
use crate::spec::verdict::Reason;
use choices::{Clause, ClauseStep, ViewChoices};
use graph::{ViewEdge, ViewGraph};
use rules::{PromiseRules, spans_keys};
use sight::{Repair, Sight};

/// An answer with more possible sources than this hardly ever forces an edge, and is costly to try.
const FEW_SOURCES: usize = 8;

/// Given `(updates, is_whole, op)`, tells whether the effects of `updates`, in order, give the
/// answer of `op`. Unless `is_whole`, they are only the end of its view, and must give the answer
/// whatever came before them.
type ViewReplay<'a> = Box<dyn Fn(&[u32], bool, u32) -> bool + 'a>;

/// Decides a promise by finding a view for each operation: the updates that it sees, which must
/// give its answer. The search starts from a likely `order` of all operations, and repairs one
/// wrong answer after another.
///
/// A session guarantee takes the operations of one key. Sequential consistency keeps the order of
/// `pairs` instead of the sessions, if they are given.
pub(super) fn decide(
    attempt: &Attempt<'_>,
    promise: Promise,
    all: &[Recorded],
    order: &[u32],
    pairs: Option<&[Pair]>,
) -> Result<(), Failure> {
    let mut facts = facts(attempt, all, &|_| true)?;
    // Under a session guarantee, an update that returns no result puts no condition on what it saw.
    for (op, facts) in all.iter().zip(&mut facts) {
        if !spans_keys(promise) && answer(op) == Some(&Answer::default()) {
            facts.needs = Box::default();
        }
    }
    let rules = PromiseRules {
        promise,
        all,
        facts,
    };
    let order = rules.with_sources_first(order);
    let has_answer_to_check = |&op: &u32| {
        answer(&all[op as usize]).is_some() && !rules.facts[op as usize].needs.is_empty()
    };
    let to_check: Vec<u32> = order.iter().copied().filter(has_answer_to_check).collect();
    let mut search = ViewSearch {
        graph: rules.graph(attempt, order, pairs),
        replay: for_object!(attempt.model, B => replay::<B>(attempt.initial, all)?),
        rules,
        choices: ViewChoices::default(),
        has_wrong_answers: true,
    };

    // If a register's values repeat, a read has too many possible writers to guess among. A search
    // that interleaves the sessions may find an order sooner.
    let has_sessions = promise == Promise::Sequential && pairs.is_none();
    if has_sessions
        && attempt.model.contents() == Contents::Value
        && search.finds_interleaving(&to_check)?
    {
        return Ok(());
    }

    // The forced repairs find most violations, so they all come before the first guess.
    for may_guess in [false, true] {
        while search.has_wrong_answers {
            let has_changed = search.repair_all(&to_check, may_guess)?;
            if !has_changed {
                break;
            }
        }
    }
    Ok(search.verify()?)
}

/// Makes the function that tests a view on the model `B`: whether the updates in `view`, applied in
/// order, give the answer of `op`. Unless `is_whole_view`, they are only the end of the view, and
/// must give the answer whatever came before them.
fn replay<'a, B: Decode>(
    initial: Option<&Value>,
    all: &'a [Recorded],
) -> Result<ViewReplay<'a>, String> {
    let object = B::starting_as(initial)?;
    // The effect of an operation is its call, without regard to its answer.
    let decode_effect = |op: &Recorded| B::decode_call(op.process, &blind(op).input);

    // Only effects that accumulate are cached. A replay may need many of them, but only one write
    // and one answer.
    let mut cached_effects = Vec::with_capacity(all.len());
    for op in all {
        decode_visible::<B>(op)?;
        let effect = decode_effect(op)?;
        let accumulates = !object.overwrites(&effect, None) && !object.is_pure(&effect, None);
        cached_effects.push(accumulates.then(|| Box::new(effect)));
    }

    Ok(Box::new(move |view, is_whole_view, op| {
        let effect = |update: u32| match &cached_effects[update as usize] {
            Some(effect) => Some(Cow::Borrowed(&**effect)),
            None => decode_effect(&all[update as usize]).ok().map(Cow::Owned),
        };

        // The replay starts at the last overwrite. Without one, it needs the whole view.
        let last_overwrite = view.iter().rposition(|&update| {
            effect(update).is_some_and(|effect| object.overwrites(&effect, None))
        });
        let Ok((input, output)) = &decode_visible::<B>(&all[op as usize]) else {
            return false;
        };
        if !is_whole_view && last_overwrite.is_none() && !object.overwrites(input, output.as_ref())
        {
            return false;
        }

        let mut state = object.init();
        for &update in &view[last_overwrite.unwrap_or(0)..] {
            let Some(effect) = effect(update) else {
                return false;
            };
            if !object.advance(&mut state, &effect, None) {
                return false;
            }
        }
        object.advance(&mut state, input, output.as_ref())
    }))
}

/// A compare-and-set of unknown outcome has matched if it is visible.
fn decode_visible<B: Decode>(op: &Recorded) -> Result<(B::Input, Option<B::Output>), String> {
    if op.input.f != Function::Cas || answer(op).is_some() {
        return decode_one::<B>(op);
    }
    let mut matched = op.clone();
    matched.outcome = Outcome::Completed(Answer {
        swapped: Some(true),
        ..Answer::default()
    });
    decode_one::<B>(&matched)
}

struct ViewSearch<'a> {
    rules: PromiseRules<'a>,
    graph: ViewGraph<'a>,
    choices: ViewChoices,
    replay: ViewReplay<'a>,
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

    /// Checks whether the updates that `op` sees now give its answer, and returns the ways to
    /// repair each mismatch. The result has no clause if the answer is right.
    ///
    /// If the answer rests on a compare-and-set of unknown outcome, that must have matched too, so
    /// it is examined next.
    fn find_repairs(&mut self, mut op: u32) -> ViewRepairs {
        let mut hide_the_cas = Clause::default();
        loop {
            let sight = Sight::of(&self.rules, &mut self.graph, op);
            // On a key that only grows, the operation may not see one that found a larger value.
            if let Some(repairs) = sight.repairs_for_shrunk_value() {
                return ViewRepairs {
                    clauses: vec![sight.clause(repairs, &hide_the_cas)],
                    likely_edges: Vec::new(),
                };
            }

            // Gather the repairs for each need that is not met, and the write that the answer rests
            // on.
            let mut mismatches = Vec::new();
            let mut likely_edges = Vec::new();
            let mut source_write = None;
            let function = |op: u32| &self.rules.all[op as usize].input.f;
            for need in &self.rules.facts[op as usize].needs {
                match &**need {
                    Need::Ending(ending) => {
                        mismatches.extend(sight.repairs_for_ending(ending));
                        source_write = sight.last_seen_base(ending);
                    }
                    Need::Sum(sum) => {
                        if let Some(repairs) = sight.repairs_for_sum(sum) {
                            likely_edges = sight.likely_edges_for_sum(sum);
                            mismatches.push(repairs);
                        }
                    }
                    Need::Replay => {
                        let view = sight.seen_updates();
                        let is_right = (self.replay)(&view, true, op);
                        if !is_right {
                            mismatches.push(sight.all_repairs());
                        }
                        source_write = view.into_iter().rfind(|&update| {
                            !matches!(function(update), Function::Append | Function::Add)
                        });
                    }
                }
            }

            // Go on with an unknown compare-and-set behind a right answer. Hiding it from this
            // operation is one more way to repair its flaws.
            if mismatches.is_empty()
                && let Some(cas) = source_write
                && *function(cas) == Function::Cas
                && answer(&self.rules.all[cas as usize]).is_none()
            {
                hide_the_cas = sight.clause(vec![Repair::Hide(cas)], &hide_the_cas);
                op = cas;
                continue;
            }

            let clauses = mismatches
                .into_iter()
                .map(|repairs| sight.clause(repairs, &hide_the_cas))
                .collect();
            return ViewRepairs {
                clauses,
                likely_edges,
            };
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
            let gives =
                |sight: Sight<'_>| (self.replay)(&sight.seen_updates(), sight.is_whole(), op);
            if answer(recorded).is_some_and(|answer| *answer != Answer::default())
                && !gives(Sight::of(&self.rules, &mut self.graph, op))
                && !gives(Sight::starting_at(&self.rules, &mut self.graph, op, 0))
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
