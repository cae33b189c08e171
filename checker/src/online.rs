//! Checks linearizability while the history is still being written.
//!
//! A [`Stream`] is told every call and every end in order, and knows at any time whether what it
//! was told so far is linearizable. It holds what is open and what every order may have led to, not
//! the history: memory is bounded by how much goes on at once, not by how long. Each key is watched
//! on its own (linearizability is local: Herlihy and Wing 1990, section 3.3): by search
//! (`online/watch.rs`), unless its object has a better way (`objects/*/online.rs`). There it is
//! said why the verdicts are those of [`check_recorded`](crate::check_recorded). An object with too
//! many states to keep is judged whole from time to time, as long as its history is short enough to
//! remember (`online/review.rs`).
//!
//! The price is evidence: a stream keeps no witness and no counterexample. What it calls illegal, a
//! full check of the recording should confirm and explain.

pub(crate) mod follow;
mod frontier;
mod key;
pub(crate) mod keys;
mod machine;
mod replay;
pub(crate) mod review;
mod rows;
mod tickets;
mod watch;

use testimony_core::{Answer, Call, Origin, Outcome, Value};

use crate::spec::verdict::{Exhausted, Reason, Standing};
use frontier::Bounds;
pub(crate) use replay::first_illegal;
pub use tickets::Tickets;

/// The sequence number of an event that ends an operation.
pub(crate) type EventId = u64;

/// A check that goes on while the history is written.
///
/// ```
/// use testimony_checker::{Stream, StreamLimits};
/// use testimony_history::{Answer, Call, Function, Model, Origin, Outcome, Value};
///
/// let mut stream = Stream::new(Model::Register, None, StreamLimits::default())?;
/// let read = Call { f: Function::Read, key: None, value: None };
/// let unwritten = Answer { value: Some(Value::Int(7)), ..Answer::default() };
/// let ticket = stream.call(1, &read, &[]);
/// let origin = Origin { line: 3, ..Origin::default() };
/// stream.end(ticket, &read, &Outcome::Completed(unwritten), origin);
/// stream.catch_up();
/// assert_eq!(stream.violation().unwrap().event.line, 3);
/// # Ok::<(), String>(())
/// ```
pub struct Stream {
    keys: Box<dyn Watched>,
}

/// The resources that a stream may spend on a key before it reports the key as given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamLimits {
    /// The most search configurations to keep for one key.
    pub configurations: usize,
    /// The most bytes for the states of one key.
    pub bytes: usize,
    /// The most search steps to spend on one return.
    pub steps: u64,
    /// The most events of one key to buffer while an operation on it is open. An operation that
    /// stays open for longer counts as having an unknown outcome.
    pub window: usize,
    /// The most bytes of past operations to keep, so that a key which is too hard to check event by
    /// event can be judged from its beginning. Beyond that, the stream gives such a key up.
    pub past: usize,
}

/// Names an operation that a [`Stream`] was told of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    pub(crate) key: u32,
    pub(crate) op: u64,
}

/// The end of the shortest prefix that no order explains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The key of the object whose history is illegal.
    pub key: Option<Value>,
    /// The event, as the caller named it: the return, or the certain failure, that no order of the
    /// operations called until then explains.
    pub event: Origin,
}

/// A stream's verdict at the end of the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamVerdict {
    /// Some order explains everything.
    Linearizable,
    /// No order explains the events up to this one.
    Illegal(Violation),
    /// Some key was given up, and no violation was found.
    Undecided(Exhausted),
}

impl StreamVerdict {
    /// The verdict without its details.
    pub fn standing(&self) -> Standing {
        match self {
            StreamVerdict::Linearizable => Standing::Holds,
            StreamVerdict::Illegal(_) => Standing::Violated,
            StreamVerdict::Undecided(_) => Standing::Undecided,
        }
    }
}

/// How much a stream holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamSize {
    /// How many keys the stream has seen.
    pub keys: usize,
    /// How many events are buffered. For a register under the zone algorithm, its stored values and
    /// reads count.
    pub events: usize,
    /// Configurations, over all keys.
    pub configurations: usize,
    /// The approximate memory in bytes.
    pub bytes: usize,
}

impl Default for StreamLimits {
    fn default() -> Self {
        StreamLimits::DEFAULT
    }
}

