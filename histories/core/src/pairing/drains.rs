//! Expands the `drain` of a queue into successive dequeues.
//!
//! Tests of queues end with it: `drain` is called, and returns `[0,1]`. Each element left at some
//! moment between the two, in the order told. So a drain is as many dequeues, which all last as
//! long as it did, each after the one before it ([`Operation::after`]). Dequeues at its return
//! would accuse a correct queue whose other clients dequeued meanwhile; dequeues without an order
//! would miss a queue that is out of order. That the queue was empty in the end it does not say:
//! another client may have enqueued, and most drains stop at the first error. So the elements that
//! it leaves behind are no violation, but [`Drains::undrained`] keeps such a history from passing.
//!
//! A drain that never returned may have taken every element that was possibly enqueued and not
//! certainly dequeued, so it becomes that many dequeues of unknown outcome. These may take effect
//! at any later time, so only the first such drain of each queue needs them.
//!
//! This is done where events are paired, so that every format knows it, while the recording, and
//! what it is converted to, keep the drain as it is.

use rustc_hash::FxHashMap;

use crate::compact::CompactHistory;
use crate::events::event::{Answer, Call};
use crate::events::place::index32;
use crate::events::recording::Warning;
use crate::models::function::Function;
use crate::operations::history::{Operation, Origin, Outcome, Position, RecordedHistory};
use crate::value::Value;

type Op = Operation<Call, Answer>;

/// The ascending numbers of the operations that are drains. Until they are expanded, each is one
/// operation whose answer lists the elements that it took.
#[derive(Clone, Debug, Default)]
pub struct Drains(Vec<u32>);

impl Drains {
    /// Notes that this operation is a drain.
    pub fn note(&mut self, operation: u32) {
        self.0.push(operation);
    }

    /// Whether the history has no drains.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Replaces each drain by dequeues. Queues begin as `initial`. `indices` are those of all
    /// events, so that the new events can get unused ones. O(n log n).
    pub(crate) fn unfold(
        &self,
        operations: Vec<Op>,
        initial: Option<&Value>,
        indices: impl Iterator<Item = u64>,
    ) -> Vec<Op> {
        let taken = self.taken(&operations, initial);
        let places = Places::new(&operations, &self.0, &taken);
        let mut unfolded = Unfolded {
            operations: Vec::with_capacity(operations.len()),
            link_targets: Vec::with_capacity(operations.len()),
            unused: first_unused(indices),
        };
        let mut drains = self.0.iter().zip(taken).peekable();
        for (number, mut operation) in operations.into_iter().enumerate() {
            operation.called = places.moved(operation.called);
            operation.returned = operation.returned.map(|at| places.moved(at));
            operation.after = operation
                .after
                .and_then(|earlier| unfolded.link_targets[earlier as usize]);
            match drains.next_if(|(drain, _)| **drain as usize == number) {
                None => unfolded.push(operation),
                Some((_, taken)) => unfolded.drain(&operation, taken),
            }
        }
        unfolded.operations
    }

    /// Like [`Drains::unfold`], for a compact history of `events` events. It expands all
    /// operations, which is affordable because histories with drains are small.
    pub fn unfold_columns(
        &self,
        history: &CompactHistory,
        initial: Option<&Value>,
        events: u32,
    ) -> CompactHistory {
        let runs = history.origins.index_runs(events);
        let indices = runs.flat_map(|(run, index)| {
            (0..u64::from(run.end - run.start)).map(move |further| index.wrapping_add(further))
        });
        let operations = history.expand().into_operations();
        let unfolded = self.unfold(operations, initial, indices);
        let unfolded =
            RecordedHistory::from_operations(unfolded).of_clients(history.clients.clone());
        CompactHistory::of(history.model(), &unfolded)
    }

