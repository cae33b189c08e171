//! Answers that are not the value itself: a record or a text around it, or a
//! stand-in for "nothing".

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use testimony_core::{Event, Kind, Value};

use super::roles::is_blank;
use super::synonyms::returns_value_or_null;
use crate::account::ledger::Ledger;
use crate::account::{Concern, Doubt};
use crate::reading::definition::{Entry, is_same_word};
use crate::reading::fields::{Named, Part};
use crate::reading::outcomes::Meaning;

/// The texts that programs return in place of null.
const NOTHING: [&str; 11] = [
    "",
    "nil",
    "(nil)",
    "null",
    "none",
    "not_found",
    "not found",
    "notfound",
    "empty",
    "Optional.empty",
    "Ok(None)",
];

/// How many arguments and answers of a file are sampled.
const SAMPLES_MAX: usize = 64;

/// The limit on members of a structured answer that are tried as the value.
const PATHS_MAX: usize = 8;
/// How many items at the start of a list are tried as the value.
const LIST_ITEMS_MAX: usize = 4;

/// The placeholder for the value in its wrapper, as in `Some(*)`.
const PLACEHOLDER: char = '*';

/// The answer of a read, and its line.
struct AnswerAt {
    value: Value,
    line: u32,
}

/// The shapes of a file's arguments and answers.
#[derive(Default)]
pub(crate) struct Shapes {
    writes_maps: bool,
    writes_lists: bool,
    /// Whether any update appends, so that an answer may rightly contain several arguments.
    pub(crate) has_appends: bool,
    /// The first arguments, and the first answers other than null with their lines.
    arguments: Vec<Value>,
    answers: Vec<AnswerAt>,
    /// The stand-ins for null that were read, with their lines, and those that were written.
    read: Vec<AnswerAt>,
    written: Vec<Value>,
    reads_null: bool,
}

fn stands_for_nothing(value: &Value) -> bool {
    match value {
        Value::Str(text) => NOTHING.iter().any(|word| word.eq_ignore_ascii_case(text)),
        other => matches!(other, Value::Int(0 | -1)),
    }
}

impl Shapes {
    /// Looks at the argument of an update, or at a part of it.
    pub(crate) fn observe_argument(&mut self, value: &Value) {
        self.writes_maps |= matches!(value, Value::Map(_));
        self.writes_lists |= matches!(value, Value::List(_));
        if self.arguments.len() < SAMPLES_MAX {
            self.arguments.push(value.clone());
        }
        if stands_for_nothing(value) && !self.written.contains(value) {
            self.written.push(value.clone());
        }
    }

    pub(crate) fn observe_answer(&mut self, value: &Value, line: u32) {
        self.reads_null |= *value == Value::Null;
        if self.answers.len() < SAMPLES_MAX && *value != Value::Null {
            self.answers.push(AnswerAt {
                value: value.clone(),
                line,
            });
        }
        if stands_for_nothing(value) && self.read.iter().all(|seen| seen.value != *value) {
            self.read.push(AnswerAt {
                value: value.clone(),
                line,
            });
        }
    }

    /// The line of an answer that is a written string in Base64, unless any answer matches a write.
    pub(crate) fn encoded_answer(&self) -> Option<u32> {
        let texts = self.arguments.iter().filter_map(|argument| match argument {
            Value::Str(text) if !text.is_empty() => Some(Value::str(&STANDARD.encode(&**text))),
            _ => None,
        });
        if self
            .answers
            .iter()
            .any(|seen| self.arguments.contains(&seen.value))
        {
            return None;
        }
        let encoded: Vec<Value> = texts.collect();
        self.answers
            .iter()
            .find(|seen| encoded.contains(&seen.value))
            .map(|seen| seen.line)
    }

    pub(crate) fn writes_lists(&self) -> bool {
        self.writes_lists
    }

    pub(crate) fn writes_empty_text(&self) -> bool {
        self.written.contains(&Value::str(""))
    }

    pub(crate) fn reads_null(&self) -> bool {
        self.reads_null
    }

    /// Whether reads never return null, but do return a placeholder for it, such as 0 or "nil".
    pub(crate) fn may_have_stand_in(&self) -> bool {
        !self.reads_null && !self.read.is_empty()
    }

