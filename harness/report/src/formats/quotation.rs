//! Keeps the explanation of a violation in the file of its counterexample.
//!
//! That file lacks every operation that the proof does without, such as the write of a stale value.
//! Explained by itself, it would tell of another bug. Its verdict never rests on the quotation.

use std::io;

use serde::{Deserialize, Serialize};
use testimony_checker::{Counterexample, Explanation};
use testimony_history::{Event, Format, Function, Kind, RecordedHistory, Recording, Value};

use crate::evidence;
use crate::findings::report::{Detail, Report};
use crate::overview::harm::Harm;

/// The key of the header.
const KEY: &str = "explanation";

#[derive(Serialize, Deserialize)]
struct Quotation {
    headline: String,
    sentences: Vec<String>,
    marked: Vec<u64>,
    harm: serde_json::Value,
    /// Of the events, so that an edited file is explained anew.
    checksum: String,
}

impl Report<'_> {
    /// Writes `counterexample.jsonl` with its explanation; nothing if there is no counterexample.
    ///
    /// # Errors
    /// Those of `out`.
    pub fn write_counterexample(&self, mut out: &mut dyn io::Write) -> io::Result<()> {
        let Some(found) = self.counterexample() else {
            return Ok(());
        };
        let mut file = evidence::excerpt(found, self.recording, self.model, self.initial);
        let quotation = Quotation {
            headline: found.explanation.headline.clone(),
            sentences: found.explanation.sentences.clone(),
            marked: found.explanation.marked.clone(),
            harm: serde_json::to_value(Harm::in_recording(&self.detail, &self.recording.header))?,
            checksum: checksum(&file.events),
        };
        let quotation = Value::parse(&serde_json::to_string(&quotation)?);
        file.header.set(KEY, quotation.unwrap_or_default());
        testimony_history::write(&file, Format::JsonLines, &mut out)
    }
}

/// Gives the counterexample of such a file the explanation that the file quotes, and all its
/// `operations`. The events of `recording`, which must be all, become what was recorded.
pub fn restore(
    found: &mut Counterexample,
    detail: &mut Detail,
    recording: &mut Recording,
    operations: RecordedHistory,
) {
    let quoted = recording.header.get(KEY).map(Value::to_string);
    let quoted = quoted.and_then(|it| serde_json::from_str::<Quotation>(&it).ok());
    let Some(quoted) = quoted.filter(|it| it.checksum == checksum(&recording.events)) else {
        return;
    };
    found.explanation = Explanation {
        headline: quoted.headline,
        sentences: quoted.sentences,
        marked: quoted.marked,
        ..Explanation::default()
    };
    found.notes.clear();
    (found.operations, detail.quoted_harm) = (operations, Some(quoted.harm));
    recording.events.iter_mut().for_each(as_recorded);
}

/// A read that stands for all operations before it is a write in the file.
fn as_recorded(event: &mut Event) {
    let recorded = |key: &str| {
        let mut extra = event.extra.iter().flatten();
        extra.find(|it| *it.0 == *key).map(|it| it.1.clone())
    };
    let [f, value, result] = ["f_recorded", "value_recorded", "result_recorded"].map(recorded);
    if let Some(Value::Str(name)) = f {
        event.f = Function::from_name(&name);
        event
            .value
            .take_if(|_| event.f == Function::Read && event.kind == Kind::Invoke);
    }
    event.value = value.or(event.value.take());
    event.result = result.or(event.result.take());
}

/// FNV-1a over what the events ask and answer, in their order.
fn checksum(events: &[Event]) -> String {
    let mut sum: u64 = 0xcbf2_9ce4_8422_2325;
    for event in events {
        let [key, value] = [&event.key, &event.value].map(|it| it.clone().unwrap_or_default());
        let text = format!(
            "{} {:?} {} {key} {value};",
            event.index, event.kind, event.f
        );
        for byte in text.bytes() {
            sum = (sum ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        }
    }
    format!("{sum:016x}")
}