    /// A warning for each queue whose last completed drain has left elements behind that were
    /// acknowledged before its call, and that no other call has taken or may have taken. O(n).
    pub fn undrained(&self, operations: &[Op], initial: Option<&Value>) -> Vec<Warning> {
        let mut queues = FxHashMap::default();
        for drain in self.0.iter().map(|&number| &operations[number as usize]) {
            if matches!(drain.outcome, Outcome::Completed(_)) {
                queues.insert(&drain.input.key, DrainedQueue::new(drain, initial));
            }
        }

        let mut drain_numbers = self.0.iter().copied().peekable();
        for (operation, number) in operations.iter().zip(0..) {
            let is_drain = drain_numbers.next_if_eq(&number).is_some();
            if let Some(queue) = queues.get_mut(&operation.input.key) {
                queue.count(operation, is_drain);
            }
        }

        let mut queues = Vec::from_iter(queues.into_values());
        queues.sort_by_key(|queue| queue.drain.called);
        queues.iter().filter_map(DrainedQueue::warning).collect()
    }

    /// How many dequeues each drain becomes.
    fn taken(&self, operations: &[Op], initial: Option<&Value>) -> Vec<u32> {
        let drains = self.0.iter().map(|&drain| &operations[drain as usize]);
        let is_unknown = |op: &Op| op.outcome == Outcome::Unknown;
        let mut left = if drains.clone().any(is_unknown) {
            self.count_remaining_elements(operations, initial)
        } else {
            FxHashMap::default()
        };
        let taken = |drain: &Op| match &drain.outcome {
            Outcome::Completed(answer) => elements(answer.value.as_ref()).len(),
            Outcome::Failed => 1,
            Outcome::Unknown => left.remove(&drain.input.key).unwrap_or_default(),
        };
        drains.map(taken).map(index32).collect()
    }

    /// Counts how many elements each queue may still hold: those that were possibly enqueued, minus
    /// those that were certainly dequeued. A drain of unknown outcome may have taken that many.
    fn count_remaining_elements(
        &self,
        operations: &[Op],
        initial: Option<&Value>,
    ) -> FxHashMap<Option<Value>, usize> {
        let mut queues: FxHashMap<&Option<Value>, QueueCounts> = FxHashMap::default();
        let mut drain_numbers = self.0.iter().copied().peekable();
        for (operation, number) in operations.iter().zip(0..) {
            let is_drain = drain_numbers.next_if_eq(&number).is_some();
            if operation.outcome == Outcome::Failed {
                continue;
            }

            let queue = queues
                .entry(&operation.input.key)
                .or_insert_with(|| QueueCounts::starting_as(initial));
            if is_drain {
                queue.dequeue(drained_elements(operation));
            } else {
                queue.count_enqueue_or_dequeue(operation);
            }
        }

        queues
            .into_iter()
            .map(|(key, queue)| (key.clone(), queue.remaining()))
            .collect()
    }
}

/// What the last completed drain of a queue owes.
struct DrainedQueue<'a> {
    drain: &'a Op,
    /// The elements that were acknowledged before the drain, and all that were ever taken.
    counts: QueueCounts,
    /// How many elements calls of unknown outcome may have taken before the drain returned.
    maybe_taken: usize,
    /// Whether a dequeue has found the queue empty since, so that the checker decides on a loss.
    was_found_empty: bool,
}

impl<'a> DrainedQueue<'a> {
    fn new(drain: &'a Op, initial: Option<&Value>) -> Self {
        DrainedQueue {
            drain,
            counts: QueueCounts::starting_as(initial),
            maybe_taken: 0,
            was_found_empty: false,
        }
    }

