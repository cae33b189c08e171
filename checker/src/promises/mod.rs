//! Judges a history of objects by a [`Promise`] that is weaker than linearizability.
//!
//! A linearizable key keeps every promise about order, so only the other keys are looked at again.
//! Sequential and causal consistency are not compositional: if any key is left, or the keys' orders
//! do not merge, they take the whole history.
//! Delivery is always tested: a linearizable queue may keep its elements for ever.

mod attempt;
mod coverage;
mod decide;
mod delivery;
pub(crate) mod guarantees;
mod joint;
mod likely;
pub mod losses;
mod needs;
pub mod one_pass;
mod shrink;
mod standings;
mod timed;
mod views;
mod words;

use std::borrow::Cow;
use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;

use testimony_core::{CompactHistory, Model, Promise, RecordedHistory, Recording, Value};

use crate::entry::check_recorded;
use crate::shrink::unshrunk_with_headline;
use crate::sorting::Sorting;
use crate::spec::budget::Budget;
use crate::spec::operations::{Recorded, with_client_ids};
use crate::spec::partition::malformed;
use crate::spec::verdict::{Algorithm, Exhausted, Judgement, Reason, Standing, Verdict, Witness};
use attempt::{Attempt, Failure, Suspects, by_key, counts, excerpt};
use decide::Decider;
pub use delivery::{Undelivered, undelivered};
use likely::Moments;
use one_pass::Circumstances;
use views::Groundwork;
use views::rules::spans_keys;
pub use words::meaning;

/// A promise that is only shown beside the verdict is given up after this many undecided keys.
const HARD_KEYS_MAX: usize = 3;

/// How many suspects of a violation are shown if the memory leaves no room to shrink it.
const UNSHRUNK_SHOWN: usize = 8;

/// The step budget for finding one order across keys that are each linearizable; a fraction of a
/// second.
const ACROSS_KEYS_STEPS: u64 = 1_000_000;

/// Judges a recording by the model, the initial value and the promise of its header.
///
/// # Errors
/// Says what the header lacks, or why the events are no history of its model.
pub fn check_recording(recording: &Recording, budget: &Budget) -> Result<Judgement, String> {
    let header = &recording.header;
    let model = header.model.ok_or("the header names no model")?;
    let initial = header.initial.as_ref();
    let (history, _) = recording
        .history(model)
        .map_err(|error| error.to_string())?;
    let inquiry = || Inquiry::of(model, initial, &history, budget, header.clock_error());
    Ok(match header.promise()?.or(Promise::only_for(model)) {
        Some(promise) if one_pass::covers(promise) => {
            let history = CompactHistory::of(model, &history);
            let mut circumstances = Circumstances::of(header);
            circumstances.budget = Some(budget);
            let (judgement, _) = one_pass::judge(&history, promise, circumstances);
            judgement
        }
        Some(promise) => inquiry().judge(promise),
        None if joint::links_keys(history.operations()) => inquiry().judge(Promise::Linearizable),
        None => check_recorded(model, initial, &history, budget),
    })
}

/// A history that is ready to be judged by any promise.
pub struct Inquiry<'a> {
    /// The model and the budget that all attempts share. It also counts their steps.
    context: Attempt<'a>,
    source: HistorySource<'a>,
    /// How many operations were recorded, failed ones included.
    operations: usize,
    whole_history: RecordedHistory,
    keys: Vec<KeyPart>,
    witness: Witness,
    /// Only a search for views needs them.
    likely_effect_times: OnceCell<Moments>,
    /// What was worked out about the part that was judged last, with the number of its key's first
    /// operation. Keeping that for all keys would double the memory.
    groundwork: RefCell<(Option<u32>, Rc<Groundwork>)>,
    /// A short counterexample, and the promise that it was cut out for.
    counterexample: OnceCell<(Promise, RecordedHistory)>,
    cached_verdicts: RefCell<Vec<(Promise, Standing)>>,
    /// Whether an answer was found that no choice of updates gives.
    has_impossible_answer: Cell<bool>,
    /// Why the model cannot read the history.
    problem: Option<String>,
    /// Whether the budget was stopped before all keys had been looked at.
    is_stopped: bool,
}

