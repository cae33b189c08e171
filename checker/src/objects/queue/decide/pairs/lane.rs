//! The enqueues and the dequeues of a queue, each in the order of their calls.

use rustc_hash::FxHashMap;
use testimony_core::Value;

use crate::decide::timeline::{NEVER, Timeline};
use crate::objects::queue::decide::QueueOp;
use crate::objects::queue::model::{QueueInput, QueueOutput};
use crate::spec::partition::narrow;

/// No operation.
pub(super) const NONE: u32 = u32::MAX;
/// The value of a dequeue that found the queue empty.
pub(super) const EMPTY: u32 = u32::MAX;

/// An enqueue or a dequeue.
#[derive(Clone, Copy, Debug)]
pub(super) struct LaneOp {
    /// The operation's number; [`NONE`] for an initial value of the queue.
    pub(super) op: u32,
    /// The value's number; [`EMPTY`] if there was none.
    pub(super) value: u32,
    /// The places of the operation's call and return on the timeline. Initial values have places of
    /// their own, before all events.
    pub(super) call: u32,
    pub(super) end: u32,
}

/// All operations of a queue.
#[derive(Debug, Default)]
pub(super) struct Lanes {
    /// The enqueues that must take effect.
    pub(super) enqueues: Vec<LaneOp>,
    /// The dequeues that must take effect, including those that found the queue empty.
    pub(super) dequeues: Vec<LaneOp>,
    /// Unknown dequeues.
    pub(super) unknown_dequeues: Vec<LaneOp>,
    /// Unknown enqueues, by value.
    pub(super) spares: Vec<Vec<LaneOp>>,
    /// For each value, the number of its first unknown enqueue among all unknown operations.
    pub(super) first_spare: Vec<usize>,
    /// How many operations are unknown.
    pub(super) unknown: usize,
    /// How many values are there from the start.
    pub(super) initial_length: u32,
    /// The completed enqueues and dequeues of each value.
    pub(super) values: Vec<Balance>,
}

/// The completed enqueues and dequeues of one value, as indices into the lists of [`Lanes`].
#[derive(Debug, Default)]
pub(super) struct Balance {
    /// Enqueues, and dequeues, in the order of their calls.
    pub(super) enqueues: Vec<u32>,
    pub(super) dequeues: Vec<u32>,
    /// The returns of the value's dequeues, in order.
    pub(super) ends: Vec<DequeueReturn>,
}

/// The return of a dequeue of one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DequeueReturn {
    pub(super) end: u32,
    /// The dequeue's index in [`Lanes::dequeues`].
    pub(super) at: u32,
    /// The value's enqueues called minus its dequeues returned, at this return or any later one,
    /// whichever is least. Enqueues of unknown outcome count.
    pub(super) least_surplus: i64,
}

impl Lanes {
    /// Splits a queue's operations into lists of enqueues and dequeues. Values are replaced by
    /// numbers, which are cheaper to compare.
    pub(super) fn new(initial: &[Value], ops: &[QueueOp], timeline: &Timeline) -> Self {
        let mut lanes = Lanes {
            initial_length: narrow(initial.len()),
            ..Lanes::default()
        };
        let mut value_numbers = FxHashMap::default();
        lanes.add_initial_values(initial, &mut value_numbers);
        lanes.add_operations(ops, timeline, &mut value_numbers);
        lanes.build_indexes();
        lanes
    }

