//! Judges a history of objects by a [`Promise`] that is weaker than linearizability.
//!
//! A linearizable key keeps every promise about order, so only the other keys are looked at again.
//! Sequential and causal consistency are not compositional: if any key is left, or the keys' orders
//! do not merge, they take the whole history.
//! Delivery is always tested: a linearizable queue may keep its elements for ever.

mod attempt;
mod coverage;
mod cycle;
mod decide;
mod delivery;
pub(crate) mod guarantees;
mod joint;
pub mod losses;
mod needs;
pub mod one_pass;
mod shrink;
mod timed;
mod views;
mod words;

use std::cell::RefCell;
use std::time::Duration;

use rustc_hash::FxHashMap;
use testimony_history::{
    CompactHistory, Contents, Model, Position, Promise, RecordedHistory, Recording, Value,
};

use crate::entry::check_recorded;
use crate::sorting::{Sorting, sorted_once};
use crate::spec::budget::Budget;
use crate::spec::operations::Recorded;
use crate::spec::partition::malformed;
pub use crate::spec::verdict::Standing;
use crate::spec::verdict::{Algorithm, Exhausted, Judgement, Reason, Verdict, Witness};
use attempt::{Attempt, Failure, by_key, counts, excerpt};
use decide::{Decider, Moments};
pub use delivery::{Undelivered, undelivered};
use one_pass::Circumstances;
use views::rules::spans_keys;
pub use words::meaning;

/// A promise that is only shown beside the verdict is given up after so many hard keys.
const HARD_KEYS_MAX: usize = 3;

/// The steps for an order across linearizable keys, a fraction of a second.
const ACROSS_KEYS_STEPS: u64 = 1_000_000;

/// Judges a recording by the model, the initial value and the promise of its header.
///
/// # Errors
/// Says what the header lacks, or why the events are no history of its model.
pub fn check_recording(recording: &Recording, budget: &Budget) -> Result<Judgement, String> {
    let header = &recording.header;
    let (model, initial) = (
        header.model.ok_or("the header names no model")?,
        header.initial.as_ref(),
    );
    let (history, _) = recording.history(model).map_err(|it| it.to_string())?;
    let inquiry =
        || Inquiry::with_clock_error(model, initial, &history, budget, header.clock_error());
    Ok(match header.promise()?.or(Promise::only_for(model)) {
        Some(promise) if one_pass::covers(promise) => {
            let history = CompactHistory::of(model, &history);
            let mut circumstances = Circumstances::of(header);
            circumstances.budget = Some(budget);
            one_pass::judge(&history, promise, circumstances).0
        }
        Some(promise) => inquiry().judge(promise),
        None if joint::links_keys(history.operations()) => inquiry().judge(Promise::Linearizable),
        None => check_recorded(model, initial, &history, budget),
    })
}

/// A history that is ready to be judged by any promise.
pub struct Inquiry<'a> {
    /// Counts the steps of all attempts.
    total: Attempt<'a>,
    recorded: &'a RecordedHistory,
    whole: RecordedHistory,
    /// Each key, and whether it is known to be linearizable.
    keys: Vec<(RecordedHistory, bool)>,
    witness: Witness,
    moments: Moments,
    known: RefCell<Vec<(Promise, Standing)>>,
    /// Why the model cannot read the history.
    problem: Option<String>,
    /// Whether the budget was stopped before all keys had been looked at.
    is_stopped: bool,
}

/// Why a promise was not shown to hold, and in which part of the history.
type Attempted<'h> = Result<(), (Failure, &'h RecordedHistory)>;

impl<'a> Inquiry<'a> {
    /// Finds the linearizable keys. Each key starts as `initial`.
    pub fn of(
        model: Model,
        initial: Option<&'a Value>,
        history: &'a RecordedHistory,
        budget: &Budget,
    ) -> Self {
        Inquiry::with_clock_error(model, initial, history, budget, 0)
    }

    /// The same for a history that was paired with a [clock error], which durations must allow for.
    ///
    /// [clock error]: testimony_history::Header::clock_error
    pub fn with_clock_error(
        model: Model,
        initial: Option<&'a Value>,
        history: &'a RecordedHistory,
        budget: &Budget,
        error: u64,
    ) -> Self {
        let problem = malformed(history);
        let by_client = |op: &Recorded| Recorded {
            process: history.client(op.process),
            ..op.clone()
        };
        let all = history
            .operations()
            .iter()
            .filter(|op| problem.is_none() && counts(op));
        let mut inquiry = Inquiry {
            total: Attempt::new(
                model,
                initial,
                Budget {
                    threads: 1,
                    ..budget.clone()
                },
            )
            .with_clock_error(error),
            recorded: history,
            whole: excerpt(all.map(by_client).collect()),
            keys: Vec::new(),
            witness: Witness::default(),
            moments: Moments::default(),
            known: RefCell::default(),
            problem,
            is_stopped: false,
        };
        for key in by_key(inquiry.whole.operations()) {
            if budget.stopped() {
                inquiry.is_stopped = true;
                break;
            }
            let all = inquiry.whole.operations();
            inquiry.add_key(key.iter().map(|&op| all[op as usize].clone()).collect());
        }
        inquiry.witness.partitions.order_by_key(|it| it.key.clone());
        inquiry
    }

