//! What became of an operation, as its recorder says it. Only an explicit success completes one:
//! what others call failed is often a time-out, behind which a write may still take effect.

use super::part::Part;
use super::record::{Record, is_read};
use crate::events::event::{Event, Kind};
use crate::events::recording::Warning;
use crate::models::function::Function;
use crate::value::Value;

/// What a record says of its operation's success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Told {
    /// It succeeded.
    Success,
    /// It failed in our own words, which say for certain that it did not happen.
    Failure,
    /// Nothing but what was asked for, which says as much of this one.
    Answer,
    /// There is nothing under that key.
    Absent,
    /// Anything else: it timed out, or nobody knows.
    Otherwise,
    /// Nothing at all.
    Nothing,
}

/// What a record says of its success.
fn told(record: &Record) -> Told {
    let error = record.cell(Part::Error).map(|cell| is_nothing(&cell.value));
    let status = record.cell(Part::Status).map(|cell| &cell.value);
    if record.reads()
        && (status.is_some_and(says_absent) || error_of(record).is_some_and(says_absent))
    {
        return Told::Absent;
    }
    match (status.filter(|status| **status != Value::Null), error) {
        (_, Some(false)) => Told::Otherwise,
        (Some(status), _) if is_success(status) => Told::Success,
        (Some(_), _) => Told::Otherwise,
        // As Go writes it: an error that is nil.
        (None, Some(true)) => Told::Success,
        (None, None) => told_by_answer(record),
    }
}

/// What an answer says where nothing else does: `"result":"timeout"` is none, and an update that was
/// answered has succeeded.
fn told_by_answer(record: &Record) -> Told {
    let troubles = [
        "timeout",
        "timed out",
        "timed-out",
        "time out",
        "deadline",
        "error",
        "fail",
        "refused",
        "reset",
        "unavailable",
        "abort",
        "cancel",
        "unknown",
    ];
    let answer = record.cell(Part::Output).map(|cell| &cell.value);
    let is_trouble = |answer: &str| {
        let answer = answer.to_lowercase();
        troubles.iter().any(|trouble| answer.contains(trouble))
    };
    match answer {
        None | Some(Value::Null) => Told::Nothing,
        Some(Value::Str(answer)) if is_trouble(answer) => Told::Otherwise,
        Some(_) if record.asks() => Told::Answer,
        Some(_) => Told::Success,
    }
}

fn error_of(record: &Record) -> Option<&Value> {
    record.cell(Part::Error).map(|cell| &cell.value)
}

/// Whether a read found nothing, in the words of HTTP and of some stores.
fn says_absent(told: &Value) -> bool {
    match told {
        Value::Str(text) => {
            let letters = text.chars().filter(|next| next.is_alphanumeric());
            let word = letters.collect::<String>().to_lowercase();
            let words = ["notfound", "nosuchkey", "errnokey", "redisnil", "nokey"];
            words.iter().any(|known| word.contains(known)) || word == "404"
        }
        number => number.to_u64() == Some(404),
    }
}

/// What a field that is true or false says: whether a comparison or a lock was refused, or an
/// update was not done after all. An absent key was read as null.
pub(super) fn conclude_truth(record: &mut Record, end: &mut Event, told: &mut Told) {
    if *told == Told::Absent {
        end.value = Some(Value::Null);
        *told = Told::Success;
    }
    match (record.told(Part::Swapped), &end.f) {
        (Some(Value::Bool(got)), Function::Acquire) => end.value = Some(Value::Bool(got)),
        (Some(Value::Bool(false)), _) => *told = Told::Otherwise,
        _ => {}
    }
}

/// The same of a table that we wrote.
fn told_by_us(record: &Record) -> Told {
    match record.cell(Part::Status).map(|cell| &cell.value) {
        Some(Value::Str(word)) if &**word == "completed" => Told::Success,
        Some(Value::Str(word)) if &**word == "failed" => Told::Failure,
        _ => Told::Otherwise,
    }
}

