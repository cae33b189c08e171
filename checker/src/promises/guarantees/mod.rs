//! The [`Guarantees`] of an examination: what a brief attempt shows of five promises.
//!
//! The deciders are those of [`Inquiry::judge`], so the two never contradict each other.

mod stretch;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use rustc_hash::FxHashMap;
use testimony_core::{Model, Promise, RecordedHistory, Value};

use super::attempt::{Failure, Suspects, by_key};
use super::shrink::{BrokenPromise, shrink};
use super::views::rules::{heeds_real_time, spans_keys};
use super::{Inquiry, coverage};
use crate::consistency::examination::{Answer, Doubt, Example, Guarantees};
use crate::spec::budget::Budget;
use crate::spec::decode::key_of;
use crate::spec::operations::{Recorded, answer};

/// The most operations that are judged as a whole. Of a longer history only an excerpt is judged,
/// which can show that a promise is broken, but not that it is kept.
const OPERATIONS_MAX: usize = 20_000;
/// The steps for one promise over all keys, before those for each operation are added.
const STEPS_BASE: u64 = 1_000;
const STEPS_PER_OPERATION: u64 = 100;
/// The limit of the steps for one promise, about a tenth of a second.
const STEPS_MAX: u64 = 400_000;
/// The steps for all five promises. Each gets at most half of what the earlier ones have left.
const STEPS_FOR_ALL: u64 = 2 * STEPS_MAX;
/// The memory for one attempt.
const BYTES: u64 = 64 << 20;
/// How many broken keys are shrunk in search of an example of two operations.
const EXAMPLES_MAX: u64 = 3;
/// An example of more operations than this lists first those whose answers matter.
const SHORT_EXAMPLE_MAX: usize = 8;

/// Finds out, within a small budget, which weaker promises a history keeps: sequential consistency
/// and the four session guarantees. `suspects` are operations on one key that contradict
/// linearizability.
pub(crate) fn guarantees(
    model: Model,
    initial: Option<&Value>,
    history: &RecordedHistory,
    suspects: &[Recorded],
    stop: Option<Arc<AtomicBool>>,
) -> Guarantees {
    let steps = STEPS_MAX.min(STEPS_BASE + STEPS_PER_OPERATION * history.operations().len() as u64);
    let budget = Budget {
        steps,
        bytes: BYTES,
        stop,
        threads: 1,
    };

    // Of a long history, only the stretch around the suspects is judged.
    let is_whole = history.operations().len() <= OPERATIONS_MAX;
    let stretch = if is_whole {
        None
    } else {
        Some(stretch::around(model, initial, history, suspects, &budget))
    };
    let inquiry = Inquiry::of(model, initial, stretch.as_ref().unwrap_or(history), &budget);
    let mut check = BriefCheck {
        inquiry: &inquiry,
        keys: inquiry
            .keys
            .iter()
            .map(|key| inquiry.part(Some(key)).into_owned())
            .collect(),
        history,
        is_whole,
        steps,
        steps_left: STEPS_FOR_ALL,
        is_sequential: inquiry.keys.iter().map(|key| key.is_linearizable).collect(),
        follows_from_sequential: false,
    };

    // Sequential consistency goes first, since it implies the guarantees that ignore real time.
    let sequential_consistency = check.answer(Promise::Sequential);
    check.follows_from_sequential = matches!(sequential_consistency, Answer::Holds { .. });
    Guarantees {
        sequential_consistency,
        read_your_writes: check.answer(Promise::ReadYourWrites),
        monotonic_reads: check.answer(Promise::MonotonicReads),
        monotonic_writes: check.answer(Promise::MonotonicWrites),
        writes_follow_reads: check.answer(Promise::WritesFollowReads),
    }
}

/// Judges one promise after another within a shared budget.
struct BriefCheck<'a> {
    inquiry: &'a Inquiry<'a>,
    keys: Vec<RecordedHistory>,
    /// The whole recorded history; `inquiry` may hold only an excerpt of it.
    history: &'a RecordedHistory,
    is_whole: bool,
    /// The steps for the next promise.
    steps: u64,
    /// The steps for all remaining promises.
    steps_left: u64,
    /// By key: whether it is known to be sequentially consistent by itself.
    is_sequential: Vec<bool>,
    /// Whether the whole history is sequentially consistent.
    follows_from_sequential: bool,
}

/// The results of the attempts at one promise so far.
#[derive(Default)]
struct Attempts {
    steps: u64,
    is_undecided: bool,
    broken_keys: u64,
    example: Option<Example>,
}

