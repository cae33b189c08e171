//! Doubts that a history keeps when it is converted.
//!
//! Our formats state every part, so the other readings of the original cannot be tried on the copy.
//! `convert` tries them, and writes the doubts that it cannot clear into the header.

use testimony_checker::Standing;
use testimony_history::account::{Concern, Doubt};
use testimony_history::{Header, Value};

use super::readings::{Rereading, told};
use super::{combinations, judge_as_read};
use crate::files::history_file::Unpaired;
use crate::files::reading::options::Reading;
use crate::shell::limits::Limits;

/// The key of the header. It holds a list of pairs: a word of [`CONCERNS`], and a sentence.
const KEY: &str = "doubts";

const CONCERNS: [(Concern, &str); 5] = [
    (Concern::Pass, "pass"),
    (Concern::Untested, "pass"),
    (Concern::Violation, "violation"),
    (Concern::Durations, "durations"),
    (Concern::Sessions, "sessions"),
];

/// Writes the doubts that may change a verdict into the header, and returns those that change the
/// verdict that `check` gives with the same options.
pub(crate) fn keep(original: &mut Unpaired, reading: &Reading, limits: &Limits) -> Vec<String> {
    let doubts = &original.account.doubts;
    // The others are about promises that only a later check will name.
    let can_be_tried = |doubt: &Doubt| matches!(doubt.concern, Concern::Pass | Concern::Violation);
    let is_judged = doubts.iter().any(can_be_tried) && reading.model_program.is_none();
    let mut file = is_judged.then(|| original.paired(reading).ok()).flatten();
    let judged = file.as_mut().and_then(|it| judge_as_read(it, limits).ok());
    let trial = file.as_ref().zip(judged.as_ref());
    let trial = trial.map(|(file, judged)| Rereading::of(file, judged, limits));
    let (mut kept, mut decisive) = (Vec::<(&str, String)>::new(), Vec::new());
    for doubt in doubts {
        let (sentence, decides) = match trial.as_ref().filter(|_| can_be_tried(doubt)) {
            Some(trial) if trial.is_concerned(doubt.concern) => (trial.doubt(doubt), true),
            Some(trial) if trial.standing == Standing::Holds => continue,
            _ => {
                let sentence = told(doubt, "The verdict may depend on that");
                (Some(sentence), doubt.concern == Concern::Untested)
            }
        };
        let word = CONCERNS.iter().find(|it| it.0 == doubt.concern);
        let word = word.map_or("pass", |it| it.1);
        // One doubt of a kind is enough to withhold the verdict.
        if let Some(sentence) = sentence.filter(|_| kept.iter().all(|it| it.0 != word)) {
            decisive.extend(decides.then(|| sentence.clone()));
            kept.push((word, sentence));
        }
    }
    if let Some(trial) = trial.as_ref().filter(|_| decisive.is_empty())
        && let Err(changed) = combinations::search(trial, 0)
    {
        let word = if trial.standing == Standing::Holds {
            "pass"
        } else {
            "violation"
        };
        decisive.push(changed.why.clone());
        kept.push((word, changed.why));
    }
    let header = &mut original.recording.header;
    let earlier = entries(header).to_vec();
    let pair = |(word, sentence): &(&str, String)| Value::list([*word, sentence].map(Value::str));
    if !kept.is_empty() {
        header.set(
            KEY,
            Value::list(earlier.into_iter().chain(kept.iter().map(pair))),
        );
    }
    decisive
}

fn entries(header: &Header) -> &[Value] {
    match header.get(KEY) {
        Some(Value::List(entries)) => entries,
        _ => &[],
    }
}

pub(crate) fn has_doubts(header: &Header) -> bool {
    !entries(header).is_empty()
}

/// What to tell a person, if the header has a doubt about this verdict.
pub(super) fn weigh(header: &Header, trial: &Rereading<'_>) -> Option<String> {
    entries(header).iter().find_map(|entry| {
        let Value::List(pair) = entry else {
            return None;
        };
        let [Value::Str(word), Value::Str(sentence)] = &pair[..] else {
            return None;
        };
        let (concern, _) = CONCERNS.iter().find(|it| *it.1 == **word)?;
        trial.is_concerned(*concern).then(|| {
            format!(
                "this file was converted from one that left a doubt at its {sentence}. Convert the \
                 original again with that, or remove {KEY:?} from the header"
            )
        })
    })
}
