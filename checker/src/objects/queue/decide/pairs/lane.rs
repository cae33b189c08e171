//! The enqueues and the dequeues of a queue, each in the order of their calls.

use rustc_hash::FxHashMap;
use testimony_history::Value;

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
    /// [`NONE`] for a value that is there from the start.
    pub(super) op: u32,
    /// The value's number; [`EMPTY`] if there was none.
    pub(super) value: u32,
    /// The places of its call and its return. Values that are there from the start have places of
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
    pub(super) takers: Vec<LaneOp>,
    /// Unknown enqueues, by value.
    pub(super) spares: Vec<Vec<LaneOp>>,
    /// The number of the first spare of each value among all unknown operations.
    pub(super) first_spare: Vec<usize>,
    /// How many operations are unknown.
    pub(super) unknown: usize,
    /// How many values are there from the start.
    pub(super) from_start: u32,
    /// Of each value, what is enqueued and dequeued.
    pub(super) values: Vec<Balance>,
}

/// The operations on one value that must happen, by place in their lanes.
#[derive(Debug, Default)]
pub(super) struct Balance {
    /// Enqueues, and dequeues, in the order of their calls.
    pub(super) enqueues: Vec<u32>,
    pub(super) dequeues: Vec<u32>,
    /// The returns of dequeues, in order. Beside each: how many enqueues, unknown ones with them,
    /// were called by then at least beyond those that are needed, and so at all later ones.
    pub(super) ends: Vec<(u32, u32, i64)>,
}

impl Lanes {
    pub(super) fn of(initial: &[Value], ops: &[QueueOp], timeline: &Timeline) -> Self {
        let mut lanes = Lanes {
            from_start: narrow(initial.len()),
            ..Lanes::default()
        };
        let mut numbers: FxHashMap<&Value, u32> = FxHashMap::default();
        for (place, value) in (0..).zip(initial) {
            let value = lanes.number(&mut numbers, value);
            let (op, call, end) = (NONE, place, place);
            lanes.enqueues.push(LaneOp {
                op,
                value,
                call,
                end,
            });
        }
        for (number, op) in ops.iter().enumerate() {
            let end = match timeline.returns[number] {
                NEVER => NEVER,
                end => end + lanes.from_start,
            };
            let value = match (&op.input, &op.seen) {
                (QueueInput::Enqueue(value), _) | (_, Some(QueueOutput::Value(value))) => {
                    lanes.number(&mut numbers, value)
                }
                _ => EMPTY,
            };
            let deed = LaneOp {
                op: narrow(number),
                value,
                call: timeline.calls[number] + lanes.from_start,
                end,
            };
            lanes.add(deed, op.input == QueueInput::Dequeue);
        }
        lanes.count();
        lanes
    }

    fn number<'v>(&mut self, numbers: &mut FxHashMap<&'v Value, u32>, value: &'v Value) -> u32 {
        let new = narrow(self.spares.len());
        let number = *numbers.entry(value).or_insert(new);
        if number == new {
            self.spares.push(Vec::new());
        }
        number
    }

    fn add(&mut self, deed: LaneOp, takes: bool) {
        let lane = match (takes, deed.end) {
            (true, NEVER) => &mut self.takers,
            (true, _) => &mut self.dequeues,
            (false, NEVER) => &mut self.spares[deed.value as usize],
            (false, _) => &mut self.enqueues,
        };
        lane.push(deed);
    }

    /// Numbers the unknown operations, the dequeues first, and sorts the others by value.
    fn count(&mut self) {
        self.unknown = self.takers.len();
        for spares in &self.spares {
            self.first_spare.push(self.unknown);
            self.unknown += spares.len();
        }
        self.values.resize_with(self.spares.len(), Balance::default);
        for (at, deed) in (0..).zip(&self.enqueues) {
            self.values[deed.value as usize].enqueues.push(at);
        }
        let known = (0..)
            .zip(&self.dequeues)
            .filter(|(_, deed)| deed.value != EMPTY);
        for (at, deed) in known {
            let value = &mut self.values[deed.value as usize];
            value.dequeues.push(at);
            value.ends.push((deed.end, at, 0));
        }
        for (value, spares) in self.values.iter_mut().zip(&self.spares) {
            value.ends.sort_unstable();
            let (mut spare, mut needed) = (i64::MAX, value.ends.len() as i64);
            for (end, _, least) in value.ends.iter_mut().rev() {
                let known = value
                    .enqueues
                    .partition_point(|&at| self.enqueues[at as usize].call <= *end);
                let unknown = spares.partition_point(|deed| deed.call <= *end);
                spare = spare.min((known + unknown) as i64 - needed);
                needed -= 1;
                *least = spare;
            }
        }
    }
}

/// How far one lane has got: all that was called early enough to be next has been let in, and what
/// of that has not happened waits.
#[derive(Clone, Debug)]
pub(super) struct Progress {
    /// How many were let in.
    pub(super) called: u32,
    /// Those that wait, in the order of their calls.
    pub(super) waiting: Vec<u32>,
}

impl Progress {
    pub(super) fn start(lane: &[LaneOp]) -> Self {
        let mut start = Progress {
            called: 0,
            waiting: Vec::new(),
        };
        start.let_in(lane);
        start
    }

    /// Whether everything has happened.
    pub(super) fn is_over(&self) -> bool {
        self.waiting.is_empty()
    }

    /// The first return of those that wait.
    pub(super) fn deadline(&self, lane: &[LaneOp]) -> u32 {
        let ends = self.waiting.iter().map(|&at| lane[at as usize].end);
        ends.min().unwrap_or(NEVER)
    }

    /// The first to return of those that wait.
    pub(super) fn first(&self, lane: &[LaneOp]) -> Option<u32> {
        let waiting = self.waiting.iter().copied();
        waiting.min_by_key(|&at| lane[at as usize].end)
    }

    /// One that waits happens.
    pub(super) fn happens(&mut self, at: u32, lane: &[LaneOp]) {
        self.waiting.retain(|&other| other != at);
        self.let_in(lane);
    }

    /// An operation cannot be next if it was called after a required, waiting one returned.
    fn let_in(&mut self, lane: &[LaneOp]) {
        let mut deadline = self.deadline(lane);
        while let Some(deed) = lane.get(self.called as usize)
            && deed.call <= deadline
        {
            self.waiting.push(self.called);
            self.called += 1;
            deadline = deadline.min(deed.end);
        }
    }
}
