//! The input and result types of every decider of a promise.

use std::cell::Cell;

use rustc_hash::FxHashMap;
use testimony_core::{Function, History, Model, Outcome, RecordedHistory, Value};

use crate::consistency::time::{Moment, slack_of};
use crate::entry::{Decision, decide_recorded};
use crate::objects::for_object;
use crate::search::Limits;
use crate::spec::budget::Budget;
use crate::spec::decode::{Decode, is_pure, key_of};
use crate::spec::operations::{Recorded, answer, ranked, unanswered};
use crate::spec::values::items;
use crate::spec::verdict::{Reason, Verdict, Witness};

/// Visits to an operation or an edge that count as one step of a budget.
const VISITS_PER_STEP: u64 = 64;

/// Why a promise was not shown to hold.
pub(super) enum Failure {
    Broken(Suspects),
    Undecided(Reason),
}

/// Where a promise is broken. Operations go by their number in the judged history.
#[derive(Default)]
pub(super) struct Suspects {
    /// Operations that probably break the promise without the rest of the history.
    pub(super) operations: Vec<u32>,
    /// An answer that does not reflect an operation that it must reflect.
    pub(super) missed: Option<MissedOperation>,
    /// The contradiction in a sentence, if the decider has one.
    pub(super) headline: Option<String>,
    /// Whether no choice of updates gives an answer, which breaks every promise about order.
    pub(super) is_impossible: bool,
}

/// The answer of `observer` must reflect the operation `missed`, and does not.
#[derive(Clone, Copy)]
pub(super) struct MissedOperation {
    pub(super) observer: u32,
    pub(super) missed: u32,
}

impl From<Reason> for Failure {
    fn from(reason: Reason) -> Self {
        Failure::Undecided(reason)
    }
}

impl From<String> for Failure {
    fn from(problem: String) -> Self {
        Failure::Undecided(Reason::NotCovered(problem))
    }
}

/// One attempt to decide a history of some objects within a budget.
///
/// Unlike the `Meter` of transactions, it counts fractions of steps and adds up memory. It does so
/// in cells, because a search and its graph charge it through shared references.
pub(super) struct Attempt<'a> {
    pub(super) model: Model,
    pub(super) initial: Option<&'a Value>,
    /// The nanoseconds to add to each return's time, to allow for the error between the clients'
    /// clocks.
    pub(super) slack: Moment,
    budget: Budget,
    visits: Cell<u64>,
    bytes: Cell<usize>,
}

impl<'a> Attempt<'a> {
    pub(super) fn with_clock_error(self, error: u64) -> Self {
        let slack = slack_of(error);
        Attempt { slack, ..self }
    }

    pub(super) fn new(model: Model, initial: Option<&'a Value>, budget: Budget) -> Self {
        Attempt {
            model,
            initial,
            slack: 0,
            budget,
            visits: Cell::new(0),
            bytes: Cell::new(0),
        }
    }

    /// A fresh attempt with a budget of at most `steps`.
    pub(super) fn within(&self, steps: u64) -> Self {
        let mut budget = self.budget.clone();
        budget.steps = budget.steps.min(steps);
        Attempt {
            slack: self.slack,
            ..Attempt::new(self.model, self.initial, budget)
        }
    }

    /// A fresh attempt with enough steps for an easy history of this length.
    pub(super) fn briefly(&self, history: &RecordedHistory) -> Self {
        self.within(50_000 + 300 * history.operations().len() as u64)
    }

    pub(super) fn stop_with(&mut self, budget: &Budget) {
        self.budget.stop.clone_from(&budget.stop);
    }

    pub(super) fn has_room_to_explain(&self, operations: usize) -> bool {
        self.budget.has_room_to_explain(operations)
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.budget.stopped()
    }

    pub(super) fn steps(&self) -> u64 {
        self.visits.get().div_ceil(VISITS_PER_STEP)
    }

    pub(super) fn spend(&self, steps: u64) {
        self.visits.set(self.visits.get() + steps * VISITS_PER_STEP);
    }

    /// Charges the budget for `visits` visits to operations or edges.
    pub(super) fn visit(&self, visits: usize) {
        self.visits.set(self.visits.get() + visits as u64);
    }

    /// Charges the budget for `bytes` of memory.
    pub(super) fn store(&self, bytes: usize) {
        self.bytes.set(self.bytes.get() + bytes);
    }

