//! The errors of operations that did not complete: counts by kind, each with one verbatim answer.

mod ids;

use std::collections::BTreeMap;

use serde::Serialize;
use testimony_engine::scenario::{RAW_ANSWER, is_misread};
use testimony_history::{Event, Kind, Process, Value};

use crate::scene::nemesis::further;
use crate::words::phrase;

/// Kinds that are told apart; a system that puts a key or a time into its errors has thousands.
const KINDS_MAX: usize = 8;
/// Characters of an error, and of an answer. The cause may stand anywhere in it, so tables wrap it.
const TEXT_MAX: usize = 500;

/// The heads of a table of [`Errors::row`]s.
pub(crate) const HEADS: [&str; 5] = ["error", "failed", "unknown", "operations", "last answer"];

/// The operations that ended with one kind of error.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Errors {
    error: String,
    failed: u64,
    unknown: u64,
    /// By function.
    operations: BTreeMap<String, u64>,
    /// The system's last answer, if the recording has more of it than the error.
    answer: Option<String>,
}

impl Errors {
    /// All kinds, the most frequent first; the rare ones of very many count as one. O(n log kinds).
    pub(crate) fn of(events: &[Event]) -> Vec<Errors> {
        let mut kinds: BTreeMap<String, Vec<&Event>> = BTreeMap::new();
        for event in events {
            if let (Process::Client(_), Kind::Fail | Kind::Info) = (&event.process, event.kind) {
                kinds.entry(kind(event)).or_default().push(event);
            }
        }
        let mut kinds = ids::merge(kinds);
        for (error, events) in &mut kinds {
            *error = fitted(error);
            events.sort_by_key(|event| event.index);
        }
        kinds.sort_by_key(|(_, events)| std::cmp::Reverse(events.len()));
        if kinds.len() > KINDS_MAX {
            let rare = kinds.split_off(KINDS_MAX - 1);
            let name = format!("({})", phrase::counted(rare.len() as u64, "other kind"));
            kinds.push((
                name,
                rare.into_iter().flat_map(|(_, events)| events).collect(),
            ));
        }
        kinds
            .into_iter()
            .map(|(error, events)| Errors::counted(error, &events))
            .collect()
    }

    fn counted(error: String, events: &[&Event]) -> Self {
        let raw = events
            .iter()
            .rev()
            .find_map(|event| further(event, RAW_ANSWER));
        let mut errors = Errors {
            error,
            answer: raw.map(|raw| fitted(&text(raw))),
            ..Errors::default()
        };
        for event in events {
            errors.failed += u64::from(event.kind == Kind::Fail);
            errors.unknown += u64::from(event.kind == Kind::Info);
            *errors
                .operations
                .entry(event.f.name().to_owned())
                .or_default() += 1;
        }
        errors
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

    /// `status-503 (5,258 read, 657 write), last with {"error":"no quorum"}`.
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
    match error.split_once(": ") {
        Some((kind, _)) if is_misread(&error) => kind.to_owned(),
        _ => error,
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Str(text) => text.to_string(),
        other => other.to_string(),
    }
}

/// For a cell of a table; a page of HTML or a stack trace has many lines.
fn fitted(text: &str) -> String {
    let line = Vec::from_iter(text.split_whitespace()).join(" ");
    phrase::printable(&phrase::shorten(&line, TEXT_MAX))
}

#[cfg(test)]
mod tests {
    use testimony_history::{ReadOptions, read};

    use super::*;

    fn rows(ends: impl IntoIterator<Item = String>) -> Vec<String> {
        let lines = ends
            .into_iter()
            .map(|end| format!("{{\"process\":0,{end}}}\n"));
        let file = format!("{{\"testimony\":1}}\n{}", String::from_iter(lines));
        let recording = read(file.as_bytes(), &ReadOptions::default()).unwrap();
        Errors::of(&recording.events)
            .iter()
            .map(|errors| errors.row().join("|"))
            .collect()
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
    fn errors_that_differ_only_in_ids_are_one_kind_and_codes_stay_apart() {
        let errors = [
            "shard 7: 10.0.0.1:80 refused job 3f2a-77b1 (code 11)",
            "shard 7: 10.0.0.2:80 refused job 9c01-aa3e (code 11)",
            "shard 7: 10.0.0.2:80 refused job 9c01-aa3e (code 12)",
            "status-500",
            "status-503",
        ];
        assert_eq!(
            rows(errors.map(|it| format!(r#""type":"fail","f":"read","error":"{it}""#))),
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
        let rows = rows(ends.map(|it| format!(r#""type":"fail","f":"read","error":"{it}""#)));
        assert_eq!(rows[KINDS_MAX - 1..], ["(93 other kinds)|93|0|93 read|"]);
    }
}
