//! Answers that are not the value itself: a record around it, or a stand-in for "nothing".

use std::sync::Arc;

use super::synonyms::finds;
use crate::account::ledger::Ledger;
use crate::account::{Concern, Doubt};
use crate::events::event::{Event, Kind};
use crate::reading::definition::{Entry, is_same_word};
use crate::reading::fields::{Named, Part};
use crate::value::Value;

/// What programs answer in place of null.
const NOTHING: [&str; 9] = [
    "",
    "nil",
    "(nil)",
    "null",
    "none",
    "not_found",
    "not found",
    "notfound",
    "empty",
];

/// What the arguments and answers of a file look like.
#[derive(Default)]
pub(crate) struct Shapes {
    writes_maps: bool,
    writes_lists: bool,
    /// The first answer that is a map or a list, and its line.
    record: Option<(Value, u32)>,
    /// The stand-ins for null that were read, with their lines, and those that were written.
    read: Vec<(Value, u32)>,
    written: Vec<Value>,
    reads_null: bool,
}

fn stands_for_nothing(value: &Value) -> bool {
    match value {
        Value::Str(text) => NOTHING.iter().any(|it| it.eq_ignore_ascii_case(text)),
        other => matches!(other, Value::Int(0 | -1)),
    }
}

impl Shapes {
    /// Looks at the argument of an update, or at a part of it.
    pub(crate) fn see_argument(&mut self, value: &Value) {
        self.writes_maps |= matches!(value, Value::Map(_));
        self.writes_lists |= matches!(value, Value::List(_));
        if stands_for_nothing(value) && !self.written.contains(value) {
            self.written.push(value.clone());
        }
    }

    pub(crate) fn see_answer(&mut self, value: &Value, line: u32) {
        self.reads_null |= *value == Value::Null;
        if matches!(value, Value::Map(_) | Value::List(_)) {
            self.record.get_or_insert_with(|| (value.clone(), line));
        } else if stands_for_nothing(value) && self.read.iter().all(|it| it.0 != *value) {
            self.read.push((value.clone(), line));
        }
    }

    /// Infers the member that holds the value, or doubts. `holds_one` says that an object holds
    /// one value, so that a list is no answer unless one was written.
    pub(super) fn conclude(&self, holds_one: bool, ledger: &mut Ledger) {
        let members: Vec<Arc<str>> = match &self.record {
            Some((Value::Map(entries), _)) if !self.writes_maps => {
                let names = entries.iter().map(|it| it.0.trim_start_matches(':').into());
                names.take(8).collect()
            }
            Some((Value::List(items), _)) if holds_one && !self.writes_lists => {
                let positions = 0..items.len().min(4);
                positions.map(|at| at.to_string().into()).collect()
            }
            _ => Vec::new(),
        };
        let is_value = |name: &&Arc<str>| Named::of(name).is_some_and(|it| it.part == Part::Value);
        let named = members
            .iter()
            .filter(is_value)
            .find(|it| it.starts_with(['v', 'V']));
        if let Some(member) = named {
            ledger.infer(Entry::Unwrap(Arc::clone(member)));
        } else if let Some((answer, line)) = &self.record {
            let answer = crate::events::place::excerpt(&answer.to_string());
            for member in members {
                let question = format!("the answer {answer} has the shape of no written value");
                let otherwise = Entry::Unwrap(member);
                ledger.doubt(Doubt::new(Concern::Violation, *line, question, otherwise));
            }
        }
        // A file that knows null for "nothing" means its other answers.
        let unwritten = self.read.iter().filter(|it| !self.written.contains(&it.0));
        for (value, line) in unwritten.filter(|_| holds_one && !self.reads_null) {
            let question = format!("the answer {value} is never written and may mean \"nothing\"");
            let otherwise = Entry::Absent(value.clone());
            ledger.doubt(Doubt::new(Concern::Violation, *line, question, otherwise));
        }
    }
}

/// Puts the value itself into the completion of a read.
pub(super) fn open(end: &mut Event, member: Option<&str>, absent: Option<&Value>) {
    if end.kind != Kind::Ok || !finds(&end.f) {
        return;
    }
    let value = match (&end.value, member) {
        (Some(Value::Map(entries)), Some(member)) => {
            let entry = entries.iter().find(|it| is_same_word(&it.0, member));
            Some(entry.map(|it| it.1.clone()).unwrap_or_default())
        }
        (Some(Value::List(items)), Some(member)) => {
            let position = member.parse::<usize>().ok();
            position.and_then(|at| items.get(at).cloned())
        }
        _ => None,
    };
    end.value = value.or(end.value.take());
    if absent.is_some() && end.value.as_ref() == absent {
        end.value = Some(Value::Null);
    }
}
