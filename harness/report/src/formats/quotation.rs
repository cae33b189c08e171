//! Keeps the explanation of a violation in the file of its counterexample.
//!
//! A counterexample's file lacks every operation that the proof does not need, such as the write of
//! a stale value. An explanation made from that file alone would describe another bug. The stored
//! explanation never affects the verdict.

use std::io;

use serde::{Deserialize, Serialize};
use testimony_checker::{Counterexample, Explanation};
use testimony_core::json::lines;
use testimony_core::{Event, Function, Kind, RecordedHistory, Recording, Value};

use crate::evidence;
use crate::findings::report::{Detail, Report};
use crate::overview::harm::Harm;

/// The header key under which a counterexample's file stores its explanation.
const KEY: &str = "explanation";

#[derive(Serialize, Deserialize)]
struct Quotation {
    headline: String,
    sentences: Vec<String>,
    /// The positions of those `sentences` that only elaborate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    elaboration: Option<Vec<usize>>,
    marked: Vec<u64>,
    harm: serde_json::Value,
    /// A checksum of the events, so that an edited file is explained anew.
    checksum: String,
}

impl Quotation {
    fn is_about(&self, events: &[Event]) -> bool {
        self.checksum == checksum(events) || self.checksum == checksum_of_older_files(events)
    }
}

impl Report<'_> {
    /// Writes `counterexample.jsonl` with its explanation; nothing if there is no counterexample.
    ///
    /// # Errors
    /// If writing to `out` fails.
    pub fn write_counterexample(&self, mut out: &mut dyn io::Write) -> io::Result<()> {
        let Some(found) = self.counterexample() else {
            return Ok(());
        };
        let mut file = evidence::excerpt(found, self.recording, self.model, self.initial);
        let sentences = &found.explanation.sentences;
        let elaboration = self.detail.elaboration.as_ref().map(|elaboration| {
            (0..sentences.len())
                .filter(|&at| elaboration.contains(&sentences[at]))
                .collect()
        });
        let quotation = Quotation {
            headline: found.explanation.headline.clone(),
            sentences: sentences.clone(),
            elaboration,
            marked: found.explanation.marked.clone(),
            harm: serde_json::to_value(Harm::in_recording(&self.detail, &self.recording.header))?,
            checksum: checksum(&file.events),
        };
        let quotation = Value::parse(&serde_json::to_string(&quotation)?);
        file.header.set(KEY, quotation.unwrap_or_default());
        lines::write(&file, &mut out)
    }
}

/// If `recording` is an unedited counterexample file, gives `found` the explanation stored in it
/// and all its `operations`. `recording` must hold all events, which regain their original values.
pub fn restore(
    found: &mut Counterexample,
    detail: &mut Detail,
    recording: &mut Recording,
    operations: RecordedHistory,
) {
    let quoted = recording.header.get(KEY).map(Value::to_string);
    let quoted = quoted.and_then(|text| serde_json::from_str::<Quotation>(&text).ok());
    let Some(quoted) = quoted.filter(|quoted| quoted.is_about(&recording.events)) else {
        return;
    };
    detail.elaboration = quoted.elaboration.map(|positions| {
        positions
            .iter()
            .filter_map(|&at| quoted.sentences.get(at).cloned())
            .collect()
    });
    found.explanation = Explanation {
        headline: quoted.headline,
        sentences: quoted.sentences,
        marked: quoted.marked,
        ..Explanation::default()
    };
    found.notes.clear();
    found.operations = operations;
    detail.quoted_harm = Some(quoted.harm);
    recording.events.iter_mut().for_each(as_recorded);
}

/// Restores the function, value and result that were originally recorded. Shrinking may have turned
/// a read into a write that stands for all operations before it.
fn as_recorded(event: &mut Event) {
    let [f, value, result] = recorded(event);
    if let Some(Value::Str(name)) = f {
        event.f = Function::from_name(&name);
        if event.f == Function::Read && event.kind == Kind::Invoke {
            event.value = None;
        }
    }
    event.value = value.or(event.value.take());
    event.result = result.or(event.result.take());
}

/// The function, value and result that an event had before shrinking changed them.
fn recorded(event: &Event) -> [Option<Value>; 3] {
    ["f_recorded", "value_recorded", "result_recorded"].map(|key| {
        let mut extra = event.extra.iter().flatten();
        let (_, value) = extra.find(|(name, _)| **name == *key)?;
        Some(value.clone())
    })
}

/// A hash of all that an explanation may quote of the events, in their order.
fn checksum(events: &[Event]) -> String {
    // A reader may move all times by the same amount.
    let start = events.iter().find_map(|event| event.time).unwrap_or(0);
    let mut text = String::new();
    for event in events {
        text += &call_in_words(event);
        let time = event.time.map(|time| time.wrapping_sub(start));
        text += &format!(
            "{} {time:?} {:?} {:?}",
            event.process, event.node, event.swapped
        );
        let answers = [event.result.clone(), event.actual.clone()];
        for field in answers.into_iter().chain(recorded(event)) {
            text += &format!(" {};", field.unwrap_or_default());
        }
    }
    fnv_1a(&text)
}

/// The checksum that releases up to 0.1.4 wrote.
fn checksum_of_older_files(events: &[Event]) -> String {
    fnv_1a(&String::from_iter(events.iter().map(call_in_words)))
}

fn call_in_words(event: &Event) -> String {
    let key = event.key.clone().unwrap_or_default();
    let value = event.value.clone().unwrap_or_default();
    format!(
        "{} {:?} {} {key} {value};",
        event.index, event.kind, event.f
    )
}

fn fnv_1a(text: &str) -> String {
    let mut sum: u64 = 0xcbf2_9ce4_8422_2325;
    for byte in text.bytes() {
        sum = (sum ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    }
    format!("{sum:016x}")
}
