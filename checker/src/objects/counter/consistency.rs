//! One counter to which nothing is ever added that makes it smaller, or nothing that makes it
//! greater.
//!
//! Such a counter has only one way to go. Without restriction it grows: one that shrinks is looked
//! at with every sign changed. An answer shows a sum, not which adds are in it.

use testimony_history::{Operation, Outcome, Value};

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
    /// How much it adds; 0 for a read.
    amount: i128,
    /// The value that it found, beyond the initial one.
    found: Option<i128>,
    /// Whether it cannot have found that by then.
    wrong: bool,
}

/// One counter.
#[derive(Debug)]
pub(crate) struct CounterKey {
    /// In the order of their calls.
    acts: Vec<CounterAct>,
    /// Whether it goes both ways, so that nothing can be asked.
    wavers: bool,
}

impl CounterKey {
    /// The counter whose operations have these numbers, in the order of their calls.
    pub(super) fn of(
        counter: &Counter,
        history: &Decoded<Counter>,
        numbers: &[u32],
        spans: &[Span],
    ) -> Self {
        let operation = |source: u32| &history.operations()[source as usize];
        let amounts = || numbers.iter().map(|&source| amount(operation(source)));
        let (grows, shrinks) = (amounts().any(|it| it > 0), amounts().any(|it| it < 0));
        let sign = if shrinks { -1 } else { 1 };
        let act = |&source: &u32| {
            let (start, end) = spans[source as usize];
            let operation = operation(source);
            CounterAct {
                source,
                start,
                end,
                amount: sign * amount(operation),
                found: found(operation).map(|value| sign * (value - counter.initial())),
                wrong: false,
            }
        };
        let mut sum = CounterKey {
            acts: numbers.iter().map(act).collect(),
            wavers: grows && shrinks,
        };
        sum.find_wrong();
        sum
    }

    /// An answer below the start, or above all that had been called by then, is wrong.
    fn find_wrong(&mut self) {
        let mut called = vec![0];
        let mut sum = 0;
        for act in &self.acts {
            sum += act.amount;
            called.push(sum);
        }
        for number in 0..self.acts.len() {
            let CounterAct {
                found, end, amount, ..
            } = self.acts[number];
            let (Some(found), Some(end), false) = (found, end, self.wavers) else {
                continue;
            };
            let most = called[self.acts.partition_point(|act| act.start <= end)] - amount;
            self.acts[number].wrong = found < 0 || found > most;
        }
    }

    /// How many answers show what.
    pub(super) fn answers(&self) -> Answers {
        let mut answers = Answers::default();
        for act in self.acts.iter().filter(|act| act.found.is_some()) {
            answers.all += 1;
            match (self.wavers, act.wrong) {
                (true, _) => answers.ambiguous += 1,
                (false, true) => answers.unexplained += 1,
                (false, false) => answers.asked += 1,
            }
        }
        answers
    }

    /// The value that an operation observed, if it can be examined.
    fn asked(&self, act: &CounterAct) -> Option<i128> {
        act.found.filter(|_| !act.wrong && !self.wavers)
    }

    /// The answers below what had surely been added before they were asked for, in the order of
    /// their calls. What others merely read is no evidence: theirs may be too much. O(n log n).
    pub(super) fn stale(&self) -> Vec<Stale> {
        let adds = self.acts.iter().filter(|act| act.amount > 0);
        let mut ends: Vec<(Moment, u32, i128)> = adds
            .filter_map(|act| Some((act.end?, act.source, act.amount)))
            .collect();
        ends.sort_unstable();
        let most = ends.iter().map(|it| it.2).max().unwrap_or(1);
        let sums: Vec<i128> = ends
            .iter()
            .scan(0, |sum, it| {
                *sum += it.2;
                Some(*sum)
            })
            .collect();
        let mut stale = Vec::new();
        for act in &self.acts {
            let Some(found) = self.asked(act) else {
                continue;
            };
            let before = ends.partition_point(|&(end, ..)| end < act.start);
            let enough = sums[..before].partition_point(|&sum| sum <= found);
            let Some(&(since, by, _)) = ends[..before].get(enough) else {
                continue;
            };
            let missing = (sums[before - 1] - found + most - 1) / most;
            stale.push(Stale {
                read: act.source,
                by,
                lag: act.start.abs_diff(since),
                versions: u64::try_from(missing).unwrap_or(u64::MAX),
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
fn found(operation: &KeyedCounterOp) -> Option<i128> {
    match &operation.outcome {
        Outcome::Completed(CounterOutput::Value(value)) => Some(value - amount(operation)),
        Outcome::Completed(CounterOutput::Done) | Outcome::Failed | Outcome::Unknown => None,
    }
}

/// Examines every key.
pub(super) fn examine(
    initial: Option<&Value>,
    found: &mut Findings<'_>,
) -> Result<Counted, String> {
    let counter = Counter::starting_as(initial)?;
    found.each_key::<Counter>(|found, key, all, numbers| {
        let sum = CounterKey::of(&counter, all, numbers, found.spans);
        found.add_answers(key, &sum.answers(), sum.stale());
    })?;
    Ok(Counted::Adds)
}
