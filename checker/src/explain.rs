//! Explains why a counterexample is not linearizable, in words and as data.
//!
//! Every sentence must be true of the whole history that the counterexample is from. Words such as
//! "once", "nothing else" and "again" need care: they may hold only for the excerpt.

pub(crate) mod frontier;
pub(crate) mod scene;
pub(crate) mod wording;
pub(crate) mod words;

use testimony_core::RecordedHistory;

use crate::spec::decode::{Decode, decode_key};
use crate::spec::explanation::Explained;
pub use crate::spec::explanation::{Accusation, CycleEdge, Explanation, NAMED, Why};
use scene::Scene;
use wording::{NameAnchor, Wording};
use words::Words;

impl Explanation {
    fn begin_after(&mut self, deed: &str) {
        let accusations = self.accusations.iter_mut();
        let headlines = accusations.map(|accusation| &mut accusation.headline);
        for headline in headlines.chain([&mut self.headline]) {
            *headline = format!("after {deed}: {headline}");
        }
    }

    /// Adds that the explanation starts at the anchor, if all that happened before it was left out.
    fn after(mut self, named: NameAnchor, words: &Words<'_>) -> Explained {
        let Some(anchor) = words.anchor() else {
            return self.into();
        };
        let alone = words.of_one(anchor);
        let has_preface =
            named != NameAnchor::UnlessMarked || !self.marked.contains(&anchor.call.index);
        if has_preface {
            self.begin_after(&alone.deed(0));
        }
        let start = format!("{}.", alone.sentence(0));
        self.sentences.retain(|sentence| *sentence != start);
        let start = format!("Start here: {start}");
        self.sentences.insert(0, start);
        Explained {
            explanation: self,
            has_preface,
        }
    }
}

/// Explains a small illegal recorded history of one key by a contradiction that its object knows,
/// or else by `otherwise`.
pub(crate) fn explain_recorded(
    wording: &Wording,
    scene: &Scene<'_>,
    otherwise: &dyn Fn() -> Explanation,
) -> Explained {
    let is_small = scene.operations.len() <= wording.most_operations;
    let known = if is_small {
        (wording.contradiction)(scene)
    } else {
        None
    };
    match known {
        Some(known) if wording.anchor == NameAnchor::UnlessKnown => known.into(),
        known => known
            .unwrap_or_else(otherwise)
            .after(wording.anchor, scene.words),
    }
}

/// Explains a counterexample by its longest legal order, and the operations that cannot come next.
pub(crate) fn by_orders<B: Decode>(
    object: &B,
    history: &RecordedHistory,
    words: &Words<'_>,
    describe_state: fn(&B::State) -> String,
) -> Explanation {
    let ops = decode_key::<B>(history.operations());
    let caveat = if words.omits_elements() {
        ", apart from elements that play no part"
    } else {
        ""
    };
    let mut explanation = frontier::explain(
        object.init(),
        |state, op| {
            let op = ops.get(op)?;
            object.step(state, &op.input, op.seen.as_ref())
        },
        history.operations(),
        &|op| words.sentence(op),
        &|op| words.step(op),
        describe_state,
        &|states| format!("the {} is {states}{caveat}", words.object()),
    );

    // Shrinking may have made an outcome unknown. The order above may then skip an operation that
    // had returned, and would look wrong without a note.
    let has_forgotten_outcome = (0..ops.len())
        .any(|op| words.recorded(op).returned.is_some() && words.relaxed(op).returned.is_none());
    if has_forgotten_outcome {
        explanation
            .sentences
            .insert(0, UNKNOWN_OUTCOMES_NOTE.to_owned());
    }
    explanation
}

const UNKNOWN_OUTCOMES_NOTE: &str =
    "The proof even lets some of these updates take effect late or never, and does not count them.";
