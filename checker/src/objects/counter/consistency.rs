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
struct TimedCounterOp {
    source: u32,
    start: Moment,
    end: Option<Moment>,
    /// How much the operation adds; 0 for a read.
    amount: i128,
    /// The value that the operation found, minus the initial value.
    observed: Option<i128>,
    /// Whether the adds called before this operation returned cannot explain the value that it
    /// found.
    has_impossible_value: bool,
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
pub(crate) struct CounterOperations {
    /// The operations, in the order of their calls.
    operations: Vec<TimedCounterOp>,
    /// Whether the counter both grows and shrinks, so that staleness cannot be measured.
    goes_both_ways: bool,
}

impl CounterOperations {
    /// Prepares one counter's operations for the search for stale reads. `indices` selects them
    /// from `history`, in call order, and `spans` has the start and end time of every operation.
    pub(super) fn new(
        counter: &Counter,
        history: &Decoded<Counter>,
        indices: &[u32],
        spans: &[Span],
    ) -> Self {
        let grows = amounts_added(history, indices).any(i128::is_positive);
        let shrinks = amounts_added(history, indices).any(i128::is_negative);

        // Normalise the values, so that later steps can assume a counter that grows from zero.
        // One that goes both ways is never checked for staleness, so its sign does not matter.
        let sign = if shrinks { -1 } else { 1 };
        let mut operations = Vec::with_capacity(indices.len());
        for &index in indices {
            let operation = &history.operations()[index as usize];
            let (start, end) = spans[index as usize];
            operations.push(TimedCounterOp {
                source: index,
                start,
                end,
                amount: sign * amount(operation),
                observed: observed(operation).map(|value| sign * (value - counter.initial())),
                has_impossible_value: false,
            });
        }

        // Flag the values that the counter cannot have had, so that they do not count as stale.
        let mut prepared = CounterOperations {
            operations,
            goes_both_ways: grows && shrinks,
        };
        prepared.flag_impossible_values();
        prepared
    }

    /// Marks the answers below the initial value, or above the sum of all adds called by then.
    fn flag_impossible_values(&mut self) {
        let mut called = vec![0];
        let mut sum = 0;
        for op in &self.operations {
            sum += op.amount;
            called.push(sum);
        }
        for number in 0..self.operations.len() {
            let TimedCounterOp {
                observed,
                end,
                amount,
                ..
            } = self.operations[number];
            let (Some(observed), Some(end), false) = (observed, end, self.goes_both_ways) else {
                continue;
            };
            let most = called[self.operations.partition_point(|op| op.start <= end)] - amount;
            self.operations[number].has_impossible_value = observed < 0 || observed > most;
        }
    }

    /// Counts the answers that can be examined, that are ambiguous, and that nothing explains.
    pub(super) fn answers(&self) -> Answers {
        let mut answers = Answers::default();
        for op in self.operations.iter().filter(|op| op.observed.is_some()) {
            answers.all += 1;
            match (self.goes_both_ways, op.has_impossible_value) {
                (true, _) => answers.ambiguous += 1,
                (false, true) => answers.unexplained += 1,
                (false, false) => answers.asked += 1,
            }
        }
        answers
    }

    /// The value that an operation observed, if it can be examined.
    fn examined_value(&self, op: &TimedCounterOp) -> Option<i128> {
        if op.has_impossible_value || self.goes_both_ways {
            None
        } else {
            op.observed
        }
    }

    /// Lists the answers that are below the sum of the adds that returned before their call, in the
    /// order of their calls. Other reads are no evidence, since they may be too high. O(n log n).
    pub(super) fn stale(&self) -> Vec<Stale> {
        let adds = AddsByReturn::new(self.completed_adds());
        self.operations
            .iter()
            .filter_map(|read| adds.staleness(read, self.examined_value(read)?))
            .collect()
    }

    /// The operations that raised the counter and returned.
    fn completed_adds(&self) -> Vec<CompletedAdd> {
        let mut adds = Vec::new();
        for operation in &self.operations {
            if operation.amount > 0
                && let Some(end) = operation.end
            {
                adds.push(CompletedAdd {
                    end,
                    source: operation.source,
                    amount: operation.amount,
                });
            }
        }
        adds
    }
}

/// A counter's completed adds, in the order of their returns.
struct AddsByReturn {
    adds: Vec<CompletedAdd>,
    /// `prefix_sums[i]` is what had surely been added when `adds[i]` returned.
    prefix_sums: Vec<i128>,
    largest_amount: i128,
}

impl AddsByReturn {
    fn new(mut adds: Vec<CompletedAdd>) -> Self {
        adds.sort_unstable();
        let largest_amount = adds.iter().map(|add| add.amount).max().unwrap_or(1);

        let mut prefix_sums = Vec::with_capacity(adds.len());
        let mut sum = 0;
        for add in &adds {
            sum += add.amount;
            prefix_sums.push(sum);
        }
        AddsByReturn {
            adds,
            prefix_sums,
            largest_amount,
        }
    }

    /// Measures how far the value that `read` observed lags behind the adds that returned before
    /// its call. Returns `None` if the value is high enough to include them all.
    fn staleness(&self, read: &TimedCounterOp, observed: i128) -> Option<Stale> {
        let expected_adds = self.adds.partition_point(|add| add.end < read.start);
        let sums = &self.prefix_sums[..expected_adds];
        let included_adds = sums.partition_point(|&sum| sum <= observed);
        let first_missed = self.adds[..expected_adds].get(included_adds)?;

        // At least this many adds are missing, even if each had the largest amount.
        let shortfall = sums.last()? - observed;
        let missing_adds = (shortfall + self.largest_amount - 1) / self.largest_amount;
        Some(Stale {
            read: read.source,
            by: first_missed.source,
            lag: read.start.abs_diff(first_missed.end),
            versions: u64::try_from(missing_adds).unwrap_or(u64::MAX),
        })
    }
}

/// How much each of the operations at `indices` adds.
fn amounts_added(history: &Decoded<Counter>, indices: &[u32]) -> impl Iterator<Item = i128> {
    indices
        .iter()
        .map(move |&index| amount(&history.operations()[index as usize]))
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
        let sum = CounterOperations::new(&counter, all, numbers, findings.spans);
        findings.add_answers(key, &sum.answers(), sum.stale());
    })?;
    Ok(Counted::Adds)
}
