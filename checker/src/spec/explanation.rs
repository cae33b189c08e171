//! A contradiction in words and as data.

/// An answer with at most this many elements is shown whole, including irrelevant elements.
pub const NAMED: usize = 3;

/// The contradiction of a counterexample, in readable sentences.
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
    /// One headline for each operation that may be to blame. Values and times alone do not say
    /// which of them is; a caller that knows more may choose.
    pub accusations: Vec<Accusation>,
}

/// An explanation, and whether its headline has a preface.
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
    /// The `index` of the blamed operation's invocation.
    pub operation: u64,
    /// The `index` of the invocation of the earlier operation that the blamed one contradicts.
    pub than: u64,
    /// The contradiction in one sentence.
    pub headline: String,
}

/// One step of a cycle: `from` must take effect before `to`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CycleEdge {
    /// The invocation `index` of the operation that must come first.
    pub from: u64,
    /// The invocation `index` of the operation that must come second.
    pub to: u64,
    /// Why `from` must take effect before `to`.
    pub why: Why,
}

/// Why one operation must take effect before another. Later releases may add variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Why {
    /// The first operation ended before the second began.
    RealTime,
    /// The second operation observed what the first wrote.
    ReadsFrom,
    /// The value that the first operation wrote or observed was current before the value that the
    /// second wrote.
    WriteOrder,
    /// The first transaction did not see what the second wrote: an anti-dependency.
    Missed,
    /// One process ran the first transaction, and then the second.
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

/// The last sentence of an explanation that names no contradiction, only where orders get stuck.
pub(crate) const ALL_STUCK: &str = "Every other order gets stuck as early or earlier.";

pub(crate) const TRIED_STUCK: &str = "No order that was tried gets further.";

/// The sentence that says that a mutex may be right under another promise.
pub(crate) const REENTRANT: &str = "A mutex does not let its holder acquire it again. If this lock \
                         does, check it with `--promise reentrant`.";

impl Explanation {
    /// The sentences that only spell the headline out. Those that say that the verdict may be wrong
    /// are not among them.
    pub fn elaboration(&self) -> Vec<String> {
        let mut sentences = self.sentences.clone();
        sentences.retain(|sentence| sentence != REENTRANT);
        sentences
    }

    /// Whether the explanation names a contradiction, and not only where every order gets stuck.
    pub fn is_plain(&self) -> bool {
        let is_stuck = |sentence: &String| [ALL_STUCK, TRIED_STUCK].contains(&sentence.as_str());
        !self.headline.is_empty() && !self.sentences.iter().any(is_stuck)
    }
}
