//! The name of a function or of a synonym, in a byte.

use crate::models::function::Function;

/// The functions that some model knows, in its own words or in those of others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
#[expect(missing_docs, reason = "each variant is the word that it spells")]
pub enum Word {
    Read,
    Write,
    Cas,
    Contains,
    Remove,
    Append,
    Add,
    Increment,
    Decrement,
    Enqueue,
    Dequeue,
    Drain,
    Acquire,
    Release,
    Get,
    Set,
    Put,
    Delete,
    Txn,
    Transfer,
    Generate,
    Echo,
    Renew,
    Send,
    Poll,
    Assign,
    Subscribe,
    CommitOffset,
    CommittedOffset,
    Broadcast,
    Batch,
    Watch,
    /// A function name that no model knows.
    Other,
}

impl Word {
    /// Every word, in the order of the variants.
    pub const ALL: [Word; 33] = [
        Word::Read,
        Word::Write,
        Word::Cas,
        Word::Contains,
        Word::Remove,
        Word::Append,
        Word::Add,
        Word::Increment,
        Word::Decrement,
        Word::Enqueue,
        Word::Dequeue,
        Word::Drain,
        Word::Acquire,
        Word::Release,
        Word::Get,
        Word::Set,
        Word::Put,
        Word::Delete,
        Word::Txn,
        Word::Transfer,
        Word::Generate,
        Word::Echo,
        Word::Renew,
        Word::Send,
        Word::Poll,
        Word::Assign,
        Word::Subscribe,
        Word::CommitOffset,
        Word::CommittedOffset,
        Word::Broadcast,
        Word::Batch,
        Word::Watch,
        Word::Other,
    ];

    /// The function name as a history file spells it. It is empty for [`Word::Other`].
    fn text(self) -> &'static str {
        match self {
            Word::Read => "read",
            Word::Write => "write",
            Word::Cas => "cas",
            Word::Contains => "contains",
            Word::Remove => "remove",
            Word::Append => "append",
            Word::Add => "add",
            Word::Increment => "increment",
            Word::Decrement => "decrement",
            Word::Enqueue => "enqueue",
            Word::Dequeue => "dequeue",
            Word::Drain => "drain",
            Word::Acquire => "acquire",
            Word::Release => "release",
            Word::Get => "get",
            Word::Set => "set",
            Word::Put => "put",
            Word::Delete => "delete",
            Word::Txn => "txn",
            Word::Transfer => "transfer",
            Word::Generate => "generate",
            Word::Echo => "echo",
            Word::Renew => "renew",
            Word::Send => "send",
            Word::Poll => "poll",
            Word::Assign => "assign",
            Word::Subscribe => "subscribe",
            Word::CommitOffset => "commit-offset",
            Word::CommittedOffset => "committed-offset",
            Word::Broadcast => "broadcast",
            Word::Batch => "batch",
            Word::Watch => "watch",
            Word::Other => "",
        }
    }

    /// Parses a function name from a history file. An unknown name becomes [`Word::Other`].
    pub fn from_text(text: &[u8]) -> Self {
        match text {
            b"read" => Word::Read,
            b"write" => Word::Write,
            b"cas" => Word::Cas,
            b"contains" => Word::Contains,
            b"remove" => Word::Remove,
            b"append" => Word::Append,
            b"add" => Word::Add,
            b"increment" => Word::Increment,
            b"decrement" => Word::Decrement,
            b"enqueue" => Word::Enqueue,
            b"dequeue" => Word::Dequeue,
            b"drain" => Word::Drain,
            b"acquire" => Word::Acquire,
            b"release" => Word::Release,
            b"get" => Word::Get,
            b"set" => Word::Set,
            b"put" => Word::Put,
            b"delete" => Word::Delete,
            b"txn" => Word::Txn,
            b"transfer" => Word::Transfer,
            b"generate" => Word::Generate,
            b"echo" => Word::Echo,
            b"renew" => Word::Renew,
            b"send" => Word::Send,
            b"poll" => Word::Poll,
            b"assign" => Word::Assign,
            b"subscribe" => Word::Subscribe,
            b"commit-offset" => Word::CommitOffset,
            b"committed-offset" => Word::CommittedOffset,
            b"broadcast" => Word::Broadcast,
            b"batch" => Word::Batch,
            b"watch" => Word::Watch,
            _ => Word::Other,
        }
    }

    /// The function that this word names. [`Word::Other`] names none that a model has.
    pub fn function(self) -> Function {
        Function::from_name(self.text())
    }
}