    /// The places in an answer at which a value may stand, the outer ones first.
    fn candidate_paths(&self, answer: &Value, holds_single_value: bool) -> Vec<Arc<str>> {
        match answer {
            Value::Map(_) if !self.writes_maps => paths(answer, holds_single_value),
            Value::List(_) if holds_single_value && !self.writes_lists => {
                paths(answer, holds_single_value)
            }
            Value::Str(text) if holds_single_value && !self.has_appends => {
                let patterns = self
                    .arguments
                    .iter()
                    .filter_map(|argument| pattern(text, argument));
                patterns.take(1).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The first answer that is a word such as `MISS`, if it has the look of "no such key" or
    /// recurs, and none of the first updates wrote it.
    fn unfamiliar_stand_in(&self) -> Option<&AnswerAt> {
        self.answers.iter().find(|AnswerAt { value: answer, .. }| {
            let Value::Str(word) = answer else {
                return false;
            };
            let recurs = || {
                self.answers
                    .iter()
                    .filter(|seen| seen.value == *answer)
                    .count()
                    > 1
            };
            !self.has_appends
                && !stands_for_nothing(answer)
                && !self.arguments.contains(answer)
                && !word.contains(|letter: char| letter.is_ascii_digit())
                && (is_blank(answer)
                    || Meaning::of_familiar(word) == Some(Meaning::Absent)
                    || recurs())
                && self.candidate_paths(answer, true).is_empty()
        })
    }

    /// The answers that may stand for null, and that no update wrote.
    fn unwritten_stand_ins(&self) -> impl Iterator<Item = &AnswerAt> {
        self.read
            .iter()
            .filter(|seen| !self.written.contains(&seen.value))
            .chain(self.unfamiliar_stand_in())
    }

    pub(super) fn has_unwritten_stand_in(&self) -> bool {
        !self.reads_null && self.unwritten_stand_ins().next().is_some()
    }

    /// Infers which member of a wrapped answer, such as `{"value":5,"rev":2}`, holds the value. If
    /// no member's name makes that clear, asks the user about each.
    ///
    /// `holds_single_value` says that the model's objects hold a single value, so that a list may
    /// be a wrapper too.
    pub(super) fn infer_wrapper(&self, holds_single_value: bool, ledger: &mut Ledger) {
        // An answer for a missing key may lack the value's member, so use the first answer with the
        // most members.
        let fullest_answer = self
            .possibly_wrapped_answers()
            .rev()
            .map(|answer| {
                (
                    answer,
                    self.candidate_paths(&answer.value, holds_single_value),
                )
            })
            .max_by_key(|(_, members)| members.len());
        let Some((answer, members)) = fullest_answer else {
            return;
        };

        match members.iter().find(|name| is_value_member(name)) {
            Some(member) => ledger.infer(Entry::Unwrap(Arc::clone(member))),
            None => ask_which_member_is_value(answer, members, ledger),
        }
    }

    /// Returns the sampled answers that may be wrappers around a value.
    fn possibly_wrapped_answers(&self) -> impl DoubleEndedIterator<Item = &AnswerAt> {
        // Either all string answers wrap their value, as `Some(5)` does, or none does.
        let has_bare_answer = self
            .answers
            .iter()
            .any(|answer| self.arguments.contains(&answer.value));
        self.answers
            .iter()
            .filter(move |answer| !(has_bare_answer && matches!(answer.value, Value::Str(_))))
    }

    /// Raises a doubt for each answer, such as 0 or "nil", that is never written and may stand for
    /// null.
    pub(super) fn doubt_stand_ins_for_null(&self, ledger: &mut Ledger) {
        // If reads can return null, no other answer is a stand-in for it.
        if self.reads_null {
            return;
        }
        for AnswerAt { value, line } in self.unwritten_stand_ins() {
            let question = format!("the answer {value} is never written and may mean \"nothing\"");
            let otherwise = Entry::Absent(value.clone());
            ledger.doubt(Doubt::new(Concern::Violation, *line, question, otherwise));
        }
    }
}

/// Whether a member is called `value`, or a variant of that word.
fn is_value_member(name: &str) -> bool {
    !name.contains(PLACEHOLDER)
        && Named::of(name).is_some_and(|named| named.part == Part::Value)
        && name.starts_with(['v', 'V'])
}

/// Raises a doubt for each member of an answer, offering to read that member as the value.
fn ask_which_member_is_value(answer: &AnswerAt, members: Vec<Arc<str>>, ledger: &mut Ledger) {
    let excerpt = testimony_core::excerpt(&answer.value.to_string());
    for member in members {
        let question = format!("the answer {excerpt} has the shape of no written value");
        let otherwise = Entry::Unwrap(member);
        ledger.doubt(Doubt::new(
            Concern::Violation,
            answer.line,
            question,
            otherwise,
        ));
    }
}

/// Lists the dotted paths into a nested value, breadth first. For `{"kvs":[{"value":1}]}` they
/// are `kvs`, `kvs.0` and `kvs.0.value`. Lists are entered only if `opens_lists`, since a list may
/// be the value itself.
fn paths(record: &Value, opens_lists: bool) -> Vec<Arc<str>> {
    let mut found = children(record, "", opens_lists);
    let mut next_to_open = 0;
    while found.len() < PATHS_MAX
        && let Some((path, value)) = found.get(next_to_open)
    {
        let nested = children(value, &format!("{path}."), opens_lists);
        found.extend(nested);
        next_to_open += 1;
    }
    found.into_iter().map(|(path, _)| path.into()).collect()
}

/// Returns the first few members of a map or a list, each with its name or index after `prefix`.
fn children<'v>(value: &'v Value, prefix: &str, opens_lists: bool) -> Vec<(String, &'v Value)> {
    match value {
        Value::Map(entries) => entries
            .iter()
            .take(PATHS_MAX)
            .map(|(name, member)| (format!("{prefix}{}", name.trim_start_matches(':')), member))
            .collect(),
        Value::List(items) if opens_lists => items
            .iter()
            .take(LIST_ITEMS_MAX)
            .enumerate()
            .map(|(index, item)| (format!("{prefix}{index}"), item))
            .collect(),
        _ => Vec::new(),
    }
}

/// The text of an answer with `*` in the place of a written value, if that stands in it as a word.
fn pattern(answer: &str, written: &Value) -> Option<Arc<str>> {
    let written = match written {
        Value::Str(text) if !text.is_empty() => text.to_string(),
        Value::Int(number) => number.to_string(),
        _ => return None,
    };
    let (before, after) = answer.split_once(&written)?;
    let is_apart =
        !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric);
    let is_short =
        (1..=32).contains(&(before.len() + after.len())) && !before.contains(PLACEHOLDER);
    (is_apart && is_short).then(|| format!("{before}{PLACEHOLDER}{after}").into())
}

/// The value at a place in an answer; `None` if the answer has no such shape.
pub(super) fn inside(answer: &Value, place: &str) -> Option<Value> {
    if let (Value::Str(text), Some((before, after))) = (answer, place.split_once(PLACEHOLDER)) {
        let inner = text
            .strip_prefix(before)
            .and_then(|rest| rest.strip_suffix(after));
        return match inner {
            Some(inner) => Some(inner.parse().map_or_else(|_| Value::str(inner), Value::Int)),
            None => stands_for_nothing(answer).then_some(Value::Null),
        };
    }
    let member = |value: &Value, name: &str| match value {
        Value::Map(entries) => {
            let entry = entries.iter().find(|(key, _)| is_same_word(key, name));
            entry.map(|(_, value)| value.clone())
        }
        Value::List(items) => items.get(name.parse::<usize>().ok()?).cloned(),
        _ => None,
    };
    let is_record = match answer {
        Value::List(_) => place.starts_with(|first: char| first.is_ascii_digit()),
        other => matches!(other, Value::Map(_)),
    };
    let nested = || {
        place
            .split('.')
            .try_fold(answer.clone(), |outer, name| member(&outer, name))
    };
    is_record.then(|| member(answer, place).or_else(nested).unwrap_or_default())
}

/// Unwraps the answer of a read: takes its `member`, and turns the stand-in `absent` into null.
pub(super) fn open(end: &mut Event, member: Option<&str>, absent: Option<&Value>) {
    if end.kind != Kind::Ok || !returns_value_or_null(&end.f) {
        return;
    }
    let value = end
        .value
        .as_ref()
        .zip(member)
        .and_then(|(answer, place)| inside(answer, place));
    end.value = value.or(end.value.take());
    if absent.is_some() && end.value.as_ref() == absent {
        end.value = Some(Value::Null);
    }
}
