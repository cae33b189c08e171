//! The messages of Jepsen's `kafka` workload and of Maelstrom's `echo`, unwrapped.
//!
//! Jepsen (`jepsen/tests/kafka.clj`) writes a send as `[[:send key value]]`, its completion as
//! `[[:send key [offset value]]]`, and a poll's as `[[:poll {key [[offset value] ...]}]]`.

use std::sync::Arc;

use testimony_core::recording::Counted;
use testimony_core::{Event, Function, Kind, ReadError, ReadProblem, Value};

use crate::account::ledger::{Ledger, Why};
use crate::account::words::TRANSACTIONS;
use crate::interpret::packed::Placed;

/// The evidence so far on whether the events belong to streams.
#[derive(Default)]
pub(super) struct Messages {
    is_kafka: bool,
    /// Whether a client has called a function that streams lack.
    has_non_kafka_calls: bool,
}

impl Messages {
    /// Converts a Kafka or echo event to the fields of our format. Returns false if the event is to
    /// be dropped.
    pub(super) fn unwrap(
        &mut self,
        placed: &mut Placed,
        ledger: &mut Ledger,
    ) -> Result<bool, ReadError> {
        let event = &mut placed.event;
        match &event.f {
            Function::Send | Function::Poll | Function::Txn => match kafka_steps(event) {
                [] => {}
                // A single send or poll is a plain call. Anything more is a transaction.
                [Value::List(step)] if event.f != Function::Txn => {
                    self.is_kafka = true;
                    unwrap_step(&step.clone(), event);
                }
                _ => {
                    let problem = ReadProblem::CannotObey(TRANSACTIONS.into());
                    let place = placed.place(|columns| columns.value);
                    return Err(ReadError { place, problem });
                }
            },

            // An assign without a value rewinds the consumer. One with an empty list only forgets
            // the consumer's positions.
            Function::Assign => {
                if remove_seek_flag(event, "seek-to-beginning") {
                    event.value = None;
                } else if remove_seek_flag(event, "seek") {
                    event.value = Some(Value::list([]));
                }
            }
            Function::Subscribe => {}

            // Half of Maelstrom's histories have a crash before their first send or poll.
            Function::Other(word)
                if matches!(&**word, "crash" | "debug-topic-partitions")
                    && (self.is_kafka || !self.has_non_kafka_calls)
                    && event.is_of_client() =>
            {
                // These calls send no request, and a crashed client continues as a new process.
                let why = Why::Skipped(event.f.name().into());
                ledger.count(Counted::LeftOut, why, placed.line);
                return Ok(false);
            }
            Function::Echo if event.kind == Kind::Ok => unwrap_echo(event),
            _ => self.has_non_kafka_calls = self.has_non_kafka_calls || event.is_of_client(),
        }

        Ok(true)
    }
}

fn is_word(value: &Value, word: &str) -> bool {
    matches!(value, Value::Str(text) if text.strip_prefix(':').unwrap_or(text) == word)
}

/// The sends and polls in an event's value; none if it is anything else.
fn kafka_steps(event: &Event) -> &[Value] {
    let is_step = |step: &Value| match step {
        Value::List(parts) => match &parts[..] {
            [f, _, _] => is_word(f, "send"),
            [f] | [f, _] => is_word(f, "poll"),
            _ => false,
        },
        _ => false,
    };
    match &event.value {
        Some(Value::List(steps)) if steps.iter().all(is_step) => steps,
        _ => &[],
    }
}

fn unwrap_step(step: &[Value], event: &mut Event) {
    let is_ok = event.kind == Kind::Ok;
    (event.key, event.value, event.result) = match step {
        [_, key, Value::List(sent)] if is_ok && let [offset, value] = &sent[..] => {
            (Some(key.clone()), Some(value.clone()), Some(offset.clone()))
        }
        [_, key, value] => (Some(key.clone()), Some(value.clone()), None),
        [_, messages] if is_ok => (None, None, Some(messages.clone())),
        _ => (None, None, None),
    };
}

/// Removes the true flags whose names start with `flag`, with which an assign also seeks. Returns
/// whether there was one.
fn remove_seek_flag(event: &mut Event, flag: &str) -> bool {
    let is_set =
        |(name, value): &(Arc<str>, Value)| name.starts_with(flag) && *value == Value::Bool(true);
    let extra = event.extra.take_if(|extra| extra.iter().any(is_set));
    let Some(extra) = extra else { return false };
    event.extra = Some(extra.into_iter().filter(|field| !is_set(field)).collect());
    true
}

/// Takes the echoed value out of the reply, whose whole body Maelstrom records.
fn unwrap_echo(event: &mut Event) {
    if event.result.is_some() {
        return;
    }
    event.result = match event.value.take() {
        Some(Value::Map(body)) if body.iter().any(|(_, value)| is_word(value, "echo_ok")) => {
            let echo = body
                .iter()
                .find(|(name, _)| name.trim_start_matches(':') == "echo");
            Some(echo.map_or_else(|| Value::Map(body.clone()), |(_, value)| value.clone()))
        }
        plain => plain,
    };
}
