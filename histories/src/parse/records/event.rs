//! Records of events: calls, and what became of them.

pub(super) mod call_links;

use testimony_core::answers::looks_like_failure;
use testimony_core::{
    Event, Function, Kind, Model, Process, ReadError, ReadProblem, Value, excerpt,
};

use super::RecordCollector;
use super::record::Record;
use crate::interpret::packed::LocatedEvent;
use crate::interpret::{
    RecordShape, SuggestedOutcome, has_result, is_known, is_read, names_fault, removes,
    unnamed_process, writes,
};
use crate::reading::definition::is_same_word;
use crate::reading::fields::Part;
use crate::reading::outcomes::{looks_like_refusal, truth, word_of};

/// The meaning of the word for an event's type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EventWord {
    Call,
    /// The call returned, and the rest of the record may say how it went.
    Return,
    Explicit(Kind),
    /// The call ended with a word such as `timeout`, which is read as its status.
    Status,
}

impl EventWord {
    fn of(value: &Value) -> Option<Self> {
        let Value::Str(word) = value else { return None };
        if let Some(kind) = Kind::from_name(word) {
            return Some(if kind == Kind::Invoke {
                EventWord::Call
            } else {
                EventWord::Explicit(kind)
            });
        }
        let word: String = word.chars().filter(|next| next.is_alphanumeric()).collect();
        Some(match &*word.to_lowercase() {
            "invoke" | "invocation" | "invoked" | "inv" | "call" | "called" | "start"
            | "started" | "begin" | "request" | "req" => EventWord::Call,
            "return" | "returned" | "response" | "resp" | "res" | "reply" | "end" | "ended"
            | "finish" | "finished" | "complete" | "completed" | "completion" | "done" => {
                EventWord::Return
            }
            "ok" | "success" | "succeeded" => EventWord::Explicit(Kind::Ok),
            "fail" => EventWord::Explicit(Kind::Fail),
            "info" => EventWord::Explicit(Kind::Info),
            "failed" | "failure" | "error" | "timeout" | "timedout" | "abort" | "aborted"
            | "cancelled" | "canceled" | "unknown" | "crash" | "crashed" => EventWord::Status,
            _ => return None,
        })
    }
}

/// The type of an event that the fast path can read.
#[derive(Clone, Copy)]
pub(super) struct UsualKind {
    pub(super) kind: Kind,
    /// Whether the type only says that the call returned, so that other fields give the outcome.
    pub(super) is_return: bool,
}

/// The meaning of an event's type; `None` if the event needs the general reader.
pub(super) fn usual_kind(word: &str) -> Option<UsualKind> {
    let word = EventWord::of(&Value::str(word))?;
    let kind = match word {
        EventWord::Call => Kind::Invoke,
        EventWord::Explicit(kind) if kind != Kind::Fail => kind,
        EventWord::Return => Kind::Info,
        _ => return None,
    };
    Some(UsualKind {
        kind,
        is_return: word == EventWord::Return,
    })
}

/// Whether a record is one of an event. One with a start and an end is a whole operation, whose
/// type is its outcome.
pub(super) fn is_event(record: &Record) -> bool {
    let word = record.value(Part::Type).and_then(EventWord::of);
    let is_whole = record.value(Part::Start).is_some() && record.value(Part::End).is_some();
    let is_typed = word.is_some_and(|word| word == EventWord::Call || !is_whole);
    is_typed && (record.cell(Part::F).is_some() || record.holds_transaction())
}

/// Whether a record is a call, and if so, whether it is called `invoke`, as Jepsen and we do. Then
/// `fail` is certain, and times are in nanoseconds.
pub(super) fn invokes(record: &Record) -> Option<bool> {
    let word = record
        .value(Part::Type)
        .filter(|word| EventWord::of(word) == Some(EventWord::Call))?;
    Some(is_same_word(&word_of(word), "invoke"))
}

/// Whether a record is a completion whose other fields say how it went.
pub(super) fn returns(record: &Record) -> bool {
    record.value(Part::Type).and_then(EventWord::of) == Some(EventWord::Return)
}

/// The status of an event whose type states the outcome, if it may say why an update was refused.
fn denying_status(record: &Record, event: &Event) -> Option<Value> {
    let status = record.value(Part::Status)?;
    let denies = match (event.kind, &event.f) {
        (Kind::Fail, _) => !matches!(status, Value::Bool(_)),
        (Kind::Ok, Function::Cas | Function::Acquire) => {
            let word = word_of(status);
            looks_like_failure(&word) || looks_like_refusal(&word)
        }
        _ => false,
    };
    denies.then(|| status.clone())
}