/// The history in the form in which the caller keeps it.
#[derive(Clone, Copy)]
enum HistorySource<'a> {
    Operations(&'a RecordedHistory),
    Columns(&'a CompactHistory),
}

impl<'a> HistorySource<'a> {
    fn operations(self) -> Cow<'a, RecordedHistory> {
        match self {
            HistorySource::Operations(history) => Cow::Borrowed(history),
            HistorySource::Columns(history) => Cow::Owned(history.expand()),
        }
    }
}

/// The operations of one key.
struct KeyPart {
    /// The numbers of the key's operations in the whole history.
    numbers: Vec<u32>,
    /// Whether the key is known to be linearizable.
    is_linearizable: bool,
}

/// Keeps the operations that have an answer or may have an effect, and replaces each one's process
/// by its client.
fn with_one_process_per_client(history: RecordedHistory) -> RecordedHistory {
    let mut operations = with_client_ids(history, None);
    operations.retain(counts);
    excerpt(operations)
}

/// A history without operations.
fn empty_history() -> RecordedHistory {
    excerpt(Vec::new())
}

/// The attempt from which all others take their model and budget. They run on one thread.
fn shared_context<'a>(
    model: Model,
    initial: Option<&'a Value>,
    budget: &Budget,
    clock_error: u64,
) -> Attempt<'a> {
    let single_threaded = Budget {
        threads: 1,
        ..budget.clone()
    };
    Attempt::new(model, initial, single_threaded).with_clock_error(clock_error)
}

/// The result of deciding a promise. A failure comes with its key, or with `None` if it concerns
/// the whole history.
type Attempted<'h> = Result<(), (Failure, Option<&'h KeyPart>)>;

/// How many steps each part of a history gets in one round of attempts.
#[derive(Clone, Copy)]
enum RoundBudget {
    Brief,
    Full,
    AcrossKeys,
}

/// Why a promise is checked, which decides how much work it is worth.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PromiseRole {
    /// The user asked for it, so it gets the whole budget.
    Requested,
    /// It adds to another verdict, and gets only a brief attempt.
    Supplementary,
}

impl<'a> Inquiry<'a> {
    /// Finds the linearizable keys. Each key starts as `initial`. Durations allow for the [clock
    /// error] with which the history was paired.
    ///
    /// [clock error]: testimony_core::Header::clock_error
    pub fn of(
        model: Model,
        initial: Option<&'a Value>,
        history: &'a RecordedHistory,
        budget: &Budget,
        error: u64,
    ) -> Self {
        Inquiry::start(
            model,
            initial,
            HistorySource::Operations(history),
            budget,
            error,
        )
    }

    /// Like [`of`](Self::of), for a history in columns. That saves a
    /// copy of every operation.
    pub fn of_columns(
        initial: Option<&'a Value>,
        history: &'a CompactHistory,
        budget: &Budget,
        error: u64,
    ) -> Self {
        Inquiry::start(
            history.model(),
            initial,
            HistorySource::Columns(history),
            budget,
            error,
        )
    }

    /// Prepares a history for being checked against any number of consistency promises.
    fn start(
        model: Model,
        initial: Option<&'a Value>,
        source: HistorySource<'a>,
        budget: &Budget,
        clock_error: u64,
    ) -> Self {
        let history = source.operations().into_owned();
        let operation_count = history.operations().len();

        // A malformed history cannot be checked, so keep only its problem, to report that later.
        let problem = malformed(&history);
        let whole_history = match problem {
            // Promises are made to a client, even if its process number changes.
            None => with_one_process_per_client(history),
            Some(_) => empty_history(),
        };

        let mut checker = Self {
            context: shared_context(model, initial, budget, clock_error),
            source,
            operations: operation_count,
            whole_history,
            problem,

            // The checks fill in these results.
            keys: Vec::new(),
            witness: Witness::default(),
            likely_effect_times: OnceCell::new(),
            groundwork: RefCell::default(),
            counterexample: OnceCell::new(),
            cached_verdicts: RefCell::default(),
            has_impossible_answer: Cell::new(false),
            is_stopped: false,
        };

        // Try linearizability up front, because a key that passes needs no weaker check of order.
        checker.try_to_linearize_each_key(budget);
        checker
    }