    fn add_key(&mut self, operations: Vec<Recorded>) {
        let mut calls: FxHashMap<u64, Position> = FxHashMap::default();
        for op in &operations {
            calls.insert(op.call.index, op.called);
            self.moments
                .insert(op.call.index, (op.returned.unwrap_or(Position::MAX), 0));
        }
        let key = excerpt(operations);
        // Only a lease gives a renewal its meaning.
        let is_plain = !key.operations().iter().any(timed::is_renewal);
        let witness = is_plain.then(|| self.linearize(&key)).flatten();
        let likely = witness.clone().or_else(|| self.order_of_updates(&key));
        let mut now = 0;
        for (rank, index) in (0..).zip(
            likely
                .iter()
                .flat_map(|it| &it.partitions)
                .flat_map(|it| &it.order),
        ) {
            now = calls[index].max(now);
            self.moments.insert(*index, (now, rank));
        }
        self.keys.push((key, witness.is_some()));
        self.witness
            .partitions
            .extend(witness.unwrap_or_default().partitions);
    }

    /// Most weak systems still linearize their updates. A search over sums hardly finds that order.
    fn order_of_updates(&mut self, key: &RecordedHistory) -> Option<Witness> {
        Promise::Sequential.fitting(self.total.model).ok()?;
        if !matches!(
            self.total.model.contents(),
            Contents::Number | Contents::Sequence
        ) {
            return None;
        }
        let lagging = timed::backdated(&self.total, key, Duration::MAX).ok();
        let all = key
            .operations()
            .iter()
            .zip(self.total.updates(key.operations()));
        let updates = excerpt(all.filter(|it| it.1).map(|it| it.0.clone()).collect());
        let mut witness = lagging
            .iter()
            .chain([&updates])
            .find_map(|it| self.linearize(it))?;
        let updates = sorted_once(updates.operations().iter().map(|op| op.call.index));
        witness
            .partitions
            .first_mut()?
            .order
            .retain(|it| updates.binary_search(it).is_ok());
        Some(witness)
    }

    fn linearize(&mut self, key: &RecordedHistory) -> Option<Witness> {
        let decision = self.total.briefly(key).linearize(key);
        self.total.spend(decision.steps());
        match (!decision.is_illegal()).then(|| decision.conclude().verdict)? {
            Verdict::Linearizable(witness) => return Some(witness),
            Verdict::Undecided(Exhausted {
                reason: Reason::NotCovered(problem),
                ..
            }) => {
                self.problem = Some(problem);
            }
            _ => {}
        }
        None
    }

    fn is_linearizable(&self) -> bool {
        !self.is_stopped && self.keys.iter().all(|key| key.1)
    }

    /// The verdict [`Verdict::Linearizable`] says that the promise is kept. Its witness is empty
    /// unless the history is linearizable too.
    pub fn judge(&self, promise: Promise) -> Judgement {
        if one_pass::covers(promise) {
            let circumstances = Circumstances {
                initial: self.total.initial,
                clock_error: self.total.slack.unsigned_abs() / 2,
                ..Circumstances::default()
            };
            let history = CompactHistory::of(self.total.model, self.recorded);
            return one_pass::judge(&history, promise, circumstances).0;
        }
        if promise == Promise::Linearizable {
            let across = self
                .across_keys()
                .filter(|it| matches!(it.verdict, Verdict::Illegal(_)));
            return across.unwrap_or_else(|| self.total.linearize(self.recorded).conclude());
        }
        self.conclude(promise, self.find(promise, true))
    }

    /// If every key is linearizable: whether one order of all keys also keeps the calls of a client
    /// in order where the clock does not. The search is brief, and may end undecided.
    pub fn across_keys(&self) -> Option<Judgement> {
        let promise = Promise::Linearizable;
        self.is_linearizable()
            .then(|| self.conclude(promise, self.find(promise, false)))
    }

    fn conclude(&self, promise: Promise, found: Attempted<'_>) -> Judgement {
        self.note(promise, &found);
        let verdict = match found {
            Ok(()) if self.is_linearizable() => Verdict::Linearizable(self.witness.clone()),
            Ok(()) => Verdict::Linearizable(Witness::default()),
            Err((Failure::Undecided(reason), _)) => Verdict::Undecided(Exhausted {
                steps: self.total.steps(),
                ..Exhausted::because(reason)
            }),
            Err((Failure::Broken(suspects), part)) => {
                let shrunk =
                    shrink::shrink(&self.total, self.decider(promise, false), part, suspects);
                Verdict::Illegal(Box::new(words::counterexample(
                    &self.total,
                    promise,
                    shrunk,
                    part,
                )))
            }
        };
        Judgement {
            verdict,
            operations: self.recorded.operations().len(),
            partitions: self.keys.len(),
            steps: self.total.steps(),
            stored: 0,
            algorithms: vec![Algorithm::Promise],
        }
    }