    /// The memory that has been charged so far.
    pub(super) fn stored(&self) -> usize {
        self.bytes.get()
    }

    /// Fails if the stop flag is raised, or the attempt has used up its steps or its memory.
    pub(super) fn may_go_on(&self) -> Result<(), Reason> {
        if self.budget.stopped() {
            Err(Reason::Stopped)
        } else if self.steps() > self.budget.steps {
            Err(Reason::Steps)
        } else if self.stored() as u64 > self.budget.bytes {
            Err(Reason::Bytes)
        } else {
            Ok(())
        }
    }

    /// The limits of a search that may use all that is left.
    pub(super) fn limits(&self) -> Limits<'_> {
        Limits {
            steps: self.budget.steps.saturating_sub(self.steps()),
            bytes: self.budget.bytes.saturating_sub(self.stored() as u64),
            budget: &self.budget,
        }
    }

    pub(super) fn linearize<'h>(&self, history: &'h RecordedHistory) -> Decision<'h> {
        let decision = decide_recorded(self.model, self.initial, history, &self.budget);
        self.spend(decision.steps());
        decision
    }

    /// Looks for a linearization, and charges the steps to `total`. The error is `None` if there is
    /// none, and else says why the search gave up.
    pub(super) fn witness(
        &self,
        history: &RecordedHistory,
        total: &Attempt<'_>,
    ) -> Result<Witness, Option<Reason>> {
        let decision = self.linearize(history);
        total.spend(decision.steps());
        if decision.is_illegal() {
            return Err(None);
        }
        match decision.conclude().verdict {
            Verdict::Linearizable(witness) => Ok(witness),
            Verdict::Undecided(why) => Err(Some(why.reason)),
            Verdict::Illegal(_) => Err(None),
        }
    }

    /// For each operation, whether it may have changed its object.
    pub(super) fn update_flags(&self, operations: &[Recorded]) -> Vec<bool> {
        let changed_nothing: &dyn Fn(&Recorded) -> bool = for_object!(self.model, B => {
            &|op| B::starting_as(None).is_ok_and(|object| is_pure(&object, op))
        });
        operations.iter().map(|op| !changed_nothing(op)).collect()
    }
}

/// Some operations, in the order of their calls, as a history of their own.
pub(super) fn excerpt(mut operations: Vec<Recorded>) -> RecordedHistory {
    for (op, before) in predecessors(&operations).into_iter().enumerate() {
        let called = Some(operations[op].called);
        operations[op].after =
            before.filter(|&before| operations[before as usize].returned >= called);
    }
    History::from_operations(ranked(operations))
}

/// For each operation, the last completed operation that its process called before it.
pub(super) fn predecessors(operations: &[Recorded]) -> Vec<Option<u32>> {
    let mut last: FxHashMap<u64, u32> = FxHashMap::default();
    let before = |(number, op): (u32, &Recorded)| match answer(op) {
        Some(_) => last.insert(op.process, number),
        None => last.get(&op.process).copied(),
    };
    (0..).zip(operations).map(before).collect()
}

/// The numbers of each key's operations, keys in the order of their first calls.
pub(super) fn by_key(operations: &[Recorded]) -> Vec<Vec<u32>> {
    let mut places: FxHashMap<Option<Value>, usize> = FxHashMap::default();
    let mut keys: Vec<Vec<u32>> = Vec::new();
    for (number, op) in (0..).zip(operations) {
        let place = *places.entry(key_of(&op.input)).or_insert(keys.len());
        keys.resize(places.len(), Vec::new());
        keys[place].push(number);
    }
    keys
}

/// An update with its effect and without its answer: a compare-and-set becomes a write.
pub(super) fn blind(update: &Recorded) -> Recorded {
    let mut call = update.input.clone();
    if call.f == Function::Cas {
        call.f = Function::Write;
        call.value = call.value.and_then(|pair| items(&pair).last().cloned());
    }
    update.with(call, unanswered(&update.outcome))
}

/// Whether an operation has an answer or may have an effect.
pub(super) fn counts(op: &Recorded) -> bool {
    match op.outcome {
        Outcome::Completed(_) => true,
        Outcome::Unknown => !matches!(op.input.f, Function::Read | Function::Contains),
        Outcome::Failed => false,
    }
}
