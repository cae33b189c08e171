//! A contradiction in words and as data.

/// An answer with no more elements than this is told whole, also with those that play no part.
pub const NAMED: usize = 3;

/// The contradiction, for a tired person.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The contradiction in one sentence.
    pub headline: String,
    /// The account of the violation, step by step.
    pub sentences: Vec<String>,
    /// The `index` of the invocation of each operation that takes part in the contradiction.
    pub marked: Vec<u64>,
    /// The contradiction as a cycle of "must come before", where it is one.
    pub cycle: Option<Vec<CycleEdge>>,
    /// The same contradiction told of each operation that may be the one to blame. Values and times
    /// alone do not say which of them is; a caller that knows more may choose.
    pub accusations: Vec<Accusation>,
}

/// An explanation, and how it is built.
pub(crate) struct Explained {
    pub(crate) explanation: Explanation,
    /// Whether the headline begins with an operation that stands for everything before it.
    pub(crate) has_preface: bool,
}

impl From<Explanation> for Explained {
    fn from(explanation: Explanation) -> Self {
        Explained {
            explanation,
            has_preface: false,
        }
    }
}

/// A headline that blames one operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Accusation {
    /// The `index` of its invocation.
    pub operation: u64,
    /// The `index` of the invocation of the one that it contradicts, which had ended before.
    pub than: u64,
    /// The contradiction in one sentence.
    pub headline: String,
}

/// One step of a cycle: `from` must take effect before `to`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CycleEdge {
    /// The `index` of an operation's invocation.
    pub from: u64,
    /// The `index` of an operation's invocation.
    pub to: u64,
    /// Why.
    pub why: Why,
}

/// Why one operation must take effect before another. Later releases may add variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Why {
    /// It ended before the other began.
    RealTime,
    /// The other observed what it wrote.
    ReadsFrom,
    /// The value that it wrote or observed was current before the value that the other wrote.
    WriteOrder,
    /// It did not see what the other transaction wrote: an anti-dependency.
    Missed,
    /// One process ran it, and then the other transaction.
    Session,
}

impl Why {
    /// A short name.
    pub fn name(self) -> &'static str {
        match self {
            Why::RealTime => "real-time",
            Why::ReadsFrom => "reads-from",
            Why::WriteOrder => "write-order",
            Why::Missed => "anti-dependency",
            Why::Session => "session",
        }
    }
}

/// How an explanation ends that only tells how far an order gets.
pub(crate) const ALL_STUCK: &str = "Every other order gets stuck as early or earlier.";

pub(crate) const TRIED_STUCK: &str = "No order that was tried gets further.";

impl Explanation {
    /// Whether it names what contradicts what, and not only where every order gets stuck.
    pub fn is_plain(&self) -> bool {
        let is_stuck = |sentence: &String| [ALL_STUCK, TRIED_STUCK].contains(&sentence.as_str());
        !self.headline.is_empty() && !self.sentences.iter().any(is_stuck)
    }
}
