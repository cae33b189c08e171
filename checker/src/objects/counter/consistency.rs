//! Measures the staleness of a counter that only grows, or only shrinks.
//!
//! A counter that shrinks is treated as a growing one, with every sign changed. An answer shows a
//! sum, not which adds are in it.

use testimony_core::{Operation, Outcome, Value};

use super::model::{Counter, CounterInput, CounterOutput};
use crate::consistency::examination::{Answers, Counted};
use crate::consistency::findings::Findings;
use crate::consistency::staleness::Stale;
use crate::consistency::time::{Moment, Span};
use crate::spec::decode::{Decode, Decoded};
use crate::spec::keyed::KeyedInput;

type KeyedCounterOp = Operation<KeyedInput<CounterInput>, CounterOutput>;

/// An operation that may have happened.
#[derive(Clone, Copy, Debug)]
struct CounterAct {
    source: u32,
    start: Moment,
    end: Option<Moment>,
    /// How much the operation adds; 0 for a read.
    amount: i128,
    /// The value that the operation found, minus the initial value.
    observed: Option<i128>,
    /// Whether the adds called before this operation returned cannot explain the value that it
    /// found.
    wrong: bool,
}

/// An add that returned. It sorts by the time of its return.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CompletedAdd {
    end: Moment,
    source: u32,
    amount: i128,
}

/// The operations of one counter.
#[derive(Debug)]
pub(crate) struct CounterKey {
    /// The operations, in the order of their calls.
    operations: Vec<CounterAct>,
    /// Whether the counter both grows and shrinks, so that staleness cannot be measured.
    goes_both_ways: bool,
}

impl CounterKey {
    /// Collects what each operation of one counter added and observed, relative to the initial
    /// value, and marks the wrong answers. `numbers` are its operations in call order.
    pub(super) fn new(
        counter: &Counter,
        history: &Decoded<Counter>,
        numbers: &[u32],
        spans: &[Span],
    ) -> Self {
        let operation = |source: u32| &history.operations()[source as usize];
        let amounts = || numbers.iter().map(|&source| amount(operation(source)));
        let grows = amounts().any(|amount| amount > 0);
        let shrinks = amounts().any(|amount| amount < 0);

        // A counter that shrinks is treated as a growing one, with every sign changed.
        let sign = if shrinks { -1 } else { 1 };
        let mut operations = Vec::with_capacity(numbers.len());
        for &source in numbers {
            let (start, end) = spans[source as usize];
            let op = operation(source);
            operations.push(CounterAct {
                source,
                start,
                end,
                amount: sign * amount(op),
                observed: observed(op).map(|value| sign * (value - counter.initial())),
                wrong: false,
            });
        }

        let mut key = CounterKey {
            operations,
            goes_both_ways: grows && shrinks,
        };
        key.mark_wrong_answers();
        key
    }

    /// Marks the answers below the initial value, or above the sum of all adds called by then.
    fn mark_wrong_answers(&mut self) {
        let mut called = vec![0];
        let mut sum = 0;
        for act in &self.operations {
            sum += act.amount;
            called.push(sum);
        }
        for number in 0..self.operations.len() {
            let CounterAct {
                observed,
                end,
                amount,
                ..
            } = self.operations[number];
            let (Some(observed), Some(end), false) = (observed, end, self.goes_both_ways) else {
                continue;
            };
            let most = called[self.operations.partition_point(|act| act.start <= end)] - amount;
            self.operations[number].wrong = observed < 0 || observed > most;
        }
    }

    /// Counts the answers that can be examined, that are ambiguous, and that nothing explains.
    pub(super) fn answers(&self) -> Answers {
        let mut answers = Answers::default();
        for act in self.operations.iter().filter(|act| act.observed.is_some()) {
            answers.all += 1;
            match (self.goes_both_ways, act.wrong) {
                (true, _) => answers.ambiguous += 1,
                (false, true) => answers.unexplained += 1,
                (false, false) => answers.asked += 1,
            }
        }
        answers
    }

    /// The value that an operation observed, if it can be examined.
    fn examined_value(&self, act: &CounterAct) -> Option<i128> {
        if act.wrong || self.goes_both_ways {
            None
        } else {
            act.observed
        }
    }

    /// Lists the answers that are below the sum of the adds that returned before their call, in the
    /// order of their calls. Other reads are no evidence, since they may be too high. O(n log n).
    pub(super) fn stale(&self) -> Vec<Stale> {
        let mut adds = Vec::new();
        for act in &self.operations {
            if act.amount > 0
                && let Some(end) = act.end
            {
                adds.push(CompletedAdd {
                    end,
                    source: act.source,
                    amount: act.amount,
                });
            }
        }
        adds.sort_unstable();
        let largest_amount = adds.iter().map(|add| add.amount).max().unwrap_or(1);

        // `prefix_sums[i]` is what had surely been added when `adds[i]` returned.
        let mut prefix_sums = Vec::with_capacity(adds.len());
        let mut sum = 0;
        for add in &adds {
            sum += add.amount;
            prefix_sums.push(sum);
        }

        let mut stale = Vec::new();
        for act in &self.operations {
            let Some(observed) = self.examined_value(act) else {
                continue;
            };

            // Of the adds that returned before the call, the answer is high enough for only the
            // first `covered_adds`.
            let returned_adds = adds.partition_point(|add| add.end < act.start);
            let covered_adds = prefix_sums[..returned_adds].partition_point(|&sum| sum <= observed);
            let Some(first_missed) = adds[..returned_adds].get(covered_adds) else {
                continue;
            };

            // At least this many adds are missing, even if each had the largest amount.
            let shortfall = prefix_sums[returned_adds - 1] - observed;
            let missing_adds = (shortfall + largest_amount - 1) / largest_amount;
            stale.push(Stale {
                read: act.source,
                by: first_missed.source,
                lag: act.start.abs_diff(first_missed.end),
                versions: u64::try_from(missing_adds).unwrap_or(u64::MAX),
            });
        }
        stale
    }
}

fn amount(operation: &KeyedCounterOp) -> i128 {
    match operation.input.input {
        CounterInput::Add(amount) => amount,
        CounterInput::Read => 0,
    }
}

/// The value that a completed operation found.
fn observed(operation: &KeyedCounterOp) -> Option<i128> {
    match &operation.outcome {
        Outcome::Completed(CounterOutput::Value(value)) => Some(value - amount(operation)),
        Outcome::Completed(CounterOutput::Done) | Outcome::Failed | Outcome::Unknown => None,
    }
}

/// Finds the stale answers of every key, and adds them to `findings`.
pub(super) fn examine(
    initial: Option<&Value>,
    findings: &mut Findings<'_>,
) -> Result<Counted, String> {
    let counter = Counter::starting_as(initial)?;
    findings.each_key::<Counter>(|findings, key, all, numbers| {
        let sum = CounterKey::new(&counter, all, numbers, findings.spans);
        findings.add_answers(key, &sum.answers(), sum.stale());
    })?;
    Ok(Counted::Adds)
}