    /// How the promises other than `asked` stand after a brief attempt, stronger ones first. Of the
    /// staleness bounds 1 ms, 10 ms, ... 100 s it gives the last broken and the first kept.
    pub fn others(&self, asked: Promise) -> Vec<(Promise, Standing)> {
        let standing = |promise| (promise, self.standing(promise));
        let mut others = Vec::new();
        for promise in Promise::all_for(self.total.model) {
            match promise {
                Promise::Stale(_) if !self.is_linearizable() => {
                    let bounds = (0..6).map(|power| Duration::from_millis(10_u64.pow(power)));
                    let mut bounds = bounds.map(Promise::Stale).map(standing).peekable();
                    others.extend(
                        std::iter::from_fn(|| bounds.next_if(|it| it.1 == Standing::Broken)).last(),
                    );
                    others.extend(bounds.next().filter(|it| it.1 == Standing::Holds));
                }
                Promise::Stale(_) | Promise::Lease(_) => {}
                _ if promise == asked || promise == Promise::AtLeastOnceAcked => {}
                _ if one_pass::covers(promise) => {}
                _ => others.push(standing(promise)),
            }
        }
        others.retain(|it| it.0 != asked);
        others
    }

    fn standing(&self, promise: Promise) -> Standing {
        let known = self
            .known
            .borrow()
            .iter()
            .rfind(|it| it.0 == promise)
            .copied();
        match known {
            Some((_, standing)) => standing,
            None if self.follows(promise) => Standing::Holds,
            None => self.note(promise, &self.find(promise, false)),
        }
    }

    fn note(&self, promise: Promise, found: &Attempted<'_>) -> Standing {
        let standing = match found {
            Ok(()) => Standing::Holds,
            Err((Failure::Broken(_), _)) => Standing::Broken,
            Err((Failure::Undecided(_), _)) => Standing::Undecided,
        };
        self.known.borrow_mut().push((promise, standing));
        standing
    }

    /// Whether a stronger promise holds.
    fn follows(&self, promise: Promise) -> bool {
        let stronger = match promise {
            Promise::Causal => Promise::Sequential,
            Promise::MonotonicWrites | Promise::WritesFollowReads => Promise::Causal,
            _ => return false,
        };
        self.standing(stronger) == Standing::Holds
    }

    fn decider(&self, promise: Promise, explains: bool) -> Decider<'_> {
        Decider {
            promise,
            moments: &self.moments,
            explains,
        }
    }

    /// Whether the orders of the linearizable keys show that the promise is kept.
    fn is_implied(&self, promise: Promise) -> bool {
        let all = self.whole.operations();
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

    fn find(&self, promise: Promise, is_asked: bool) -> Attempted<'_> {
        if let Some(problem) = promise
            .fitting(self.total.model)
            .err()
            .or_else(|| self.problem.clone())
        {
            return Err((problem.into(), &self.whole));
        }
        if self.is_stopped {
            return Err((Reason::Stopped.into(), &self.whole));
        }
        if self.is_implied(promise) {
            return Ok(());
        }
        let is_across = promise == Promise::Linearizable && self.is_linearizable();
        let parts = |all: bool| match spans_keys(promise) || is_across {
            true => vec![&self.whole],
            false => self
                .keys
                .iter()
                .filter(|it| all || !it.1)
                .map(|it| &it.0)
                .collect(),
        };
        let follows = || is_asked && self.follows(promise);
        // Every part gets a brief attempt first, lest a hard key hide a plainly broken one.
        let (mut open, mut found) = (parts(promise.is_of_delivery()), Ok(()));
        for is_brief in [true, false].into_iter().take(1 + usize::from(is_asked)) {
            found = Ok(());
            for part in std::mem::take(&mut open) {
                let attempt = if is_across {
                    self.total.within(ACROSS_KEYS_STEPS)
                } else if is_brief {
                    self.total.briefly(part)
                } else {
                    self.total.within(u64::MAX)
                };
                let decided = self.decider(promise, is_asked).decide(&attempt, part);
                self.total.spend(attempt.steps());
                match decided {
                    Ok(()) => continue,
                    Err(broken @ Failure::Broken(_)) => return Err((broken, part)),
                    Err(undecided) => found = Err((undecided, part)),
                }
                open.push(part);
                if !is_asked && open.len() >= HARD_KEYS_MAX {
                    break;
                }
            }
            if is_brief && found.is_err() && follows() {
                return Ok(());
            }
        }
        match coverage::gap(&self.total, promise, &parts(true)) {
            Some(gap) if !follows() => Err((Reason::Untested(gap).into(), &self.whole)),
            _ => found,
        }
    }
}