impl StreamLimits {
    /// Fit for a machine on which a cluster runs as well: some tens of megabytes.
    pub const DEFAULT: StreamLimits = StreamLimits {
        configurations: 1 << 16,
        bytes: 32 << 20,
        steps: 1 << 21,
        window: 1 << 16,
        past: 32 << 20,
    };

    fn bounds(&self) -> Bounds {
        Bounds {
            configurations: self.configurations,
            bytes: self.bytes,
            steps: self.steps,
        }
    }
}

impl Stream {
    pub(crate) fn of(keys: Box<dyn Watched>) -> Self {
        Stream { keys }
    }

    /// A process calls an operation. `after` are operations that the same process completes at the
    /// very time of this call, in order: where calls rank before returns of the same time,
    /// positions do not say that they come first.
    ///
    /// Calls and ends are to be told in the order of their positions. A process that goes on after
    /// an unknown outcome counts as another one.
    pub fn call(&mut self, process: u64, call: &Call, after: &[Ticket]) -> Ticket {
        self.keys.call(process, call, after)
    }

    /// An operation ends; `call` is what it called, `event` the caller's name for this.
    ///
    /// Amortized time is that of the search for one event. The verdict may be put off until
    /// [`Stream::catch_up`], or until a few hundred more events of the key were told.
    pub fn end(&mut self, ticket: Ticket, call: &Call, outcome: &Outcome<Answer>, event: Origin) {
        self.keys.end(ticket, call, outcome, event);
    }

    /// Decides whether everything told so far is legal. O(what is open and what was told since it
    /// was called), for each key that something was told of since the last time.
    pub fn catch_up(&mut self) {
        self.keys.catch_up();
    }

    /// The first violation, if one was found.
    pub fn violation(&self) -> Option<&Violation> {
        self.keys.found().map(|(_, violation)| violation)
    }

    /// The verdict on everything told, whose open operations have unknown outcomes.
    pub fn finish(mut self) -> StreamVerdict {
        self.keys.finish();
        match (self.violation(), self.undecided()) {
            (Some(violation), _) => StreamVerdict::Illegal(violation.clone()),
            (None, Some(why)) => StreamVerdict::Undecided(why),
            (None, None) => StreamVerdict::Linearizable,
        }
    }

    /// Why the smallest undecided key is undecided, if there is one.
    fn undecided(&self) -> Option<Exhausted> {
        let lost = self.keys.lost().iter();
        let undecided: Vec<Lost> = lost.filter_map(|key| self.keys.why_lost(*key)).collect();
        let partitions = undecided.len();
        let Lost { key, reason } = undecided.into_iter().min_by(|a, b| a.key.cmp(&b.key))?;
        Some(Exhausted {
            key,
            partitions,
            ..Exhausted::because(reason)
        })
    }

    /// How much is held. O(number of keys).
    pub fn size(&self) -> StreamSize {
        self.keys.size()
    }
}

/// The model-specific checker behind a [`Stream`].
pub(crate) trait Watched: Send {
    fn call(&mut self, process: u64, call: &Call, after: &[Ticket]) -> Ticket;
    fn end(&mut self, ticket: Ticket, call: &Call, outcome: &Outcome<Answer>, event: Origin);
    fn catch_up(&mut self);
    /// Stops following a key event by event, and judges it whole from now on, if that is possible.
    fn judge_whole(&mut self, _key: u32) {}
    /// Decides all remaining events at the end of the history.
    fn finish(&mut self) {
        self.catch_up();
    }
    /// The first violation, if one was found, and the event by number.
    fn found(&self) -> Option<&(EventId, Violation)>;
    /// The keys that were given up, by number.
    fn lost(&self) -> &[u32];
    /// Why a key that was given up is undecided, if it still is.
    fn why_lost(&self, key: u32) -> Option<Lost>;
    fn size(&self) -> StreamSize;
}

/// A stream that tracks every state that its keys can be in.
pub(crate) trait Following: Watched {
    /// Steps spent on a key.
    fn steps(&self, key: u32) -> u64;
    /// Stops following a key, because another check judges it more cheaply.
    fn give_up(&mut self, key: u32);
}

/// A key that was given up, and why.
pub(crate) struct Lost {
    key: Option<Value>,
    reason: Reason,
}

#[cfg(test)]
mod tests;