    /// Adds an enqueue for each initial value, at the places 0, 1, 2 and so on of the timeline.
    fn add_initial_values<'v>(
        &mut self,
        initial: &'v [Value],
        value_numbers: &mut FxHashMap<&'v Value, u32>,
    ) {
        for (place, value) in (0..).zip(initial) {
            let value_number = self.number(value_numbers, value);
            self.enqueues.push(LaneOp {
                op: NONE,
                value: value_number,
                call: place,
                end: place,
            });
        }
    }

    /// Adds the operations, shifted on the timeline so that they follow the initial values.
    fn add_operations<'v>(
        &mut self,
        ops: &'v [QueueOp],
        timeline: &Timeline,
        value_numbers: &mut FxHashMap<&'v Value, u32>,
    ) {
        for (index, op) in ops.iter().enumerate() {
            let call = timeline.calls[index] + self.initial_length;
            let end = match timeline.returns[index] {
                NEVER => NEVER,
                end => end + self.initial_length,
            };
            let value = match enqueued_or_dequeued_value(op) {
                Some(value) => self.number(value_numbers, value),
                None => EMPTY,
            };
            let operation = LaneOp {
                op: narrow(index),
                value,
                call,
                end,
            };
            self.add(operation, op.input == QueueInput::Dequeue);
        }
    }

    /// How many enqueues of `value` were called by `place`, including those of unknown outcome.
    pub(super) fn enqueues_called_by(&self, value: u32, place: u32) -> usize {
        let completed = self.values[value as usize]
            .enqueues
            .partition_point(|&at| self.enqueues[at as usize].call <= place);
        let unknown = self.spares[value as usize].partition_point(|spare| spare.call <= place);
        completed + unknown
    }

    fn number<'v>(&mut self, numbers: &mut FxHashMap<&'v Value, u32>, value: &'v Value) -> u32 {
        let new = narrow(self.spares.len());
        let number = *numbers.entry(value).or_insert(new);
        if number == new {
            self.spares.push(Vec::new());
        }
        number
    }

    fn add(&mut self, operation: LaneOp, is_dequeue: bool) {
        let lane = match (is_dequeue, operation.end) {
            (true, NEVER) => &mut self.unknown_dequeues,
            (true, _) => &mut self.dequeues,
            (false, NEVER) => &mut self.spares[operation.value as usize],
            (false, _) => &mut self.enqueues,
        };
        lane.push(operation);
    }

    /// Builds the tables with which the search checks quickly that a value has enough copies left.
    fn build_indexes(&mut self) {
        self.number_unknown_operations();
        self.group_completed_by_value();
        self.compute_least_surpluses();
    }

    /// Numbers the operations of unknown outcome, the dequeues first, for the bit set of used ones.
    fn number_unknown_operations(&mut self) {
        self.unknown = self.unknown_dequeues.len();
        for spares in &self.spares {
            self.first_spare.push(self.unknown);
            self.unknown += spares.len();
        }
    }

    fn group_completed_by_value(&mut self) {
        self.values.resize_with(self.spares.len(), Balance::default);
        for (at, operation) in (0..).zip(&self.enqueues) {
            self.values[operation.value as usize].enqueues.push(at);
        }
        for (at, operation) in (0..).zip(&self.dequeues) {
            if operation.value == EMPTY {
                continue;
            }
            let value = &mut self.values[operation.value as usize];
            value.dequeues.push(at);
            value.ends.push(DequeueReturn {
                end: operation.end,
                at,
                least_surplus: 0,
            });
        }
    }

    /// Computes for each dequeue the least surplus of its value, at its return or any later one.
    /// The surplus is the number of enqueues called, minus that of dequeues returned.
    fn compute_least_surpluses(&mut self) {
        for (value, spares) in self.values.iter_mut().zip(&self.spares) {
            value.ends.sort_unstable();
            let mut surplus = i64::MAX;
            let mut returned_dequeues = value.ends.len() as i64;
            for dequeue in value.ends.iter_mut().rev() {
                let completed_enqueues = value
                    .enqueues
                    .partition_point(|&at| self.enqueues[at as usize].call <= dequeue.end);
                let unknown_enqueues =
                    spares.partition_point(|operation| operation.call <= dequeue.end);
                surplus =
                    surplus.min((completed_enqueues + unknown_enqueues) as i64 - returned_dequeues);
                returned_dequeues -= 1;
                dequeue.least_surplus = surplus;
            }
        }
    }
}

/// The value that `op` put into the queue, or is known to have taken from it.
fn enqueued_or_dequeued_value(op: &QueueOp) -> Option<&Value> {
    match (&op.input, &op.seen) {
        (QueueInput::Enqueue(value), _) | (_, Some(QueueOutput::Value(value))) => Some(value),
        _ => None,
    }
}

/// The search's progress through the enqueues, or the dequeues. An operation is admitted once it
/// can be next, and then waits until it happens.
#[derive(Clone, Debug)]
pub(super) struct Progress {
    /// How many operations, in call order, the search has applied or may apply next.
    pub(super) called: u32,
    /// The operations that the search may apply next, in call order.
    pub(super) waiting: Vec<u32>,
}

impl Progress {
    pub(super) fn start(lane: &[LaneOp]) -> Self {
        let mut start = Progress {
            called: 0,
            waiting: Vec::new(),
        };
        start.admit(lane);
        start
    }

    /// Whether everything has happened.
    pub(super) fn is_over(&self) -> bool {
        self.waiting.is_empty()
    }

    /// The earliest return among the waiting operations.
    pub(super) fn deadline(&self, lane: &[LaneOp]) -> u32 {
        let ends = self.waiting.iter().map(|&at| lane[at as usize].end);
        ends.min().unwrap_or(NEVER)
    }

    /// The waiting operation that returns first.
    pub(super) fn first(&self, lane: &[LaneOp]) -> Option<u32> {
        let waiting = self.waiting.iter().copied();
        waiting.min_by_key(|&at| lane[at as usize].end)
    }

    /// Removes a waiting operation that has happened, and admits those that can now be next.
    pub(super) fn happens(&mut self, at: u32, lane: &[LaneOp]) {
        self.waiting.retain(|&other| other != at);
        self.admit(lane);
    }

    /// Admits the operations that can be next: those called before any waiting one returned.
    fn admit(&mut self, lane: &[LaneOp]) {
        let mut deadline = self.deadline(lane);
        while let Some(operation) = lane.get(self.called as usize)
            && operation.call <= deadline
        {
            self.waiting.push(self.called);
            self.called += 1;
            deadline = deadline.min(operation.end);
        }
    }
}