    fn count(&mut self, operation: &Op, is_drain: bool) {
        let is_before_drain = operation.returned.is_some_and(|at| at < self.drain.called);
        let is_after_drain = Some(operation.called) > self.drain.returned;
        let is_enqueue = operation.input.f == Function::Enqueue;
        match &operation.outcome {
            Outcome::Completed(_) if is_enqueue && is_before_drain => {
                self.counts.enqueue(&operation.input.value);
            }
            _ if is_enqueue => {}
            Outcome::Completed(_) if is_drain => self.counts.dequeue(drained_elements(operation)),
            Outcome::Completed(answer) if answer.value == Some(Value::Null) => {
                self.was_found_empty |= operation.called > self.drain.called;
            }
            Outcome::Completed(answer) => self.counts.dequeue(&answer.value),
            Outcome::Unknown if !is_after_drain => {
                let most = if is_drain { usize::MAX } else { 1 };
                self.maybe_taken = self.maybe_taken.saturating_add(most);
            }
            Outcome::Unknown | Outcome::Failed => {}
        }
    }

    fn warning(&self) -> Option<Warning> {
        let elements = self.counts.by_value.values();
        let left = elements.map(|counts| counts.enqueued.saturating_sub(counts.dequeued));
        let left: usize = left.sum();
        (left > self.maybe_taken && !self.was_found_empty).then(|| Warning::Undrained {
            key: self.drain.input.key.clone(),
            line: self.drain.call.line,
            missing: left as u64,
        })
    }
}

/// How often each value entered and left one queue.
#[derive(Default)]
struct QueueCounts {
    by_value: FxHashMap<Value, ElementCounts>,
}

#[derive(Default)]
struct ElementCounts {
    enqueued: usize,
    dequeued: usize,
}

impl QueueCounts {
    fn starting_as(initial: Option<&Value>) -> Self {
        let mut queue = QueueCounts::default();
        queue.enqueue(elements(initial));
        queue
    }

    /// Counts the element that an enqueue may have added, or that a dequeue certainly removed.
    fn count_enqueue_or_dequeue(&mut self, operation: &Op) {
        if operation.input.f == Function::Enqueue {
            self.enqueue(&operation.input.value);
        } else if let Outcome::Completed(answer) = &operation.outcome
            && answer.value != Some(Value::Null)
        {
            self.dequeue(&answer.value);
        }
    }

    fn enqueue<'a>(&mut self, values: impl IntoIterator<Item = &'a Value>) {
        for value in values {
            self.by_value.entry(value.canonical()).or_default().enqueued += 1;
        }
    }

    fn dequeue<'a>(&mut self, values: impl IntoIterator<Item = &'a Value>) {
        for value in values {
            self.by_value.entry(value.canonical()).or_default().dequeued += 1;
        }
    }

    /// How many elements the queue may still hold.
    fn remaining(&self) -> usize {
        let mut enqueued: usize = 0;
        let mut dequeued = 0;
        for counts in self.by_value.values() {
            enqueued += counts.enqueued;
            // An element that was delivered twice does not make up for another one. Only a value
            // that was never enqueued counts with all its deliveries.
            dequeued += if counts.enqueued == 0 {
                counts.dequeued
            } else {
                counts.dequeued.min(counts.enqueued)
            };
        }
        enqueued.saturating_sub(dequeued)
    }
}

/// The elements of a list. A null is skipped, since it marks the absence of an element.
fn elements(list: Option<&Value>) -> Vec<&Value> {
    let items: &[Value] = match list {
        Some(Value::List(items)) => items,
        _ => &[],
    };
    let items = items.iter();
    items.filter(|element| **element != Value::Null).collect()
}

/// Shifts the positions of events to make room for the calls and returns of the new dequeues.
struct Places(Vec<Widening>);

/// The call or the return of a drain, and how far the events after it move.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Widening {
    place: Position,
    room: u32,
}

impl Places {
    fn new(operations: &[Op], drains: &[u32], taken: &[u32]) -> Self {
        let mut wider: Vec<Widening> = Vec::new();
        for (&drain, taken) in drains.iter().zip(taken) {
            let drain = &operations[drain as usize];
            let places = [Some(drain.called), drain.returned];
            let places = places.into_iter().flatten();
            wider.extend(places.map(|place| Widening {
                place,
                room: taken.saturating_sub(1),
            }));
        }
        wider.sort_unstable();
        let mut sum: u32 = 0;
        for Widening { room, .. } in &mut wider {
            sum = sum.checked_add(*room).expect(TOO_MANY);
            *room = sum;
        }
        Places(wider)
    }

