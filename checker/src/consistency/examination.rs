//! The results of an examination.

use testimony_core::{Answer as RecordedAnswer, Call, Operation, Promise, Value};

use crate::spec::verdict::Standing;

/// The staleness, losses and remaining guarantees of a history that is not linearizable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Examination {
    /// The unit of lags and Δ.
    pub unit: Unit,
    /// The kind of item that a stale answer lacks.
    pub counted: Counted,
    /// How many answers there were, and how many of them could be tested for staleness.
    pub answers: Answers,
    /// How far behind answers were.
    pub staleness: Staleness,
    /// The updates that are missing at the end.
    pub missing: Missing,
    /// The least Δ for which the history is Δ-atomic.
    pub delta: Delta,
    /// The guarantees that still hold.
    pub guarantees: Guarantees,
}

/// The unit of lags and Δ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// Nanoseconds of the recording's times.
    Nanoseconds,
    /// Events of the recording, where an event has no time or times go backwards.
    Events,
}

/// The unit of [`StaleRead::versions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counted {
    /// Versions of a register or a key, each made by an update.
    Versions,
    /// Elements of a log or a set.
    Elements,
    /// Adds to a counter.
    Adds,
}

/// Counts of the completed operations whose answer reveals a value: reads, comparisons (one that
/// matched saw the old value), and each `contains` or `remove` with a result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Answers {
    /// How many answers reveal something about a value.
    pub all: u64,
    /// The answers whose value is the initial one, or can have been made by exactly one operation.
    /// Only these can be found stale.
    pub asked: u64,
    /// The answers whose value several operations can have made.
    pub ambiguous: u64,
    /// The answers that only say that some value is there, or that it is not a certain one.
    pub partial: u64,
    /// The answers whose value no operation called by then can have made, and the comparisons whose
    /// result contradicts what they expected and found. They are wrong, but not stale.
    pub unexplained: u64,
}

/// How far behind answers were. An answer is *stale* if its value had surely been replaced when the
/// operation was called: the value had been there (its update, or a read of it, had ended), after
/// that an update was called, and that update had taken effect (it, or a read of its value, had
/// ended). Each stale answer contradicts linearizability by itself, with at most four other
/// operations. Not every violation has a stale answer; reads that contradict each other do not show
/// which of them is the stale one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Staleness {
    /// The stale answers, worst first: by lag, then by versions, then in the order of calls.
    pub reads: Vec<StaleRead>,
    /// A histogram of the stale answers' lags, in ascending order; empty if no answer is stale.
    pub histogram: Vec<Bucket>,
    /// The operation that replaced the value of the worst stale answer, and that answer's
    /// operation.
    pub worst: Vec<Operation<Call, RecordedAnswer>>,
}

/// Elements of logs and sets that the last whole read of their key does not show, though they were
/// surely there before it was called, and no operation removes them. In the end of a run, when all
/// is healed, these are lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Missing {
    /// How many elements are missing.
    pub elements: u64,
    /// How many elements were certainly present before the last full read of their key.
    pub of: u64,
}

/// An answer whose value had been replaced before it was asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaleRead {
    /// The `index` of the stale read's invocation.
    pub operation: u64,
    /// The key that was read.
    pub key: Option<Value>,
    /// The process that asked.
    pub process: u64,
    /// How long before the read's call its value had certainly been replaced, in the examination's
    /// [`Unit`]; above 0. This is a lower bound.
    pub lag: u64,
    /// How many newer versions certainly existed when the read was called; at least 1. This is a
    /// lower bound.
    pub versions: u64,
    /// The `index` of the invocation whose return shows that the value had been replaced.
    pub replaced_by: u64,
}

/// How many stale answers had a lag in a range. Bounds are 1, 2, 5, 10, 20, 50, ...
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bucket {
    /// The inclusive lower bound of the lags.
    pub from: u64,
    /// The exclusive upper bound of the lags.
    pub below: u64,
    /// How many stale answers have a lag in this range.
    pub reads: u64,
}

/// The least Δ for which a history is Δ-atomic (Golab, Li and Shah, "Analyzing consistency
/// properties for fun and profit", PODC 2011): it would be linearizable if every read had been
/// called Δ earlier. For this question a compare-and-set is a read of what it saw and a write of
/// its own, so two that replace the same value count for nothing here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delta {
    /// The exact least Δ, in the examination's [`Unit`].
    Least(u64),
    /// A lower bound of Δ, because some answers could not be tested for staleness.
    AtLeast(u64),
    /// No Δ is enough: an answer shows a value whose update had not been called by then.
    Never,
}

/// Five promises that are weaker than linearizability, as [`promises`](crate::promises) defines and
/// decides them. The four session guarantees (Terry et al., "Session guarantees for weakly
/// consistent replicated data", PDIS 1994) apply to each key by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guarantees {
    /// One order of all operations explains every answer and keeps the order of each process, but
    /// not that of real time (Lamport 1979).
    pub sequential_consistency: Answer,
    /// An operation sees the earlier updates of its process.
    pub read_your_writes: Answer,
    /// An operation sees all that its process has seen before.
    pub monotonic_reads: Answer,
    /// An update is seen only after the earlier updates of its process.
    pub monotonic_writes: Answer,
    /// An update is seen only after all that its process had seen.
    pub writes_follow_reads: Answer,
}

impl Guarantees {
    /// Each answer with the promise that [`promises`](crate::promises) judges in depth.
    pub fn by_promise(&self) -> [(Promise, &Answer); 5] {
        [
            (Promise::Sequential, &self.sequential_consistency),
            (Promise::ReadYourWrites, &self.read_your_writes),
            (Promise::MonotonicReads, &self.monotonic_reads),
            (Promise::MonotonicWrites, &self.monotonic_writes),
            (Promise::WritesFollowReads, &self.writes_follow_reads),
        ]
    }
}

/// Whether a promise was kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The promise was tested, and kept on every key.
    Holds {
        /// How many operations could have broken the promise.
        tested: u64,
    },
    /// The promise was broken.
    Broken {
        /// A lower bound on the number of keys that break the promise; 1 if only several keys
        /// together break it.
        keys: u64,
        /// A few operations that prove the violation.
        example: Box<Example>,
    },
    /// The history does not show whether the promise was kept.
    Unknown {
        /// Why the question stays open.
        why: Doubt,
        /// How many operations were tested, although the result is inconclusive.
        tested: u64,
    },
}

impl Answer {
    /// The answer without its evidence.
    pub fn standing(&self) -> Standing {
        match self {
            Answer::Holds { .. } => Standing::Holds,
            Answer::Broken { .. } => Standing::Violated,
            Answer::Unknown { .. } => Standing::Undecided,
        }
    }
}

/// Why a history does not settle whether a promise was kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// No process made the calls that could break the promise, or no answer could show a breach.
    NothingToTest,
    /// The history is too long or too hard for a brief attempt.
    TooLong,
}

/// Operations that cannot all keep a promise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Example {
    /// The operations' key, if they all have the same one.
    pub key: Option<Value>,
    /// The operations, with their places in the file. If `direct`, one process called the first
    /// and then the second, and the second saw a version older than that of the first.
    pub operations: Vec<Operation<Call, RecordedAnswer>>,
    /// Whether the first two operations alone show the violation.
    pub direct: bool,
}
