//! Whether one order of all operations explains a key if real time is left aside: as if they had
//! all been open at once, but for the order of each process. The general search is asked, with few
//! steps.

use rustc_hash::FxHashMap;
use testimony_history::{History, Outcome, RecordedHistory};

use crate::spec::budget::Budget;
use crate::spec::partition::narrow;
use crate::spec::verdict::Verdict;

/// The most operations that are asked about: all are open at once.
const OPERATIONS_MAX: usize = 400;
/// The steps for all keys together, and the most bytes.
const STEPS_MAX: u64 = 400_000;
const BYTES_MAX: u64 = 256 << 20;
/// The least that an example may take.
const EXAMPLE_STEPS: u64 = 20_000;
/// What took longer to find is shown as it is: to make it small would take seconds.
const HARD_STEPS: u64 = 20_000;

/// Judges a history, and counts the steps. An illegal history gets no verdict unless the flag asks
/// for its counterexample.
pub(crate) type TimelessDecider<'a> =
    &'a dyn Fn(&RecordedHistory, &Budget, bool) -> (Option<Verdict>, u64);

/// The searches, over all keys.
pub(super) struct TimelessSearch<'a> {
    decide: TimelessDecider<'a>,
    steps_left: u64,
    /// Whether a key was found that has no such order. One example is enough: to make one small
    /// takes far longer than to find another.
    has_example: bool,
}

/// What one search finds.
pub(super) enum Timeless {
    /// There is such an order.
    Explained,
    /// There is none for these operations, by number in the history.
    Broken(Vec<u32>),
    /// There is none either.
    BrokenToo,
    /// The search did not decide it.
    Open,
}

impl<'a> TimelessSearch<'a> {
    pub(super) fn new(decide: TimelessDecider<'a>) -> Self {
        TimelessSearch {
            decide,
            steps_left: STEPS_MAX,
            has_example: false,
        }
    }

    /// Asks about the operations with these numbers, which are one key.
    pub(super) fn judge(&mut self, history: &RecordedHistory, numbers: &[u32]) -> Timeless {
        if numbers.len() > OPERATIONS_MAX || self.steps_left == 0 {
            return Timeless::Open;
        }
        let within = |steps| Budget {
            steps,
            bytes: BYTES_MAX,
            stop: None,
            threads: 1,
        };
        let timeless = without_times(history, numbers);
        let (mut verdict, steps) = (self.decide)(&timeless, &within(self.steps_left), false);
        self.steps_left = self.steps_left.saturating_sub(steps);
        if verdict.is_none() {
            if std::mem::replace(&mut self.has_example, true) {
                return Timeless::BrokenToo;
            }
            if steps > HARD_STEPS {
                return Timeless::Broken(numbers.to_vec());
            }
            // To be made small for no more than it took to find.
            (verdict, _) = (self.decide)(&timeless, &within(EXAMPLE_STEPS + 2 * steps), true);
        }
        match verdict {
            Some(Verdict::Linearizable(_)) => Timeless::Explained,
            Some(Verdict::Undecided(_)) | None => Timeless::Open,
            Some(Verdict::Illegal(found)) => {
                let places: FxHashMap<u64, u32> = numbers
                    .iter()
                    .map(|&op| (history.operations()[op as usize].call.index, op))
                    .collect();
                let shown = found.operations.operations().iter();
                Timeless::Broken(shown.map(|op| places[&op.call.index]).collect())
            }
        }
    }
}

/// The operations as if all had been open at once, but for the order of each process. A process
/// that goes on after an unknown outcome is another one from there on.
fn without_times(history: &RecordedHistory, numbers: &[u32]) -> RecordedHistory {
    let total = narrow(numbers.len());
    let mut last: FxHashMap<u64, u32> = FxHashMap::default();
    let operations = (0..).zip(numbers).map(|(place, &number)| {
        let mut operation = history.operations()[number as usize].clone();
        operation.called = place;
        operation.after = match operation.outcome {
            Outcome::Completed(_) => last.insert(operation.process, place),
            Outcome::Unknown | Outcome::Failed => last.remove(&operation.process),
        };
        operation.returned = operation.returned.map(|_| total + place);
        operation
    });
    History::from_operations(operations.collect())
}
