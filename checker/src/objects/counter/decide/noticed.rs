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
    more: Height,
    less: Height,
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
        let Slack { more, less } = room[later];
        keep.push(match op.input {
            _ if op.returned.is_some() => true,
            CounterInput::Read => false,
            CounterInput::Add(amount) if amount > 0 => amount <= more,
            CounterInput::Add(amount) => amount < 0 && -amount <= less,
        });
    }
    keep
}

/// Every sum that was seen, in the order of the returns.
fn observations(initial: i128, ops: &[CounterOp], timeline: &Timeline) -> Vec<SumObservation> {
    // The totals added and subtracted by the calls so far, and by the returns so far.
    let mut called_up = initial;
    let mut called_down = initial;
    let mut certain_up = 0;
    let mut certain_down = 0;
    let mut certain_at_call: Vec<(Height, Height)> = vec![(0, 0); ops.len()];

    let mut observations = Vec::new();
    for (place, event) in (0..).zip(&timeline.events) {
        match *event {
            Event::Call(op) => {
                certain_at_call[op as usize] = (certain_up, certain_down);
                if let CounterInput::Add(amount) = ops[op as usize].input {
                    called_up += amount.max(0);
                    called_down += amount.min(0);
                }
            }
            Event::Return(op) => {
                // The sum includes the adds that had returned by this operation's call, and may
                // include all that were called by now.
                let (up, down) = certain_at_call[op as usize];
                if let Some(CounterOutput::Value(seen)) = ops[op as usize].seen {
                    observations.push(SumObservation {
                        until: place,
                        slack: Slack {
                            more: seen - (called_down + up),
                            less: (called_up + down) - seen,
                        },
                    });
                }

                if let CounterInput::Add(amount) = ops[op as usize].input {
                    certain_up += amount.max(0);
                    certain_down += amount.min(0);
                }
            }
        }
    }
    observations
}

/// For each suffix of the observations, the largest slack of any. It is zero for the empty suffix.
fn largest_slacks(observations: &[SumObservation]) -> Vec<Slack> {
    let mut room = vec![Slack::default(); observations.len() + 1];
    for (at, observation) in observations.iter().enumerate().rev() {
        let Slack { more, less } = room[at + 1];
        room[at] = Slack {
            more: more.max(observation.slack.more),
            less: less.max(observation.slack.less),
        };
    }
    room
}
