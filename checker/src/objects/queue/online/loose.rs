//! A model of a queue that leaves the order of concurrently enqueued values open.
//!
//! A [`Queue`](Queue) has its values in an order. Each pair of overlapping enqueues has two orders,
//! so a queue of a hundred values can have too many states to follow until they are dequeued. Here
//! a state is a set: each value with the times between which its enqueue took effect. A value may
//! be taken if no other is there whose enqueue had ended when its own was called.
//!
//! # Why that is the same
//! this is equivalent to a FIFO queue
//!
//! Let operations happen one after the other, and take as the order of the queue that of its
//! dequeues, and after these what is left. No two enqueues change places that do not overlap: the
//! second would have been taken while the first was there. So let each take effect at the latest
//! call among its own and those of the values before it, or when an operation last found the queue
//! empty, if that is later. That is before its return, and before its value is taken: whatever was
//! called by then had happened by then.
//!
//! # Unknown outcomes
//!
//! An enqueue with unknown outcome holds no operation up, so that it matters only if its value is
//! taken: it happens right before that, or never.
//!
//! Which value an unknown dequeue took is open. It is asked to take one only when others have to be
//! out of the way: right before a value is taken that came after them, or before an operation finds
//! the queue empty. Then it is known which: all that came before, or all. If more than one dequeue
//! is needed, the state says how many there were so far.
//!
//! # What need not happen yet
//!
//! At a return, open operations may have happened before the one that returns. An enqueue matters
//! to no other than the dequeue of its value. A dequeue matters if its value is in front of the
//! next that is taken, or if it leaves the queue empty. What matters to no operation can as well
//! happen later, so the state remembers what was taken ahead of time, and all of it must be in
//! front of the value that is taken in the end.
//!
//! # Equal values
//!
//! Of the equal values that may be dequeued next, the one whose enqueue ended first is taken. In an
//! order that takes another copy, the two can swap: the remaining copy's enqueue ended later, so it
//! blocks fewer values, and no value blocks it.
//!
//! # What it does not cover
//!
//! Where a process did several things at one time, it did them in an order that positions do not
//! tell, and then what can change places depends on all else that happens. See
//! [`super`].

use std::borrow::Cow;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use rustc_hash::FxHasher;
use testimony_core::{Answer, Call, Value};

use crate::objects::queue::model::{Queue, QueueInput, QueueOutput};
use crate::online::follow::{Follow, Place};
use crate::spec::decode::Decode;
use crate::spec::model::Model;
use crate::spec::values::list_bytes;

/// A queue whose state leaves the order of concurrently enqueued values open.
#[derive(Clone, Debug)]
pub(super) struct LooseQueue(pub(super) Queue);

/// A call to a loose queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum LooseInput {
    Enqueue(QueuedValue),
    Dequeue,
    /// A dequeue that takes effect before its return, so that another one finds the value gone.
    DequeueAhead,
}

/// A value that is in the queue, or may get there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct QueuedValue {
    value: Value,
    place: Place,
}

/// Hashes only the number of the enqueue, which almost determines the rest.
impl Hash for QueuedValue {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.place.op.hash(hasher);
    }
}

/// Values in the order of the calls of their enqueues.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct QueuedValues {
    all: Vec<QueuedValue>,
    /// The cached hash of the enqueues' numbers. Many states have the same entries, and are hashed
    /// often.
    digest: u64,
    /// The heap size of the values.
    bytes: usize,
}

impl Hash for QueuedValues {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.digest.hash(hasher);
    }
}

impl From<Vec<QueuedValue>> for QueuedValues {
    fn from(all: Vec<QueuedValue>) -> Self {
        let mut hasher = FxHasher::default();
        all.iter().for_each(|entry| entry.hash(&mut hasher));
        QueuedValues {
            digest: hasher.finish(),
            bytes: list_bytes(all.iter().map(|entry| &entry.value)),
            all,
        }
    }
}

/// The queue's entries, and the pending effects of operations with unknown outcomes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct QueueContents {
    entries: Arc<QueuedValues>,
    /// How many values dequeues of unknown outcome have taken; which ones is still open.
    going: usize,
    /// The value of an enqueue of unknown outcome, which the next dequeue must take.
    coming: Option<QueuedValue>,
    /// The values that were dequeued ahead of time, although no operation has needed that yet.
    ahead: Vec<QueuedValue>,
}

impl QueuedValue {
    /// Whether this value is in front of `other` in every order.
    fn precedes(&self, other: &QueuedValue) -> bool {
        let place = &self.place;
        let later = &other.place;
        place.op < later.op && place.until <= later.since
    }
}

impl QueueContents {
    fn new(entries: Vec<QueuedValue>) -> Self {
        QueueContents {
            entries: Arc::new(entries.into()),
            ..QueueContents::default()
        }
    }

    fn is_empty(&self) -> bool {
        self.entries.all.is_empty() && self.coming.is_none()
    }

    /// Whether the number of values in front of `entry` equals that taken by unknown dequeues.
    fn is_next(&self, entry: &QueuedValue) -> bool {
        let before = self
            .entries
            .all
            .iter()
            .filter(|other| other.precedes(entry));
        before.count() == self.going
    }

    /// The state after a completed enqueue; `None` while another operation's effect is pending.
    fn with(&self, entry: &QueuedValue) -> Option<QueueContents> {
        if self.going > 0 || self.coming.is_some() || !self.ahead.is_empty() {
            return None;
        }
        let mut entries = self.entries.all.clone();
        let at = entries.partition_point(|other| other.place.op < entry.place.op);
        entries.insert(at, entry.clone());
        Some(QueueContents::new(entries))
    }

