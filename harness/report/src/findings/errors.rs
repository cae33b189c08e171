//! The errors of operations that did not complete: counts by kind, each with one verbatim answer.

mod ids;

use std::collections::BTreeMap;

use serde::Serialize;
use testimony_core::{Event, Function, Kind, Process, Value};
use testimony_engine::scenario::RAW_ANSWER;

use crate::scene::nemesis::extra_field;
use crate::words::phrase;

/// The most kinds of errors that are listed. A system that puts keys into its errors has thousands.
const KINDS_MAX: usize = 8;
/// The most characters shown of an error or answer. It is generous, as the cause may come last.
const TEXT_MAX: usize = 500;

/// Fewer calls with one error say little about the cause of a failure.
const MANY: u64 = 10;

/// The heads of a table of [`Errors::row`]s.
pub(crate) const HEADS: [&str; 5] = ["error", "failed", "unknown", "operations", "last answer"];

/// The operations that ended with one kind of error.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Errors {
    error: String,
    failed: u64,
    unknown: u64,
    /// The number of operations for each function.
    operations: BTreeMap<String, u64>,
    /// The system's last answer, if the recording has more of it than the error.
    answer: Option<String>,
}

/// The operations that did not complete, grouped by error text. Texts that differ only in ids are
/// not merged yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct ErrorCounts(BTreeMap<String, Vec<ErrorCount>>);

/// The operations of one function that ended with one error.
#[derive(Clone, Debug)]
struct ErrorCount {
    function: Function,
    failed: u64,
    unknown: u64,
    /// The system's last answer, and the index of its event.
    answer: Option<Value>,
    answered_at: u64,
}

impl ErrorCounts {
    pub(super) fn add(&mut self, event: &Event) {
        let (Process::Client(_), Kind::Fail | Kind::Info) = (&event.process, event.kind) else {
            return;
        };
        let counts = self.0.entry(kind(event)).or_default();
        let known = counts.iter().position(|count| count.function == event.f);
        let place = known.unwrap_or(counts.len());
        if known.is_none() {
            // Allocate no spare room: an error text with an id in it occurs only once, and there
            // may be many.
            counts.reserve_exact(1);
            counts.push(ErrorCount {
                function: event.f.clone(),
                failed: 0,
                unknown: 0,
                answer: None,
                answered_at: 0,
            });
        }
        let count = &mut counts[place];
        count.failed += u64::from(event.kind == Kind::Fail);
        count.unknown += u64::from(event.kind == Kind::Info);
        if let Some(answer) = extra_field(event, RAW_ANSWER)
            && event.index >= count.answered_at
        {
            count.answer = Some(answer.clone());
            count.answered_at = event.index;
        }
    }
}

impl ErrorCount {
    fn operations(&self) -> u64 {
        self.failed + self.unknown
    }
}

impl Errors {
    /// The kinds of errors, the most frequent first. Beyond `KINDS_MAX`, the rarest share a row.
    pub(crate) fn from_counts(all: &ErrorCounts) -> Vec<Errors> {
        let groups = all.0.iter();
        let groups = groups.map(|(error, counts)| (error.clone(), Vec::from_iter(counts)));
        let mut kinds = ids::merge(groups.collect());
        for (error, counts) in &mut kinds {
            *error = fitted(error);
            counts.sort_by_key(|count| count.answered_at);
        }
        kinds.sort_by_cached_key(|(_, counts)| {
            std::cmp::Reverse(counts.iter().map(|count| count.operations()).sum::<u64>())
        });
        if kinds.len() > KINDS_MAX {
            let rare = kinds.split_off(KINDS_MAX - 1);
            let name = format!("({})", phrase::counted(rare.len() as u64, "other kind"));
            kinds.push((
                name,
                rare.into_iter().flat_map(|(_, counts)| counts).collect(),
            ));
        }
        kinds
            .into_iter()
            .map(|(error, counts)| Errors::counted(error, &counts))
            .collect()
    }

    fn counted(error: String, counts: &[&ErrorCount]) -> Self {
        let raw = counts.iter().rev().find_map(|count| count.answer.as_ref());
        let mut errors = Errors {
            error,
            answer: raw.map(|raw| fitted(&text(raw))),
            ..Errors::default()
        };
        for count in counts {
            errors.failed += count.failed;
            errors.unknown += count.unknown;
            *errors
                .operations
                .entry(count.function.name().to_owned())
                .or_default() += count.operations();
        }
        errors
    }

    /// A sentence that quotes the commonest of these errors, if at least half of the calls that did
    /// not complete got it. Its remedy is likelier than a lower rate or more patience.
    pub(crate) fn quote_commonest(all: &[Errors]) -> Option<String> {
        let commonest = all.first()?;
        let incomplete: u64 = all.iter().map(|kind| kind.failed + kind.unknown).sum();
        let count = commonest.failed + commonest.unknown;
        if count < MANY || count * 2 < incomplete {
            return None;
        }
        let calls = phrase::counted(incomplete, "call");
        let share = if count == incomplete {
            format!("All {calls}")
        } else {
            format!("{} of the {calls}", phrase::count(count))
        };
        Some(format!(
            "{share} that did not complete ended with {}.",
            commonest.in_words()
        ))
    }

    pub(crate) fn row(&self) -> [String; 5] {
        [
            self.error.clone(),
            phrase::count(self.failed),
            phrase::count(self.unknown),
            self.by_function(),
            self.answer.clone().unwrap_or_default(),
        ]
    }