impl RecordCollector<'_, '_> {
    /// Whether a record only marks a moment, such as a phase of the test: it has no client, no data
    /// and no operation. A damaged operation has one of these, and stays an error.
    pub(super) fn is_phase_marker(&self, record: &Record) -> bool {
        let parts = [Part::Key, Part::Value, Part::Output, Part::Transaction];
        let is_nemesis = |client| &*word_of(client) == "nemesis" && record.value(Part::F).is_none();
        if !record.value(Part::Process).is_none_or(is_nemesis)
            || parts.into_iter().any(|part| record.value(part).is_some())
        {
            return false;
        }
        let is_linked = self
            .call_links
            .as_ref()
            .is_some_and(|links| links.name(record).is_some());
        let has_ended = record
            .value(Part::End)
            .or(record.value(Part::Duration))
            .is_some();
        let is_called = record.value(Part::F).is_some() || has_ended;
        match &record.f {
            _ if is_linked => false,
            Some(f) if names_fault(f.name()) => {
                self.interpreter.model() != Some(Model::Own) || !is_called
            }
            Some(f) if self.interpreter.ledger.user_reading.skips(f.name()) => true,
            Some(f) if is_known(None, f) || matches!(f.name(), "invoke" | "ok" | "fail") => false,
            _ => !is_called,
        }
    }

    /// Converts a record (a JSON object or a table row) that describes one call or completion to an
    /// event, and adds it to the history.
    pub(super) fn take_event(&mut self, record: &mut Record) -> Result<(), ReadError> {
        // Match by id first, because a completion may inherit its call's function and client.
        let call_number = match &mut self.call_links {
            Some(links) => links.assign_call_number(record)?,
            None => None,
        };

        // Note these now, because building the event moves values out of the record.
        let is_transaction = record.holds_transaction();
        let columns = record.columns();

        let time = self.event_time(record)?;
        let function = self.event_function(record, is_transaction)?;
        self.has_cas |= function == Function::Cas;

        // A type such as `return` leaves open whether the call succeeded, so that is guessed.
        let (kind, guessed_outcome) = self.read_type(record, &function)?;

        // Some files put the key and the value into one list, as in `"args": ["x", 1]`.
        record.split_argument_list(&function, &self.layout);
        let process = self.event_process(record, call_number, is_transaction)?;

        let mut event = Event::new(process, kind, function);
        event.time = time;
        self.fill_event(record, &mut event, &guessed_outcome);

        // Keep the position in the file with the event, for later error messages.
        let located_event = LocatedEvent {
            event,
            line: record.line,
            columns,
            is_indexed: false,
        };
        let interpreter = &mut self.interpreter;
        match call_number {
            Some(number) => interpreter.linked_event(number, located_event, guessed_outcome),
            None => interpreter.event(located_event, guessed_outcome),
        }
    }

    /// An event's function. A transaction may omit it, and a completion may inherit its call's.
    fn event_function(
        &self,
        record: &mut Record,
        is_transaction: bool,
    ) -> Result<Function, ReadError> {
        if record.cell(Part::F).is_some() {
            record.function()
        } else if is_transaction {
            Ok(Function::Txn)
        } else if self.call_links.is_some()
            && let Some(inherited) = &record.f
        {
            Ok(inherited.clone())
        } else {
            Err(record.error(Part::F, ReadProblem::MissingPart("f")))
        }
    }

    /// An event's process. Transactions, and events that are matched by id, may omit it.
    fn event_process(
        &self,
        record: &mut Record,
        call_number: Option<u64>,
        is_transaction: bool,
    ) -> Result<Process, ReadError> {
        match record.process() {
            Some(process) => Ok(process),
            None if call_number.is_some() => Ok(self.interpreter.nameless_client()),
            None if is_transaction => Ok(unnamed_process()),
            None => Err(record.error(Part::Process, ReadProblem::MissingPart("process"))),
        }
    }

    /// Returns the time of an event in nanoseconds, if it has one.
    fn event_time(&mut self, record: &Record) -> Result<Option<u64>, ReadError> {
        let time = match record.span {
            Some((time, _)) => Some(time),
            None => self.layout.time(record)?,
        };
        Ok(time.and_then(|time| self.clock.of_event(time, record.place(Part::Time))))
    }

    /// Moves a record's key, argument, answer and remaining fields into its event. `suggested` is
    /// `None` if the event's type states the outcome.
    fn fill_event(&mut self, record: &mut Record, event: &mut Event, suggested: &SuggestedOutcome) {
        event.key = record.key(self.key_fields);
        event.node = record.node();
        event.error = record.take_non_null(Part::Error);
        if suggested.is_none() && event.error.is_none() {
            event.error = denying_status(record, event);
        }

        let answer = record.take(Part::Output);
        event.value = record.argument(&event.f);
        if suggested.is_some() && event.f == Function::Cas {
            self.set_cas_answer(record, event, answer);
        } else {
            self.answer(event, answer);
            let flag = record.take_success_flag();
            if event.kind != Kind::Invoke
                && let Some(Value::Bool(took_effect)) = flag
            {
                apply_success_flag(event, took_effect);
            }
        }

        event.actual = record.take(Part::Actual);
        event.extra = record.take_extra_fields(&self.layout, RecordShape::Events);
    }

