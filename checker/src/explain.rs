//! Why a counterexample cannot be explained, in words and as data.
//!
//! Every sentence is a true statement about the history that the counterexample is from. "Once",
//! "nothing else" and "again" are not true of a history because they are of a part of it.

pub(crate) mod frontier;
pub(crate) mod scene;
pub(crate) mod words;

use testimony_history::{Model as Kind, RecordedHistory, Value};

use crate::spec::decode::{Bundled, decode};
use crate::spec::keyed::Keyed;
use words::Words;

/// An answer with no more elements than this is told whole, also with those that play no part.
pub const NAMED: usize = 3;

/// The contradiction, for a tired person.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The contradiction in one sentence.
    pub headline: String,
    /// What happened, step by step.
    pub sentences: Vec<String>,
    /// The `index` of the invocation of each operation that takes part in the contradiction.
    pub marked: Vec<u64>,
    /// The contradiction as a cycle of "must come before", where it is one.
    pub cycle: Option<Vec<CycleEdge>>,
    /// The same contradiction told of each operation that may be the one to blame. Values and times
    /// alone do not say which of them is; whoever knows more may choose.
    pub accusations: Vec<Accusation>,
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

/// Why one operation must take effect before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Why {
    /// It ended before the other began.
    RealTime,
    /// The other observed what it wrote.
    ReadsFrom,
    /// The value that it wrote or observed was current before the value that the other wrote.
    WriteOrder,
}

impl Why {
    /// A short name.
    pub fn name(self) -> &'static str {
        match self {
            Why::RealTime => "real-time",
            Why::ReadsFrom => "reads-from",
            Why::WriteOrder => "write-order",
        }
    }
}

impl Explanation {
    /// Whether it names what contradicts what, and not only where every order gets stuck.
    pub fn is_plain(&self) -> bool {
        let is_stuck = |sentence: &String| {
            [frontier::ALL_STUCK, frontier::TRIED_STUCK].contains(&sentence.as_str())
        };
        !self.headline.is_empty() && !self.sentences.iter().any(is_stuck)
    }

    fn begin_after(&mut self, deed: &str) {
        let accusations = self.accusations.iter_mut();
        let headlines = accusations.map(|accusation| &mut accusation.headline);
        for headline in headlines.chain([&mut self.headline]) {
            *headline = format!("after {deed}: {headline}");
        }
    }

    /// The same contradiction, where all that happened before the anchor was left out.
    fn after(mut self, kind: Kind, words: &Words<'_>) -> Self {
        let Some(anchor) = words.anchor() else {
            return self;
        };
        let alone = words.of_one(anchor);
        // What is said of a register names all that takes part; of a counter it may be a sum.
        let is_cell = matches!(kind, Kind::Register | Kind::CasRegister | Kind::Kv);
        if !(is_cell && self.marked.contains(&anchor.call.index)) {
            self.begin_after(&alone.deed(0));
        }
        let start = format!("{}.", alone.sentence(0));
        self.sentences.retain(|sentence| *sentence != start);
        let start = format!("Start here: {start}");
        self.sentences.insert(0, start);
        self
    }
}

/// Explains a small illegal recorded history of one key, in the words of the original. Nothing
/// before the anchor (an index) matters.
pub(crate) fn explain_recorded<B: Bundled>(
    kind: Kind,
    initial: &Value,
    object: &B,
    history: &RecordedHistory,
    original: &RecordedHistory,
    anchor: Option<u64>,
) -> Explanation {
    let words = Words::of_original(kind, history, original).anchored_at(anchor);
    let known = match kind {
        Kind::Register | Kind::CasRegister | Kind::Kv => {
            crate::objects::register::explain::explain(initial, history, &words)
        }
        Kind::Counter | Kind::Set | Kind::Queue | Kind::Mutex | Kind::Log => {
            scene::explain(kind, initial, history, &words)
        }
    };
    let anywhere = known.is_some() && holds_anywhere(kind);
    let explanation = known.unwrap_or_else(|| by_orders(object, history, &words));
    if anywhere {
        explanation
    } else {
        explanation.after(kind, &words)
    }
}

/// Whether a known contradiction is one wherever one starts. What stands in a log stands there for
/// good, and what is said of a set is said of all that was recorded.
fn holds_anywhere(kind: Kind) -> bool {
    matches!(kind, Kind::Log | Kind::Set)
}

/// Explains by how far an order gets.
fn by_orders<B: Bundled>(object: &B, history: &RecordedHistory, words: &Words<'_>) -> Explanation {
    let Ok(decoded) = decode::<B>(history) else {
        return Explanation::default();
    };
    frontier::explain(
        &Keyed(object.clone()),
        &decoded,
        |op| words.sentence(op),
        |op| words.step(op),
        |state| {
            let but = if words.elides() {
                ", but for elements that play no part"
            } else {
                ""
            };
            let (object, state) = (words.object(), B::state_in_words(state));
            format!("the {object} is {state}{but}")
        },
    )
}
