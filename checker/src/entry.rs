//! The entry points: a history and a model in, a judgement out.

pub mod beginning;
pub(crate) mod columns;
mod isolation;
pub mod oracle;
pub mod own;
pub(crate) mod recorded;
mod stream;
pub mod trace;
pub(crate) mod typed;

use testimony_core::{Answer, Call, History, Model as Kind, Outcome, RecordedHistory, Value};

use crate::decide::solution::Solved;
use crate::objects::for_object;
use crate::objects::object::Object;
use crate::shrink::judge::Judge;
use crate::shrink::{self, Preface};
use crate::spec::budget::Budget;
use crate::spec::decode::{decode, verify_recorded_witness};
use crate::spec::model::Model;
use crate::spec::verdict::{
    Algorithm, Exhausted, Judgement, PartitionWitness, Reason, Verdict, Witness,
};
use crate::spec::witness::WitnessError;
use recorded::RecordedJudge;
use trace::Tracer;
use typed::TypedJudge;

/// Judges a history against a model. The verdict comes with its evidence, which has been verified;
/// if it does not hold the verdict is undecided. Time is exponential in the number of operations
/// open at once in the worst case, and close to linear in most.
pub fn check<M: Model>(
    model: &M,
    history: &History<M::Input, M::Output>,
    budget: &Budget,
) -> Judgement<M::Input, M::Output> {
    decide(model, history, budget).conclude()
}

/// Judges a recorded history against one of the bundled models. Each key is an object of its own,
/// and starts as `initial`.
pub fn check_recorded(
    model: Kind,
    initial: Option<&Value>,
    history: &RecordedHistory,
    budget: &Budget,
) -> Judgement {
    decide_recorded(model, initial, history, budget).conclude()
}

/// The first half of [`check`]: finds the verdict.
pub fn decide<'a, M: Model>(
    model: &'a M,
    history: &'a History<M::Input, M::Output>,
    budget: &Budget,
) -> Decision<'a, M::Input, M::Output> {
    let judge = Box::new(TypedJudge { model });
    Decision {
        tracer: Some(Tracer { judge }),
        ..decide_linearizability(Box::new(TypedJudge { model }), history, budget)
    }
}

/// The first half of [`check_recorded`]: finds the verdict.
pub fn decide_recorded<'a>(
    model: Kind,
    initial: Option<&Value>,
    history: &'a RecordedHistory,
    budget: &Budget,
) -> Decision<'a> {
    if model.spans_keys() {
        return isolation::decide(initial, history, budget);
    }
    if model.needs_program() {
        return own::without_program(history.operations().len());
    }
    for_object!(model, B => decide_by::<B>(model, initial, history, budget))
}

/// Replays a witness for a recorded history, in linear time. A history that the model cannot read
/// has no witness: the error is the text that says why.
pub fn verify_recorded(
    model: Kind,
    initial: Option<&Value>,
    history: &RecordedHistory,
    witness: &Witness,
) -> Result<Result<(), WitnessError>, String> {
    for_object!(model, B => replay::<B>(initial, history, witness))
}

/// A verdict whose evidence is not yet prepared: the witness still needs the file's indices, or the
/// counterexample needs shrinking. It lets callers time the two phases separately.
pub struct Decision<'a, I = Call, O = Answer> {
    judgement: Judgement<I, O>,
    is_illegal: bool,
    /// Computes the final verdict; `None` if `judgement` already has it.
    conclude: Option<Conclude<'a, I, O>>,
    tracer: Option<Tracer<'a, I, O>>,
}

type Conclude<'a, I, O> = Box<dyn FnOnce(&mut Preface) -> Verdict<I, O> + 'a>;

impl<'a, I, O> Decision<'a, I, O> {
    /// A decision whose verdict is already final.
    pub(crate) fn concluded(judgement: Judgement<I, O>) -> Self {
        Decision {
            judgement,
            is_illegal: false,
            conclude: None,
            tracer: None,
        }
    }