    /// Parses the `type` field of an event. If that leaves open whether the call succeeded, returns
    /// `Kind::Info` (unknown) with a guess at the outcome from the whole record.
    fn read_type(
        &mut self,
        record: &Record,
        f: &Function,
    ) -> Result<(Kind, SuggestedOutcome), ReadError> {
        let Some(cell) = record.cell(Part::Type) else {
            return Err(invalid_type_error(record));
        };
        let Some(meaning) = self.meaning_of_type(&cell.value) else {
            return Err(invalid_type_error(record));
        };

        let ledger = &mut self.interpreter.ledger;
        let guess = match meaning {
            EventWord::Call => return Ok((Kind::Invoke, None)),
            EventWord::Explicit(kind) => return Ok((kind, None)),
            EventWord::Return => self.outcomes.read(record, f, &self.layout, ledger),
            EventWord::Status => {
                // Treat a type such as `timeout` as a status, so that an error field may refine it.
                let mut with_status = record.clone();
                with_status.override_status(cell.value.clone());
                self.outcomes.read(&with_status, f, &self.layout, ledger)
            }
        };
        Ok((Kind::Info, Some(guess)))
    }

    /// What an event's type means in this file. `None` if it is unknown.
    fn meaning_of_type(&self, value: &Value) -> Option<EventWord> {
        let ledger = &self.interpreter.ledger;
        match EventWord::of(value) {
            // `fail` is certain only where calls are named `invoke`, as in Jepsen.
            Some(EventWord::Explicit(Kind::Fail)) if !self.uses_jepsen_types => {
                Some(EventWord::Status)
            }
            // An unfamiliar type is accepted if the user has given it a meaning.
            None if ledger.user_meaning(&word_of(value)).is_some() => Some(EventWord::Status),
            meaning => meaning,
        }
    }

    /// Puts the flag and the answer of a compare-and-set into its completion.
    pub(super) fn set_cas_answer(
        &mut self,
        record: &mut Record,
        end: &mut Event,
        answer: Option<Value>,
    ) {
        self.has_cas = true;
        let answer = answer.filter(|answer| *answer != Value::Null && *answer != Value::str(""));
        match (record.take_success_flag(), answer) {
            (Some(Value::Bool(swapped)), answer) => {
                end.swapped = Some(swapped);
                end.result = answer.filter(|answer| !matches!(answer, Value::Bool(_)));
            }
            (None, Some(Value::Bool(swapped))) => end.swapped = Some(swapped),
            // The meaning of a missing answer is inferred later, from the whole file.
            (None, None) => {
                end.swapped = (self.interpreter.model() == Some(Model::Own)).then_some(true);
            }
            (flag, answer) => end.result = flag.or(answer),
        }
    }

    /// Puts the answer from a record's answer field into its completion's `value` or `result`.
    pub(super) fn answer(&self, event: &mut Event, answer: Option<Value>) {
        if event.kind == Kind::Invoke {
            return;
        }
        let Some(answer) = answer else {
            return;
        };
        let has_value = event
            .value
            .as_ref()
            .is_some_and(|value| *value != Value::Null);
        // A completion that only names its call has the key of that call.
        let is_bare = self.call_links.is_some() && self.interpreter.model() != Some(Model::Set);
        let has_no_place = match &event.f {
            f if writes(f) => answer != Value::Bool(false),
            f if removes(f) => (event.key.is_some() || is_bare) && truth(&answer).is_none(),
            f => has_result(f),
        };
        let is_aside = has_no_place && self.interpreter.model() != Some(Model::Own);
        let compares = event.f == Function::Cas && truth(&answer).is_none();
        if has_value || is_aside || compares || (self.uses_jepsen_types && !is_read(&event.f)) {
            event.result = Some(answer);
        } else {
            event.value = Some(answer);
        }
    }
}

/// The error for an event whose type is missing or unknown.
fn invalid_type_error(record: &Record) -> ReadError {
    let found = match record.cell(Part::Type) {
        Some(cell) => excerpt(&cell.value.to_string()),
        None => "nothing".into(),
    };
    let problem = ReadProblem::WrongType {
        key: "type",
        expected: "invoke, ok, fail or info",
        found,
    };
    record.error(Part::Type, problem)
}

/// Stores in a completion whether its lock was granted, or its update took effect.
fn apply_success_flag(end: &mut Event, took_effect: bool) {
    // A lock that was granted keeps its token.
    if end.f == Function::Acquire && (!took_effect || end.value.is_none()) {
        end.value = Some(Value::Bool(took_effect));
    } else if end.f == Function::Cas || writes(&end.f) {
        end.swapped = Some(took_effect);
    }
}