impl BriefCheck<'_> {
    /// Judges one promise, and takes its steps from the shared budget. A violation in any part
    /// breaks it. It holds only if the whole history was decided, and could have broken it.
    fn answer(&mut self, promise: Promise) -> Answer {
        let inquiry = self.inquiry;
        let mut attempts = Attempts::default();

        // Judge each key by itself, unless it is known to keep a stronger promise.
        for (at, key) in inquiry.keys.iter().enumerate() {
            let is_implied =
                key.is_linearizable || (self.is_sequential[at] && !heeds_real_time(promise));
            if is_implied {
                continue;
            }
            let is_kept = self.judge_part(promise, &self.keys[at], &mut attempts);
            if is_kept && spans_keys(promise) {
                self.is_sequential[at] = true;
            }
        }

        // Keys that each keep the promise may still break it together.
        let is_each_kept = attempts.example.is_none() && !attempts.is_undecided;
        let may_clash = spans_keys(promise) && inquiry.keys.len() > 1;
        if is_each_kept && may_clash && !inquiry.follows_from_linearizable_keys(promise) {
            attempts.steps = 0;
            self.judge_part(promise, &inquiry.whole_history, &mut attempts);
        }

        // The next promise gets at most half of the steps that are left.
        self.steps_left = self.steps_left.saturating_sub(attempts.steps);
        self.steps = self.steps.min(self.steps_left / 2);

        if let Some(example) = attempts.example {
            let keys = attempts.broken_keys;
            let example = Box::new(example);
            return Answer::Broken { keys, example };
        }

        // Nothing is broken, but that counts only if the history could have broken the promise.
        let parts = if spans_keys(promise) {
            vec![&inquiry.whole_history]
        } else {
            self.keys.iter().collect()
        };
        let tested = coverage::count_testing_operations(&inquiry.total_work, promise, &parts);
        let follows_from_sequential = self.follows_from_sequential && !heeds_real_time(promise);
        let is_meaningful = follows_from_sequential
            || coverage::why_untested(&inquiry.total_work, promise, parts.iter().copied())
                .is_none();
        let why = if !self.is_whole {
            Doubt::TooLong
        } else if tested == 0 || !is_meaningful {
            Doubt::NothingToTest
        } else if attempts.is_undecided || inquiry.problem.is_some() {
            Doubt::TooLong
        } else {
            return Answer::Holds { tested };
        };
        Answer::Unknown { why, tested }
    }

    /// Judges one part of the history, and returns true if it is shown to keep the promise. Records
    /// the steps spent, a lack of a result, and any violation in `attempts`.
    ///
    /// A hard part gets only half of the steps that are left, so that it cannot hide a plainly
    /// broken one.
    fn judge_part(
        &self,
        promise: Promise,
        part: &RecordedHistory,
        attempts: &mut Attempts,
    ) -> bool {
        let inquiry = self.inquiry;
        let steps_left = self.steps.saturating_sub(attempts.steps);
        if steps_left == 0 {
            attempts.is_undecided = true;
            return false;
        }

        let is_only_part = part.operations().len() == inquiry.whole_history.operations().len();
        let attempt = inquiry.total_work.within(if is_only_part {
            steps_left
        } else {
            steps_left / 2
        });
        let decided = inquiry.decider(promise, false).decide(&attempt, part);
        attempts.steps += attempt.steps();
        let suspects = match decided {
            Ok(()) => return true,
            Err(Failure::Undecided(_)) => {
                attempts.is_undecided = true;
                return false;
            }
            Err(Failure::Broken(suspects)) => suspects,
        };
        attempts.broken_keys += 1;

        // Shrink only the first few broken keys. The best example is a direct one, of just two
        // calls by one process, or else the shortest.
        let best = attempts.example.as_ref();
        let has_direct_example = best.is_some_and(|best| best.direct);
        if !has_direct_example && attempts.broken_keys <= EXAMPLES_MAX {
            let example = self.example(promise, part, suspects);
            let is_shorter =
                best.is_none_or(|best| example.operations.len() < best.operations.len());
            if example.direct || is_shorter {
                attempts.example = Some(example);
            }
        }
        false
    }

    /// Shrinks a `part` that breaks the promise to an example for the report. It has the operations
    /// whose answers break the promise and, unless two of them speak for themselves, the updates
    /// that are the sources of those answers.
    fn example(&self, promise: Promise, part: &RecordedHistory, suspects: Suspects) -> Example {
        let decider = self.inquiry.decider(promise, false);
        let BrokenPromise {
            history: shrunk,
            core,
            ..
        } = shrink(&self.inquiry.total_work, decider, part, suspects);

        let mut operations = self.with_recorded_answers(&shrunk);
        let key = match by_key(&operations)[..] {
            [_] => key_of(&operations[0].input),
            _ => None,
        };
        let (violating, sources): (Vec<_>, Vec<_>) = operations
            .iter()
            .cloned()
            .partition(|op| core.contains(&op.call.index));

        // An example is direct if one process made two calls on a key, and the second saw an older
        // version. If the promise ignores real time, only the initial value is known to be older.
        let knows_older = heeds_real_time(promise) || (spans_keys(promise) && sources.is_empty());
        let direct = match &violating[..] {
            [first, second] => {
                knows_older
                    && first.process == second.process
                    && first.input.key == second.input.key
                    && answer(second).is_some_and(|answer| *answer != Default::default())
            }
            _ => false,
        };

        if direct {
            operations = violating;
        } else if operations.len() > SHORT_EXAMPLE_MAX {
            operations = [violating, sources].concat();
        }
        Example {
            key,
            operations,
            direct,
        }
    }

    /// Looks up each operation of `shrunk` as it was recorded, since shrinking strips the answers
    /// from updates.
    fn with_recorded_answers(&self, shrunk: &RecordedHistory) -> Vec<Recorded> {
        let kept_processes: FxHashMap<u64, u64> = shrunk
            .operations()
            .iter()
            .map(|op| (op.call.index, op.process))
            .collect();
        let mut operations = Vec::new();
        for op in self.history.operations() {
            if let Some(&process) = kept_processes.get(&op.call.index) {
                operations.push(Recorded {
                    process,
                    ..op.clone()
                });
            }
        }
        operations
    }
}
