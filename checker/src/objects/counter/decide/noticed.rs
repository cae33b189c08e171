//! Unknown adds that cannot come before any operation that would notice them.
//!
//! An observed sum is at least the initial value, plus all that was surely added, minus all that
//! may have been subtracted; the upper bound is symmetric. An unknown add that would exceed this
//! slack comes after the observation in every order. If that holds for all observations that return
//! after its call, no answer depends on the add, and it can be dropped.

use super::CounterOp;
use crate::decide::monotone::Height;
use crate::decide::timeline::{Event, Timeline};
use crate::objects::counter::model::{CounterInput, CounterOutput};

/// The slack that an observed sum leaves for adds that may precede it.
struct SumObservation {
    /// The place on the timeline at which the observing operation returned.
    until: u32,
    /// How much the optional adds before the observation can have raised or lowered the sum.
    slack: Slack,
}

#[derive(Clone, Copy, Default)]
struct Slack {
    above_lowest: Height,
    below_highest: Height,
}

/// For each operation, whether it completed or can affect an observed sum. O(n log n).
pub(super) fn noticed(initial: i128, ops: &[CounterOp]) -> Vec<bool> {
    let all_known = ops.iter().all(|op| op.returned.is_some());
    if all_known {
        return vec![true; ops.len()];
    }
    let timeline = Timeline::new(ops);
    let observations = observations(initial, ops, &timeline);
    let room = largest_slacks(&observations);
    let mut keep = Vec::with_capacity(ops.len());
    for (op, &call) in ops.iter().zip(&timeline.calls) {
        let later = observations.partition_point(|observation| observation.until < call);
        let Slack {
            above_lowest,
            below_highest,
        } = room[later];
        keep.push(match op.input {
            _ if op.returned.is_some() => true,
            CounterInput::Read => false,
            CounterInput::Add(amount) if amount > 0 => amount <= above_lowest,
            CounterInput::Add(amount) => amount < 0 && -amount <= below_highest,
        });
    }
    keep
}

/// Compares each value that a counter returned with the range that was possible at the time. For
/// example, a read of 5 in the range 3 to 9 is 2 above the lowest and 4 below the highest.
///
/// The result is in the order of the returns.
fn observations(initial: i128, ops: &[CounterOp], timeline: &Timeline) -> Vec<SumObservation> {
    let mut started_adds = AddTotals::default();
    let mut finished_adds = AddTotals::default();
    let mut finished_before_call = vec![AddTotals::default(); ops.len()];

    let mut observations = Vec::new();
    for (time, event) in (0..).zip(&timeline.events) {
        match *event {
            Event::Call(op) => {
                finished_before_call[op as usize] = finished_adds;
                started_adds.include(ops[op as usize].input);
            }
            Event::Return(op) => {
                if let Some(CounterOutput::Value(value)) = ops[op as usize].seen {
                    // The value must include the adds that finished before the call, and may
                    // include all that have started by now.
                    let required_adds = finished_before_call[op as usize];
                    let slack = distance_to_bounds(value, initial, required_adds, started_adds);
                    observations.push(SumObservation { until: time, slack });
                }
                finished_adds.include(ops[op as usize].input);
            }
        }
    }
    observations
}

/// How far `value` is from the extremes that a counter can reach with the `possible` adds, of which
/// the `required` ones must count.
fn distance_to_bounds(
    value: i128,
    initial: i128,
    required: AddTotals,
    possible: AddTotals,
) -> Slack {
    let lowest = initial + possible.negative + required.positive;
    let highest = initial + possible.positive + required.negative;
    Slack {
        above_lowest: value - lowest,
        below_highest: highest - value,
    }
}

/// The sums of the positive and of the negative amounts among some adds.
#[derive(Clone, Copy, Default)]
struct AddTotals {
    positive: Height,
    negative: Height,
}

impl AddTotals {
    fn include(&mut self, input: CounterInput) {
        if let CounterInput::Add(amount) = input {
            self.positive += amount.max(0);
            self.negative += amount.min(0);
        }
    }
}

/// For each suffix of the observations, the largest slack of any. It is zero for the empty suffix.
fn largest_slacks(observations: &[SumObservation]) -> Vec<Slack> {
    let mut room = vec![Slack::default(); observations.len() + 1];
    for (at, observation) in observations.iter().enumerate().rev() {
        let Slack {
            above_lowest,
            below_highest,
        } = room[at + 1];
        room[at] = Slack {
            above_lowest: above_lowest.max(observation.slack.above_lowest),
            below_highest: below_highest.max(observation.slack.below_highest),
        };
    }
    room
}