    /// A decision that the history is linearizable.
    pub(crate) fn linearizable(
        judgement: Judgement<I, O>,
        witness: impl FnOnce() -> Witness + 'a,
    ) -> Self {
        Decision {
            judgement,
            is_illegal: false,
            conclude: Some(Box::new(move |_| Verdict::Linearizable(witness()))),
            tracer: None,
        }
    }

    /// A decision that the history is illegal.
    pub(crate) fn illegal(
        judgement: Judgement<I, O>,
        conclude: impl FnOnce(&mut Preface) -> Verdict<I, O> + 'a,
    ) -> Self {
        Decision {
            judgement,
            is_illegal: true,
            conclude: Some(Box::new(conclude)),
            tracer: None,
        }
    }

    /// Whether the history was found to be illegal.
    pub fn is_illegal(&self) -> bool {
        self.is_illegal
    }

    /// Whether the check gave up.
    pub fn is_undecided(&self) -> bool {
        self.conclude.is_none() && matches!(self.judgement.verdict, Verdict::Undecided(_))
    }

    /// The steps spent so far, all on finding the verdict; see [`Judgement::steps`].
    pub fn steps(&self) -> u64 {
        self.judgement.steps
    }

    /// The algorithms that decided the partitions, as in [`Judgement::algorithms`].
    pub fn algorithms(&self) -> &[Algorithm] {
        &self.judgement.algorithms
    }

    /// The tracer of the typed model that [`decide`] was given, for a caller that does not know
    /// the model's type.
    pub fn tracer(&self) -> Option<&Tracer<'a, I, O>> {
        self.tracer.as_ref()
    }

    /// Names the operations of the witness, or shrinks and explains the counterexample. The cost is
    /// bounded in steps; a raised stop flag makes the counterexample larger, not the verdict
    /// another.
    pub fn conclude(self) -> Judgement<I, O> {
        self.conclude_with_preface().0
    }

    /// [`conclude`](Decision::conclude), and how the headline of a counterexample begins.
    pub fn conclude_with_preface(self) -> (Judgement<I, O>, Preface) {
        let mut judgement = self.judgement;
        let mut preface = Preface::default();
        if let Some(conclude) = self.conclude {
            judgement.verdict = conclude(&mut preface);
        }
        (judgement, preface)
    }
}

fn replay<B: Object>(
    initial: Option<&Value>,
    history: &RecordedHistory,
    witness: &Witness,
) -> Result<Result<(), WitnessError>, String> {
    decode::<B>(history)?;
    Ok(verify_recorded_witness(
        &B::starting_as(initial)?,
        history,
        witness,
    ))
}

fn decide_by<'a, B: Object>(
    kind: Kind,
    initial: Option<&Value>,
    history: &'a RecordedHistory,
    budget: &Budget,
) -> Decision<'a> {
    match RecordedJudge::<B>::new(kind, initial) {
        Ok(judge) => decide_linearizability(Box::new(judge), history, budget),
        Err(problem) => undecided(history.operations().len(), Reason::NotCovered(problem)),
    }
}

