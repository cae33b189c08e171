//! Carries the ambiguities of a history over into its converted copy.
//!
//! Our formats are unambiguous, so the other interpretations of the original cannot be tried on the
//! copy. `convert` tries them, and writes the ambiguities that remain into the header.

use testimony_checker::{Exhausted, Reason, Standing};
use testimony_history::account::Concern;
use testimony_history::{Header, Value};

use super::alternative::{Advice, Alternative, Change, Doubted};
use super::readings::{self, can_combine};
use super::trial::Trial;
use super::{AsRead, advice, extent, is_decided, values};
use crate::files::history_file::Unpaired;
use crate::files::reading::options::Reading;
use crate::files::reading::{Beginning, DOUBTS, doubts_in};
use crate::shell::limits::Limits;

const CONCERNS: [(Concern, &str); 5] = [
    (Concern::Pass, "pass"),
    (Concern::Untested, "pass"),
    (Concern::Violation, "violation"),
    (Concern::Durations, "durations"),
    (Concern::Sessions, "sessions"),
];

/// Records in the header the ambiguities (doubts) of `original` that may change a verdict, so that
/// the converted file keeps them. Returns a sentence for each that changes the verdict of `check`
/// with the same options.
pub(crate) fn keep(original: &mut Unpaired, reading: &Reading, limits: &Limits) -> Vec<String> {
    let doubts = &original.account.doubts;
    let states_initial = !original.account.lacks_initial;
    let beginning = Beginning::of(reading, &original.recording.header, states_initial);

    // Judge the file only for ambiguities that can be tested now. The others concern promises that
    // only a later `check` will name.
    let can_be_tried = beginning == Beginning::Unstated
        || !original.account.restarts.is_empty()
        || doubts.iter().any(|doubt| can_combine(doubt.concern));
    let is_judged = can_be_tried && reading.model_program.is_none();
    let mut file = if is_judged {
        original.paired(reading).ok()
    } else {
        None
    };
    let judgement = file
        .as_mut()
        .and_then(|file| AsRead::judge(file, limits).ok());
    let judged = file.as_ref().zip(judgement.as_ref());
    let as_read = judged.map(|(file, judgement)| judgement.subject(file, limits));
    let subject = as_read.filter(is_decided);

    // Keep the doubts of an earlier conversion, but decide anew on the one about initial values.
    let mut kept = KeptDoubts {
        entries: doubts_in(&original.recording.header).to_vec(),
        ..KeptDoubts::default()
    };
    kept.entries
        .retain(|doubt| Beginning::of_doubt(doubt).is_none());
    let passes = subject.is_some_and(|subject| subject.standing == Standing::Holds);
    if beginning == Beginning::Any || !passes {
        kept.entries.extend(beginning.as_doubt());
    }

    // Try the other interpretations. Without a verdict to compare with, a file that may hold
    // several runs leaves both a pass and a violation in doubt.
    if let Some(subject) = &subject {
        let mut alternatives = readings::of_reader(subject);
        alternatives.retain(|alternative| can_combine(alternative.concern));
        alternatives.extend(extent::several_runs(subject));
        let mut trial = Trial {
            combines: true,
            ..Trial::default()
        };
        if let Some(changed) = trial.run(subject, alternatives)
            && let Ok(why) = advice::reason(subject, changed)
        {
            kept.note(subject.either(), why.reason.to_string(), true);
        }
    } else if let Some(question) = extent::question_of_runs(&original.account) {
        kept.note(Concern::Pass, question.clone(), false);
        kept.note(Concern::Violation, question, false);
    }

    // Record it if the violation depends on a missing argument that the reader filled in. The
    // converted file would hide that.
    if let Some(subject) = &as_read
        && let Some(changed) = Trial::default().run(subject, values::unrecorded_arguments(subject))
        && let Ok(why) = advice::reason(subject, changed)
    {
        kept.note(Concern::Violation, format!("calls: {}", why.reason), true);
    }

    // A doubt that was not tried above may still change the verdict of a later `check`.
    for doubt in doubts {
        let is_tried = subject.is_some_and(|subject| {
            subject.standing == Standing::Holds || subject.is_concerned(doubt.concern)
        });
        if !is_tried || !can_combine(doubt.concern) {
            let sentence = advice::describe_doubt(doubt, "The verdict may depend on that");
            kept.note(doubt.concern, sentence, doubt.concern == Concern::Untested);
        }
    }

    if !kept.entries.is_empty() || has_doubts(&original.recording.header) {
        original
            .recording
            .header
            .set(DOUBTS, Value::list(kept.entries));
    }
    kept.decisive
}

/// The ambiguities that go into the header of a converted file.
#[derive(Default)]
struct KeptDoubts {
    entries: Vec<Value>,
    /// The kinds that have been noted, by their words in [`CONCERNS`].
    kinds: Vec<&'static str>,
    /// The sentences of the ambiguities that change the verdict.
    decisive: Vec<String>,
}

impl KeptDoubts {
    /// Records only the first ambiguity of each kind, which is enough to make the verdict
    /// undecided.
    fn note(&mut self, concern: Concern, sentence: String, decides: bool) {
        let row = CONCERNS.iter().find(|(listed, _)| *listed == concern);
        let kind = row.map_or("pass", |(_, word)| word);
        if self.kinds.contains(&kind) {
            return;
        }

        self.kinds.push(kind);
        self.entries
            .push(Value::list([kind, &sentence].map(Value::str)));
        if decides {
            self.decisive.push(sentence);
        }
    }
}

pub(crate) fn has_doubts(header: &Header) -> bool {
    !doubts_in(header).is_empty()
}

/// Turns each ambiguity that `convert` recorded in the header into an alternative that makes the
/// verdict undecided.
pub(super) fn kept(subject: &Doubted<'_>) -> Vec<Alternative> {
    let alternative = |entry: &Value| {
        let [Value::Str(word), Value::Str(sentence)] = values::parts(entry) else {
            return None;
        };
        let (concern, _) = CONCERNS.iter().find(|(_, listed)| **listed == **word)?;
        let advice = Advice::Undecided(Exhausted::because(Reason::NotUnderstood(format!(
            "this file was converted from one that left a doubt at its {sentence}. Convert the \
             original again with that, or remove {DOUBTS:?} from the header"
        ))));
        Some(Alternative::new(*concern, Change::Unknown, advice))
    };
    let entries = doubts_in(&subject.file.recording.header);
    entries.iter().filter_map(alternative).collect()
}
