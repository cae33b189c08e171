//! Explains why a counterexample is not linearizable, in words and as data.
//!
//! Every sentence must be true of the whole history that the counterexample is from. Words such as
//! "once", "nothing else" and "again" need care: they may hold only for the excerpt.

pub(crate) mod frontier;
pub(crate) mod scene;
pub(crate) mod stepper;
pub(crate) mod wording;
pub(crate) mod words;

use testimony_core::RecordedHistory;

use crate::spec::decode::{Decode, decode_key};
use crate::spec::explanation::{Explained, Explanation};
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

/// Explains to the user why `history` is not linearizable, in a way that works for any object: it
/// shows the longest legal order of operations, and the operations that cannot come next.
pub(crate) fn by_orders<B: Decode>(
    object: &B,
    history: &RecordedHistory,
    words: &Words<'_>,
    describe_state: fn(&B::State) -> String,
) -> Explanation {
    let operations = decode_key::<B>(history.operations());
    let apply_operation = |state: &B::State, index: usize| {
        let operation = operations.get(index)?;
        object.step(state, &operation.input, operation.seen.as_ref())
    };

    let caveat = caveat_on_omitted_elements(words);
    let mut explanation = frontier::explain(
        object.init(),
        apply_operation,
        history.operations(),
        &|op| words.sentence(op),
        &|op| words.step(op),
        describe_state,
        &|states| format!("the {} is {states}{caveat}", words.object()),
    );

    add_note_on_ignored_outcomes(&mut explanation, words, operations.len());
    explanation
}

/// The clause to append to a state if shrinking removed some of the object's elements.
fn caveat_on_omitted_elements(words: &Words<'_>) -> &'static str {
    if words.omits_elements() {
        ", apart from elements that play no part"
    } else {
        ""
    }
}

/// Adds a note if shrinking made an outcome unknown. The order shown may then skip an operation
/// that had returned, and would look wrong without the note.
fn add_note_on_ignored_outcomes(
    explanation: &mut Explanation,
    words: &Words<'_>,
    operation_count: usize,
) {
    let has_ignored_outcome = (0..operation_count)
        .any(|op| words.recorded(op).returned.is_some() && words.relaxed(op).returned.is_none());
    if has_ignored_outcome {
        explanation
            .sentences
            .insert(0, UNKNOWN_OUTCOMES_NOTE.to_owned());
    }
}

const UNKNOWN_OUTCOMES_NOTE: &str =
    "The proof even lets some of these updates take effect late or never, and does not count them.";
