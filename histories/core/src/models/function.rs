//! The functions that clients call, in all models.

use std::fmt;
use std::sync::Arc;

/// The function that a client calls. The words of all models; `get`, `set`/`put`, `delete` are read
/// as `read`, `write`, `remove` where the model is a register or a map.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Function {
    /// Read a value, a set, a counter, a log.
    Read,
    /// Write a value.
    Write,
    /// Compare and set: `[old, new]`.
    Cas,
    /// Is the key, or the element, there?
    Contains,
    /// Remove a key or an element.
    Remove,
    /// Append to a string or a log.
    Append,
    /// Add a number to a counter or the value of a key, or an element to a set.
    Add,
    /// Add 1.
    Increment,
    /// Add -1.
    Decrement,
    /// Put a value at the end of a queue.
    Enqueue,
    /// Take a value from the front of a queue.
    Dequeue,
    /// Take a mutex.
    Acquire,
    /// Give a mutex back.
    Release,
    /// Any other word: a nemesis's, or one that no model has.
    Other(Arc<str>),
    /// A transaction: a list of [micro-operations](crate::Micro).
    Txn,
    /// A bank's [transfer](crate::Transfer).
    Transfer,
    /// Get an id that no other call gets.
    Generate,
    /// Get the argument back.
    Echo,
    /// Extend the lease of a mutex.
    Renew,
    /// Put a message into a stream.
    Send,
    /// Get the next messages of streams, with their offsets.
    Poll,
    /// Choose the streams that the process polls.
    Assign,
    /// Let the system choose the streams that the process polls.
    Subscribe,
    /// Record that a stream was processed up to an offset.
    CommitOffset,
    /// Ask for the offset that was committed.
    CommittedOffset,
    /// Change several keys at one revision.
    Batch,
    /// Get the changes of some keys from a revision on.
    Watch,
}

impl Function {
    /// The number of variants.
    pub(super) const VARIANTS: usize = 27;

    /// The index of the function's enum variant, for lookup tables.
    pub(super) const fn variant(&self) -> usize {
        match self {
            Function::Read => 0,
            Function::Write => 1,
            Function::Cas => 2,
            Function::Contains => 3,
            Function::Remove => 4,
            Function::Append => 5,
            Function::Add => 6,
            Function::Increment => 7,
            Function::Decrement => 8,
            Function::Enqueue => 9,
            Function::Dequeue => 10,
            Function::Acquire => 11,
            Function::Release => 12,
            Function::Other(_) => 13,
            Function::Txn => 14,
            Function::Transfer => 15,
            Function::Generate => 16,
            Function::Echo => 17,
            Function::Renew => 18,
            Function::Send => 19,
            Function::Poll => 20,
            Function::Assign => 21,
            Function::Subscribe => 22,
            Function::CommitOffset => 23,
            Function::CommittedOffset => 24,
            Function::Batch => 25,
            Function::Watch => 26,
        }
    }

    /// The word in a history file.
    pub fn name(&self) -> &str {
        match self {
            Function::Read => "read",
            Function::Write => "write",
            Function::Cas => "cas",
            Function::Contains => "contains",
            Function::Remove => "remove",
            Function::Append => "append",
            Function::Add => "add",
            Function::Increment => "increment",
            Function::Decrement => "decrement",
            Function::Enqueue => "enqueue",
            Function::Dequeue => "dequeue",
            Function::Acquire => "acquire",
            Function::Release => "release",
            Function::Other(word) => word,
            Function::Txn => "txn",
            Function::Transfer => "transfer",
            Function::Generate => "generate",
            Function::Echo => "echo",
            Function::Renew => "renew",
            Function::Send => "send",
            Function::Poll => "poll",
            Function::Assign => "assign",
            Function::Subscribe => "subscribe",
            Function::CommitOffset => "commit-offset",
            Function::CommittedOffset => "committed-offset",
            Function::Batch => "batch",
            Function::Watch => "watch",
        }
    }

    /// Parses a function name from a history file. It does not resolve synonyms, such as "get".
    pub fn from_name(word: &str) -> Self {
        match word {
            "read" => Function::Read,
            "write" => Function::Write,
            "cas" => Function::Cas,
            "contains" => Function::Contains,
            "remove" => Function::Remove,
            "append" => Function::Append,
            "add" => Function::Add,
            "increment" => Function::Increment,
            "decrement" => Function::Decrement,
            "enqueue" => Function::Enqueue,
            "dequeue" => Function::Dequeue,
            "acquire" => Function::Acquire,
            "release" => Function::Release,
            "txn" => Function::Txn,
            "transfer" => Function::Transfer,
            "generate" => Function::Generate,
            "echo" => Function::Echo,
            "renew" => Function::Renew,
            "send" => Function::Send,
            "poll" => Function::Poll,
            "assign" => Function::Assign,
            "subscribe" => Function::Subscribe,
            "commit-offset" => Function::CommitOffset,
            "committed-offset" => Function::CommittedOffset,
            "batch" => Function::Batch,
            "watch" => Function::Watch,
            other => Function::Other(Arc::from(other)),
        }
    }

    /// Whether the function is the `drain` of a queue: as many dequeues as it returns elements.
    /// Recordings have it; in the history that they make the dequeues stand in its place.
    pub fn is_drain(&self) -> bool {
        matches!(self, Function::Other(word) if **word == *"drain")
    }
}

impl From<&str> for Function {
    fn from(word: &str) -> Self {
        Function::from_name(word)
    }
}

impl fmt::Display for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