    /// Such as `status-503 (5,258 read, 657 write), last with {"error":"no quorum"}`.
    pub(crate) fn in_words(&self) -> String {
        let answer = self
            .answer
            .as_ref()
            .map(|answer| format!(", last with {answer}"));
        format!(
            "{} ({}){}",
            self.error,
            self.by_function(),
            answer.unwrap_or_default()
        )
    }

    fn by_function(&self) -> String {
        let each = self
            .operations
            .iter()
            .map(|(f, number)| format!("{} {f}", phrase::count(*number)));
        phrase::printable(&each.collect::<Vec<_>>().join(", "))
    }
}

/// The error without the answer that it quotes.
fn kind(event: &Event) -> String {
    let error = event
        .error
        .as_ref()
        .map_or_else(|| "(not told)".to_owned(), text);
    let answer = extra_field(event, RAW_ANSWER).map(text).unwrap_or_default();
    match error.strip_suffix(&format!(": {answer}")) {
        Some(kind) => kind.to_owned(),
        None => error,
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Str(text) => text.to_string(),
        other => other.to_string(),
    }
}

/// Shortens a text to one line for a table cell. An error may be an HTML page or a stack trace.
fn fitted(text: &str) -> String {
    let line = Vec::from_iter(text.split_whitespace()).join(" ");
    phrase::printable(&phrase::shorten(&line, TEXT_MAX))
}

#[cfg(test)]
mod tests {
    use testimony_history::{ReadOptions, read};

    use super::*;

    fn errors(ends: impl IntoIterator<Item = String>) -> Vec<Errors> {
        let lines = ends
            .into_iter()
            .map(|end| format!("{{\"process\":0,{end}}}\n"));
        let file = format!("{{\"testimony\":1}}\n{}", String::from_iter(lines));
        let recording = read(file.as_bytes(), &ReadOptions::default()).unwrap();
        let mut counts = ErrorCounts::default();
        for event in &recording.events {
            counts.add(event);
        }
        Errors::from_counts(&counts)
    }

    fn rows(ends: impl IntoIterator<Item = String>) -> Vec<String> {
        let kinds = errors(ends);
        kinds.iter().map(|kind| kind.row().join("|")).collect()
    }

    #[test]
    fn an_error_is_quoted_only_if_many_calls_and_half_of_the_incomplete_ones_got_it() {
        let quoted = |kinds: &[(&str, usize)]| {
            let mut ends = Vec::new();
            for (error, count) in kinds {
                let end = format!(r#""type":"fail","f":"read","error":"{error}""#);
                ends.extend(vec![end; *count]);
            }
            Errors::quote_commonest(&errors(ends))
        };
        assert_eq!(
            quoted(&[("timeout", 3), ("locked", 12)]).unwrap(),
            "12 of the 15 calls that did not complete ended with locked (12 read)."
        );
        assert_eq!(quoted(&[("locked", 9)]), None);
        assert_eq!(quoted(&[("locked", 12), ("busy", 11), ("down", 11)]), None);
    }

    #[test]
    fn the_most_frequent_kind_comes_first_with_its_last_answer() {
        let ends = [
            r#""type":"fail","f":"read","error":"refused""#,
            r#""type":"fail","f":"read","error":"status-503","raw":"wait""#,
            r#""type":"ok","f":"read","value":1"#,
            r#""type":"info","f":"write","error":"status-503","raw":"no\n quorum""#,
        ];
        assert_eq!(
            rows(ends.map(str::to_owned)),
            [
                "status-503|1|1|1 read, 1 write|no quorum",
                "refused|1|0|1 read|"
            ]
        );
    }

    #[test]
    fn errors_that_differ_only_in_the_answer_that_they_quote_are_one_kind() {
        let ends = ["yes", "no"].map(|answer| {
            format!(
                r#""type":"fail","f":"read","error":"nothing at /v: {answer}","raw":"{answer}""#
            )
        });
        assert_eq!(rows(ends), ["nothing at /v|2|0|2 read|no"]);
    }

    #[test]
    fn errors_that_differ_only_in_ids_are_one_kind_and_codes_stay_apart() {
        let errors = [
            "shard 7: 10.0.0.1:80 refused job 3f2a-77b1 (code 11)",
            "shard 7: 10.0.0.2:80 refused job 9c01-aa3e (code 11)",
            "shard 7: 10.0.0.2:80 refused job 9c01-aa3e (code 12)",
            "status-500",
            "status-503",
        ];
        assert_eq!(
            rows(errors.map(|error| format!(r#""type":"fail","f":"read","error":"{error}""#))),
            [
                "shard 7: …:80 refused job … (code 11)|2|0|2 read|",
                "shard 7: 10.0.0.2:80 refused job 9c01-aa3e (code 12)|1|0|1 read|",
                "status-500|1|0|1 read|",
                "status-503|1|0|1 read|"
            ]
        );
    }

    #[test]
    fn of_a_hundred_kinds_every_operation_is_counted() {
        let ends = (1..=100).map(|n| "e".repeat(n));
        let rows = rows(ends.map(|error| format!(r#""type":"fail","f":"read","error":"{error}""#)));
        assert_eq!(rows[KINDS_MAX - 1..], ["(93 other kinds)|93|0|93 read|"]);
    }
}