    fn moved(&self, place: Position) -> Position {
        let before = self.0.partition_point(|widening| widening.place < place);
        let room = before.checked_sub(1).map_or(0, |last| self.0[last].room);
        place.checked_add(room).expect(TOO_MANY)
    }
}

const TOO_MANY: &str = "a history holds at most 2^32 events";

struct Unfolded {
    operations: Vec<Op>,
    /// For each original operation, the new one that an `after` link to it must point to.
    link_targets: Vec<Option<u32>>,
    unused: u64,
}

impl Unfolded {
    fn push(&mut self, operation: Op) {
        self.link_targets.push(Some(index32(self.operations.len())));
        self.operations.push(operation);
    }

    /// Replaces a drain by `count` dequeues, one for each element. All of them last as long as the
    /// drain did, and each is linked after the one before it, which keeps the elements in order.
    fn drain(&mut self, drain: &Op, count: u32) {
        let drained = drained_elements(drain);
        let mut predecessor = drain.after;
        for offset in 0..count {
            let outcome = dequeue_outcome(drain, drained.get(offset as usize).copied());
            let mut dequeue = self.nth_dequeue(drain, offset, count, outcome);
            dequeue.after = predecessor;

            // A dequeue of unknown outcome may never happen, so nothing is linked after it.
            if matches!(dequeue.outcome, Outcome::Completed(_)) {
                predecessor = Some(index32(self.operations.len()));
            }
            self.operations.push(dequeue);
        }

        // An operation that was linked after the drain now follows its last completed dequeue.
        self.link_targets.push(predecessor);
    }

    /// Builds the dequeue at `offset` among the `count` that replace `drain`, not yet linked.
    fn nth_dequeue(&mut self, drain: &Op, offset: u32, count: u32, outcome: Outcome<Answer>) -> Op {
        let offset_from_end = count - 1 - offset;
        Op {
            input: Call {
                f: Function::Dequeue,
                ..drain.input.clone()
            },
            called: drain.called + offset,
            // The dequeues return in reverse order, so that no prefix of the events has an open
            // dequeue that is linked after one which has returned.
            returned: drain.returned.map(|position| position + offset_from_end),
            after: None,
            call: self.dequeue_origin(drain.call, offset),
            end: drain.end.map(|end| self.dequeue_origin(end, offset)),
            process: drain.process,
            outcome,
        }
    }

    /// The origin of an event of a drain's dequeue. Only the first dequeue keeps the drain's index.
    fn dequeue_origin(&mut self, event: Origin, place: u32) -> Origin {
        if place == 0 {
            return event;
        }
        let index = self.unused;
        self.unused += 1;
        Origin { index, ..event }
    }
}

/// The elements that a drain is known to have taken.
fn drained_elements(drain: &Op) -> Vec<&Value> {
    match &drain.outcome {
        Outcome::Completed(answer) => elements(answer.value.as_ref()),
        Outcome::Failed | Outcome::Unknown => Vec::new(),
    }
}

/// The outcome of a drain's dequeue: it returns `element` if the drain completed.
fn dequeue_outcome(drain: &Op, element: Option<&Value>) -> Outcome<Answer> {
    match &drain.outcome {
        Outcome::Completed(_) => Outcome::Completed(Answer {
            value: element.cloned(),
            ..Answer::default()
        }),
        other => other.clone(),
    }
}

/// The start of a range of 2^33 indices that no event uses.
fn first_unused(indices: impl Iterator<Item = u64>) -> u64 {
    const ROOM: u64 = 1 << 33;
    let mut indices: Vec<u64> = indices.collect();
    indices.sort_unstable();
    let mut next = u64::MAX;
    for &index in indices.iter().rev() {
        let above = index.saturating_add(1);
        if next.saturating_sub(above) >= ROOM {
            return above;
        }
        next = index;
    }
    0
}