/// Checks whether a history is linearizable, by searching for a valid order of its operations.
/// Returns the verdict with statistics; a counterexample is only computed on demand.
fn decide_linearizability<'a, I: Clone + Eq, O: Clone + Eq>(
    checker: Box<dyn Judge<I, O> + 'a>,
    history: &'a History<I, O>,
    budget: &Budget,
) -> Decision<'a, I, O> {
    let operation_count = history.operations().len();
    let solution = match checker.solve(history, budget) {
        Ok(solution) => solution,
        Err(unsupported) => return undecided(operation_count, Reason::NotCovered(unsupported)),
    };

    // Every verdict comes with the cost of the search: the steps taken and the states stored.
    let with_statistics = |verdict| Judgement {
        verdict,
        operations: operation_count,
        partitions: solution.partitions,
        steps: solution.work.steps,
        stored: solution.work.stored,
        algorithms: solution.algorithms,
    };

    match solution.decision {
        // Every key has a valid order. Replay them, so that a bug in the search cannot give a pass.
        Solved::Orders(orders) => {
            let verdict = verified(&*checker, history, orders);
            Decision::concluded(with_statistics(verdict))
        }
        // The search gave up. Tell the user where in the input file it got stuck.
        Solved::Undecided(reason) => {
            let located_reason = with_file_indices(reason, &*checker, history);
            Decision::concluded(with_statistics(Verdict::Undecided(located_reason)))
        }
        // One key has no valid order. Shrinking it to a small counterexample is expensive, so put
        // that off until the caller asks for one.
        Solved::Illegal(key, stuck_at) => {
            let preliminary = with_statistics(counterexample_pending(&key, stuck_at));
            let budget = budget.clone();
            Decision::illegal(preliminary, move |preface| {
                // `history` has not been simplified, so there is no separate original to quote.
                let original = None;
                shrink::find_counterexample(
                    &*checker,
                    &|| history.clone(),
                    original,
                    &key,
                    stuck_at,
                    &budget,
                    preface,
                )
            })
        }
    }
}

/// Names the operations of an undecided result by their index in the file, and lists those that
/// were open or unknown where the search stalled.
pub(crate) fn with_file_indices<I, O>(
    mut why: Exhausted,
    judge: &dyn Judge<I, O>,
    history: &History<I, O>,
) -> Exhausted {
    let furthest = why.furthest.and_then(|op| usize::try_from(op).ok());
    why.furthest = furthest.map(index(history));
    let (Some(difficulty), Some(furthest)) = (&mut why.difficulty, furthest) else {
        why.difficulty = None;
        return why;
    };
    let until = history.operations()[furthest].returned;
    for operation in history.operations() {
        let called = Some(operation.called) <= until && judge.key(&operation.input) == why.key;
        match operation.outcome {
            Outcome::Unknown if called => difficulty.unknown.push(operation.call.index),
            Outcome::Completed(_) if called && operation.returned >= until => {
                difficulty.open.push(operation.call.index);
            }
            Outcome::Completed(_) | Outcome::Failed | Outcome::Unknown => {}
        }
    }
    why
}

fn index<I, O>(history: &History<I, O>) -> impl Fn(usize) -> u64 {
    |number| history.operations()[number].call.index
}

/// The verdict for these orders: linearizable if their replay succeeds, and else undecided.
fn verified<I, O>(
    judge: &dyn Judge<I, O>,
    history: &History<I, O>,
    orders: Vec<(Option<Value>, Vec<u32>)>,
) -> Verdict<I, O> {
    let index = index(history);
    let partitions = orders
        .into_iter()
        .map(|(key, order)| {
            let order = order.into_iter().map(|op| index(op as usize)).collect();
            PartitionWitness { key, order }
        })
        .collect();
    let witness = Witness { partitions };
    match judge.verify(history, &witness) {
        Ok(()) => Verdict::Linearizable(witness),
        Err(problem) => Verdict::Undecided(Exhausted::because(Reason::EvidenceFailed(problem))),
    }
}

fn undecided<'a, I, O>(operations: usize, reason: Reason) -> Decision<'a, I, O> {
    let judgement = Judgement {
        verdict: Verdict::Undecided(Exhausted::because(reason)),
        operations,
        partitions: 0,
        steps: 0,
        stored: 0,
        algorithms: Vec::new(),
    };
    Decision::concluded(judgement)
}

/// The placeholder in a decision until its counterexample is found. It is never shown.
fn counterexample_pending<I, O>(key: &Option<Value>, furthest: Option<u32>) -> Verdict<I, O> {
    let reason = Reason::EvidenceFailed("the counterexample was not looked for".to_owned());
    Verdict::Undecided(Exhausted {
        key: key.clone(),
        furthest: furthest.map(u64::from),
        ..Exhausted::because(reason)
    })
}
