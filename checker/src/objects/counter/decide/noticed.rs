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

/// Computes for each observed sum how far it lies above the lowest sum that was possible then, and
/// below the highest. The result is in the order of the returns.
fn observations(initial: i128, ops: &[CounterOp], timeline: &Timeline) -> Vec<SumObservation> {
    let mut called = AddTotals::default();
    let mut returned = AddTotals::default();
    let mut returned_at_call = vec![AddTotals::default(); ops.len()];

    let mut observations = Vec::new();
    for (place, event) in (0..).zip(&timeline.events) {
        match *event {
            Event::Call(op) => {
                returned_at_call[op as usize] = returned;
                called.include(ops[op as usize].input);
            }
            Event::Return(op) => {
                if let Some(CounterOutput::Value(seen)) = ops[op as usize].seen {
                    // The sum includes the adds that had returned by this operation's call, and may
                    // include all that were called by now.
                    let certain = returned_at_call[op as usize];
                    let lowest = initial + called.negative + certain.positive;
                    let highest = initial + called.positive + certain.negative;
                    observations.push(SumObservation {
                        until: place,
                        slack: Slack {
                            above_lowest: seen - lowest,
                            below_highest: highest - seen,
                        },
                    });
                }
                returned.include(ops[op as usize].input);
            }
        }
    }
    observations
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