/// Whether an error is none.
fn is_nothing(error: &Value) -> bool {
    match error {
        Value::Null | Value::Bool(false) | Value::Int(0) => true,
        Value::Str(text) => {
            let word = text.trim().to_lowercase();
            let words = [
                "", "-", "none", "nil", "null", "<nil>", "ok", "no error", "noerror", "n/a",
            ];
            words.contains(&&*word)
        }
        Value::List(items) => items.is_empty(),
        Value::Map(entries) => entries.is_empty(),
        _ => false,
    }
}

fn is_success(status: &Value) -> bool {
    match status {
        Value::Bool(success) => *success,
        Value::Str(words) => {
            // `200 OK`, `HTTP 201`, `OK (0.2ms)`.
            let words = words.trim().to_lowercase();
            let mut words = words.split([' ', '(']).filter(|word| *word != "http");
            let first = words.next().unwrap_or_default();
            is_success_word(first) || first.parse().is_ok_and(is_success_code)
        }
        number => number.to_u64().is_some_and(is_success_code),
    }
}

/// `ok: 1`, and the codes of HTTP but for 202: what is accepted is still to be done.
fn is_success_code(code: u64) -> bool {
    matches!(code, 1 | 200 | 201 | 203..=299)
}

fn is_success_word(word: &str) -> bool {
    let words = [
        "created",
        "updated",
        "stored",
        "applied",
        "written",
        "passed",
        "y",
        "✓",
        // What spreadsheets write for "true".
        "wahr",
        "vrai",
        "verdadero",
        "vero",
        "ok",
        "success",
        "succeeded",
        "successful",
        "true",
        "yes",
        "done",
        "complete",
        "completed",
        "committed",
        "acknowledged",
        "acked",
        "value",
    ];
    words.contains(&word)
}

/// What the records of a file say of success.
#[derive(Default)]
pub(super) struct Outcomes {
    /// Whether we wrote them.
    are_ours: bool,
    /// Whether any record says that its operation succeeded. Many programs write errors only.
    has_successes: bool,
    /// Whether any says that it did not.
    has_failures: bool,
    /// The first operation without an explicit success, and how many there are.
    open: Option<(u32, u64)>,
    /// The first that counts as completed since it ended.
    ended: Option<u32>,
}

impl Outcomes {
    /// Those of what we wrote ourselves.
    pub(super) fn ours() -> Self {
        Outcomes {
            are_ours: true,
            ..Outcomes::default()
        }
    }

    /// What a record says of its success.
    pub(super) fn of(&mut self, record: &Record) -> Told {
        let told = match self.are_ours {
            true => told_by_us(record),
            false => told(record),
        };
        self.has_successes |= told == Told::Success;
        self.has_failures |= told == Told::Otherwise;
        told
    }

    /// Gives the end of an operation its kind, once all records are known: where none of them
    /// speaks of success, a call that returned without an error has succeeded.
    pub(super) fn conclude(&mut self, told: Told, end: &mut Event, has_ended: bool, line: u32) {
        let succeeded = match told {
            Told::Success | Told::Answer | Told::Absent => has_ended,
            Told::Nothing if !self.has_successes && has_ended => {
                self.ended.get_or_insert(line);
                !is_read(&end.f)
                    || end
                        .value
                        .as_ref()
                        .is_some_and(|value| *value != Value::Null)
            }
            _ => false,
        };
        let needs_answer = is_read(&end.f) || end.f == Function::Dequeue;
        let is_answered = !needs_answer || end.value.is_some();
        if succeeded && is_answered {
            end.kind = Kind::Ok;
            return;
        }
        end.kind = match told == Told::Failure || is_read(&end.f) {
            // Without its answer a read says nothing.
            true => Kind::Fail,
            false => Kind::Info,
        };
        end.value = None;
        if !self.are_ours {
            self.open.get_or_insert((line, 0)).1 += 1;
        }
    }

    /// What to say about it.
    pub(super) fn warnings(&self) -> impl Iterator<Item = Warning> {
        let open = self
            .open
            .map(|(line, times)| Warning::NoSuccess { line, times });
        let ended = self.ended.filter(|_| !self.has_failures);
        let ended = ended.map(|line| Warning::SuccessUntold { line });
        open.into_iter().chain(ended)
    }
}