    /// The state after an enqueue of unknown outcome, whose value must be dequeued next.
    fn expecting(&self, entry: &QueuedValue) -> Option<QueueContents> {
        self.coming.is_none().then(|| QueueContents {
            coming: Some(entry.clone()),
            ..self.clone()
        })
    }

    /// The state after a dequeue of unknown outcome. It is empty once as many were taken as it
    /// holds.
    fn with_one_going(&self) -> Option<QueueContents> {
        let going = self.going + 1;
        match &self.coming {
            Some(_) => None,
            None if going >= self.entries.all.len() => Some(QueueContents::default()),
            None => Some(QueueContents {
                going,
                ..self.clone()
            }),
        }
    }

    /// The state after dequeuing `value`. The values in front of it went to unknown dequeues.
    fn without(&self, value: &Value, is_ahead: bool) -> Option<QueueContents> {
        let taken = self.next_equal(value)?;
        let stays =
            |entry: &&QueuedValue| !entry.precedes(taken) && entry.place.op != taken.place.op;
        let left: Vec<QueuedValue> = self.entries.all.iter().filter(stays).cloned().collect();
        let mut ahead: Vec<QueuedValue> = self.ahead.iter().filter(stays).cloned().collect();
        if is_ahead && left.is_empty() {
            // This early dequeue empties the queue, which another dequeue may observe. That
            // justifies all early dequeues so far.
            ahead.clear();
        } else if is_ahead {
            ahead.push(taken.clone());
            ahead.sort_unstable_by_key(|entry| entry.place.op);
        } else if !ahead.is_empty() {
            return None;
        }
        Some(QueueContents {
            ahead,
            ..QueueContents::new(left)
        })
    }

    /// Of the copies of `value` that may be dequeued next, the one whose enqueue ended first.
    fn next_equal(&self, value: &Value) -> Option<&QueuedValue> {
        let all = match &self.coming {
            Some(coming) => std::slice::from_ref(coming),
            None => &self.entries.all,
        };
        let equal = all.iter().filter(|entry| entry.value == *value);
        let free = equal.filter(|entry| self.is_next(entry));
        free.min_by_key(|entry| (entry.place.until, entry.place.op))
    }
}

impl Model for LooseQueue {
    type Input = LooseInput;
    type Output = QueueOutput;
    type State = QueueContents;

    fn init(&self) -> QueueContents {
        let entry = |(op, value): (u64, &Value)| QueuedValue {
            value: value.clone(),
            place: Place {
                op,
                ..Place::default()
            },
        };
        QueueContents::new((0..).zip(self.0.initial()).map(entry).collect())
    }

    fn step(
        &self,
        state: &QueueContents,
        input: &LooseInput,
        seen: Option<&QueueOutput>,
    ) -> Option<QueueContents> {
        match (input, seen) {
            (LooseInput::Enqueue(entry), Some(QueueOutput::Done)) => state.with(entry),
            (LooseInput::Enqueue(entry), None) => state.expecting(entry),
            (LooseInput::Dequeue, Some(QueueOutput::Value(value))) => state.without(value, false),
            (LooseInput::DequeueAhead, Some(QueueOutput::Value(value))) => {
                state.without(value, true)
            }
            (LooseInput::Dequeue, Some(QueueOutput::Empty)) => {
                state.is_empty().then(|| state.clone())
            }
            (LooseInput::Dequeue, None) => state.with_one_going(),
            _ => None,
        }
    }

    fn is_pure(&self, _input: &LooseInput, seen: Option<&QueueOutput>) -> bool {
        seen == Some(&QueueOutput::Empty)
    }

    fn state_bytes(&self, state: &QueueContents) -> usize {
        state.entries.bytes + state.entries.all.len() * size_of::<Place>()
    }
}

impl Decode for LooseQueue {
    fn starting_as(initial: Option<&Value>) -> Result<Self, String> {
        Queue::starting_as(initial).map(LooseQueue)
    }

    fn decode_call(process: u64, call: &Call) -> Result<LooseInput, String> {
        Ok(match Queue::decode_call(process, call)? {
            QueueInput::Enqueue(value) => LooseInput::Enqueue(QueuedValue {
                value,
                place: Place::default(),
            }),
            QueueInput::Dequeue => LooseInput::Dequeue,
        })
    }

    fn decode_answer(call: &Call, answer: &Answer) -> Result<QueueOutput, String> {
        Queue::decode_answer(call, answer)
    }
}

impl Follow for LooseQueue {
    fn ahead(
        input: &LooseInput,
        seen: Option<&QueueOutput>,
    ) -> Option<(LooseInput, Option<QueueOutput>)> {
        Some(match input {
            // Treat an enqueue that is applied before its return as one of unknown outcome, so that
            // only the dequeue of its value can follow.
            LooseInput::Enqueue(_) => (input.clone(), None),
            LooseInput::Dequeue | LooseInput::DequeueAhead => {
                (LooseInput::DequeueAhead, seen.cloned())
            }
        })
    }

    /// Attaches an enqueue's number and times to its value. The number is shifted, because initial
    /// elements count as the first enqueues.
    fn placed<'a>(&self, input: &'a LooseInput, place: Place) -> Cow<'a, LooseInput> {
        let LooseInput::Enqueue(entry) = input else {
            return Cow::Borrowed(input);
        };
        let first = self.0.initial().len() as u64;
        Cow::Owned(LooseInput::Enqueue(QueuedValue {
            value: entry.value.clone(),
            place: Place {
                op: place.op + first,
                ..place
            },
        }))
    }
}