    /// Adds the keys one by one, each with a brief attempt at linearizability, until stopped.
    fn try_to_linearize_each_key(&mut self, budget: &Budget) {
        for key in by_key(self.whole_history.operations()) {
            if budget.stopped() {
                self.is_stopped = true;
                break;
            }
            self.add_key(key);
        }

        self.witness
            .partitions
            .order_by_key(|partition| partition.key.clone());
    }

    /// Lets all further work heed another stop flag, as for [`others`](Self::others) after a
    /// verdict.
    pub fn stop_with(&mut self, budget: &Budget) {
        self.context.stop_with(budget);
    }

    fn select(&self, numbers: &[u32]) -> Vec<Recorded> {
        let all = self.whole_history.operations();
        numbers.iter().map(|&op| all[op as usize].clone()).collect()
    }

    /// The history of a key, or the whole one. Keeping those of the keys would double the memory.
    fn part(&self, key: Option<&KeyPart>) -> Cow<'_, RecordedHistory> {
        match key {
            Some(key) if !self.is_whole(key) => Cow::Owned(excerpt(self.select(&key.numbers))),
            _ => Cow::Borrowed(&self.whole_history),
        }
    }

    fn is_whole(&self, key: &KeyPart) -> bool {
        key.numbers.len() == self.whole_history.operations().len()
    }

    /// What the promises have worked out so far about a key, or about the whole history.
    fn groundwork(&self, key: Option<&KeyPart>) -> Rc<Groundwork> {
        let wanted = key
            .filter(|key| !self.is_whole(key))
            .map(|key| key.numbers[0]);
        let (part, groundwork) = &mut *self.groundwork.borrow_mut();
        if *part != wanted {
            *part = wanted;
            *groundwork = Rc::default();
        }
        Rc::clone(groundwork)
    }

    /// Tries briefly to linearize the key whose operations have these `numbers`, and stores the
    /// result.
    fn add_key(&mut self, numbers: Vec<u32>) {
        let mut key = KeyPart {
            numbers,
            is_linearizable: false,
        };
        let history = self.part(Some(&key));

        // The mutex model has no renewals, so a key with a lease renewal cannot be linearized.
        if !history.operations().iter().any(timed::is_renewal) {
            match self
                .context
                .briefly(&history)
                .witness(&history, &self.context)
            {
                Ok(witness) => {
                    key.is_linearizable = true;
                    self.witness.partitions.extend(witness.partitions);
                }
                Err(Some(Reason::NotCovered(problem))) => self.problem = Some(problem),
                Err(_) => {}
            }
        }
        self.keys.push(key);
    }

    fn is_linearizable(&self) -> bool {
        !self.is_stopped && self.keys.iter().all(|key| key.is_linearizable)
    }

    /// The verdict [`Verdict::Linearizable`] says that the promise is kept. Its witness is empty
    /// unless the history is linearizable too.
    pub fn judge(&self, promise: Promise) -> Judgement {
        if one_pass::covers(promise) {
            let circumstances = Circumstances {
                initial: self.context.initial,
                clock_error: self.context.slack.unsigned_abs() / 2,
                ..Circumstances::default()
            };
            let history = CompactHistory::of(self.context.model, &self.source.operations());
            let (judgement, _) = one_pass::judge(&history, promise, circumstances);
            return judgement;
        }
        if promise == Promise::Linearizable {
            let across = self
                .across_keys()
                .filter(|judgement| matches!(judgement.verdict, Verdict::Illegal(_)));
            return across
                .unwrap_or_else(|| self.context.linearize(&self.source.operations()).conclude());
        }
        self.conclude(promise, self.find(promise, PromiseRole::Requested))
    }

    /// Whether a brief attempt finds the promise violated. It saves the work of explaining that.
    pub fn is_plainly_violated(&self, promise: Promise) -> bool {
        !one_pass::covers(promise)
            && matches!(
                self.find(promise, PromiseRole::Supplementary),
                Err((Failure::Broken(_), _))
            )
    }

    /// If every key is linearizable: whether one order of all keys also keeps the calls of a client
    /// in order where the clock does not. The search is brief, and may end undecided.
    pub fn across_keys(&self) -> Option<Judgement> {
        let promise = Promise::Linearizable;
        self.is_linearizable()
            .then(|| self.conclude(promise, self.find(promise, PromiseRole::Supplementary)))
    }

    /// Remembers the result of checking a promise, and turns it into a verdict with statistics.
    fn conclude(&self, promise: Promise, result: Attempted<'_>) -> Judgement {
        self.note(promise, &result);

        let verdict = match result {
            Ok(()) if self.is_linearizable() => Verdict::Linearizable(self.witness.clone()),
            // This verdict only says that the promise is kept, so it has no order to show.
            Ok(()) => Verdict::Linearizable(Witness::default()),
            Err((Failure::Undecided(reason), _)) => Verdict::Undecided(Exhausted {
                steps: self.context.steps(),
                ..Exhausted::because(reason)
            }),
            Err((Failure::Broken(suspects), key)) => self.explain_violation(promise, key, suspects),
        };

        Judgement {
            verdict,
            operations: self.operations,
            partitions: self.keys.len(),
            steps: self.context.steps(),
            stored: 0,
            algorithms: vec![Algorithm::Promise],
        }
    }

    /// Shrinks a key, or the whole history, that breaks the promise to a few operations, and
    /// explains them in words.
    fn explain_violation(
        &self,
        promise: Promise,
        key: Option<&KeyPart>,
        suspects: Suspects,
    ) -> Verdict {
        let part = &*self.part(key);
        let groundwork = self.groundwork(key);
        let decider = Decider {
            groundwork: Some(&groundwork),
            ..self.decider(promise)
        };
        let all = part.operations();
        if let Some(bytes) = shrink::bytes_if_lacking(&self.context, decider, all, &suspects) {
            let shown = suspects.operations.iter().rev().take(UNSHRUNK_SHOWN).rev();
            let shown = excerpt(shown.map(|&op| all[op as usize].clone()).collect());
            let headline = format!("\"{promise}\" cannot explain all answers");
            let key = words::only_key(shown.operations());
            return unshrunk_with_headline(&headline, shown, key, all.len(), bytes);
        }
        let shrunk = shrink::shrink(&self.context, decider, part, suspects);
        self.keep_counterexample(promise, &shrunk.history);
        let counterexample = words::counterexample(&self.context, promise, shrunk, part);
        Verdict::Illegal(Box::new(counterexample))
    }

    /// A decider that spends no extra work on explaining a violation.
    fn decider(&self, promise: Promise) -> Decider<'_> {
        Decider {
            promise,
            inquiry: self,
            groundwork: None,
            wants_explanation: false,
        }
    }

    /// Whether the orders of the linearizable keys show that the promise is kept.
    fn follows_from_linearizable_keys(&self, promise: Promise) -> bool {
        let all = self.whole_history.operations();
        self.is_linearizable()
            && match promise {
                Promise::Linearizable => !joint::links_keys(all),
                Promise::Sequential | Promise::Causal => {
                    !joint::links_keys(all)
                        || joint::merges(all, &self.witness, &joint::in_sessions(all))
                }
                _ => !promise.is_of_delivery(),
            }
    }

    /// Checks whether the history keeps a promise. A failure comes with its key, or with `None` if
    /// it concerns the whole history.
    fn find(&self, promise: Promise, role: PromiseRole) -> Attempted<'_> {
        self.ensure_checkable(promise)
            .map_err(|failure| (failure, None))?;
        if self.follows_from_linearizable_keys(promise) {
            return Ok(());
        }

        // Try every part briefly first, so that a hard key cannot hide a plainly broken one.
        let mut undecided = self.parts_in_doubt(promise);
        let mut result = self.decide_parts(promise, role, RoundBudget::Brief, &mut undecided)?;

        // Only a promise that the user asked for is worth a second round with the whole budget.
        if role == PromiseRole::Requested && result.is_err() {
            if self.stronger_promise_holds(promise) {
                return Ok(());
            }
            result = self.decide_parts(promise, role, RoundBudget::Full, &mut undecided)?;
        }

        // A history that could not have broken the promise does not show that it is kept.
        self.ensure_tested(promise, role)?;
        result
    }

    /// Fails if the promise does not fit the model, or the history could not be prepared.
    fn ensure_checkable(&self, promise: Promise) -> Result<(), Failure> {
        promise.fitting(self.context.model)?;
        if let Some(problem) = &self.problem {
            return Err(problem.clone().into());
        }
        if self.is_stopped {
            return Err(Reason::Stopped.into());
        }
        Ok(())
    }

    /// Lists the parts that need a check. A linearizable key keeps every promise but those of
    /// delivery.
    fn parts_in_doubt(&self, promise: Promise) -> Vec<Option<&KeyPart>> {
        let mut parts = self.parts_to_judge(promise);
        if !promise.is_of_delivery() {
            parts.retain(|part| !matches!(part, Some(key) if key.is_linearizable));
        }
        parts
    }

    /// Fails if nothing tests the promise, unless it was requested and a stronger one holds.
    fn ensure_tested(&self, promise: Promise, role: PromiseRole) -> Attempted<'_> {
        let parts = self
            .parts_to_judge(promise)
            .into_iter()
            .map(|key| self.part(key));
        let Some(why) = coverage::why_untested(&self.context, promise, parts) else {
            return Ok(());
        };
        if role == PromiseRole::Requested && self.stronger_promise_holds(promise) {
            return Ok(());
        }
        Err((Reason::Untested(why).into(), None))
    }

    /// Whether each key is linearizable, so that it only remains to find one order across the keys.
    fn needs_order_across_keys(&self, promise: Promise) -> bool {
        promise == Promise::Linearizable && self.is_linearizable()
    }

    /// Lists the parts that are judged separately: each key, or `None` for the whole history.
    fn parts_to_judge(&self, promise: Promise) -> Vec<Option<&KeyPart>> {
        if spans_keys(promise) || self.needs_order_across_keys(promise) {
            return vec![None];
        }
        self.keys.iter().map(Some).collect()
    }

    /// Makes one attempt at each of the `undecided` parts, and removes those that keep the promise.
    ///
    /// The outer error is final: a part breaks the promise, or the check was stopped. The inner one
    /// says why a part is still undecided, which a larger budget may change.
    fn decide_parts<'h>(
        &self,
        promise: Promise,
        role: PromiseRole,
        budget: RoundBudget,
        undecided: &mut Vec<Option<&'h KeyPart>>,
    ) -> Result<Attempted<'h>, (Failure, Option<&'h KeyPart>)> {
        let may_give_up_early = role == PromiseRole::Supplementary;
        let budget = self.budget_for(promise, budget);
        let mut result = Ok(());
        for key in std::mem::take(undecided) {
            if may_give_up_early && self.context.is_stopped() {
                return Err((Reason::Stopped.into(), None));
            }
            match self.decide_part(promise, role, budget, key) {
                Ok(()) => {}
                Err(violation @ Failure::Broken(_)) => return Err((violation, key)),
                Err(gave_up) => {
                    result = Err((gave_up, key));
                    undecided.push(key);
                }
            }
            if may_give_up_early && undecided.len() >= HARD_KEYS_MAX {
                break;
            }
        }
        Ok(result)
    }

    /// Returns the `usual` budget, unless it only remains to find one order across the keys.
    fn budget_for(&self, promise: Promise, usual: RoundBudget) -> RoundBudget {
        if self.needs_order_across_keys(promise) {
            RoundBudget::AcrossKeys
        } else {
            usual
        }
    }

    /// Makes one attempt at one part of the history, and adds its steps to the total.
    fn decide_part(
        &self,
        promise: Promise,
        role: PromiseRole,
        budget: RoundBudget,
        key: Option<&KeyPart>,
    ) -> Result<(), Failure> {
        let part = &*self.part(key);
        let groundwork = self.groundwork(key);
        let attempt = match budget {
            RoundBudget::Brief => self.context.briefly(part),
            RoundBudget::Full => self.context.within(u64::MAX),
            RoundBudget::AcrossKeys => self.context.within(ACROSS_KEYS_STEPS),
        };
        let decider = Decider {
            groundwork: Some(&groundwork),
            wants_explanation: role == PromiseRole::Requested,
            ..self.decider(promise)
        };
        let result = decider.decide(&attempt, part);
        self.context.spend(attempt.steps());
        result
    }
}
