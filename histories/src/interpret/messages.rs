//! The messages of Jepsen's `kafka` workload and of Maelstrom's `echo`, unwrapped.
//!
//! Jepsen (`jepsen/tests/kafka.clj`) writes a send as `[[:send key value]]`, its completion as
//! `[[:send key [offset value]]]`, and a poll's as `[[:poll {key [[offset value] ...]}]]`.

use std::sync::Arc;

use testimony_core::{Counted, Event, Function, Kind, ReadError, ReadProblem, Value};

use crate::account::ledger::{Ledger, Why};
use crate::account::words::TRANSACTIONS;
use crate::interpret::packed::LocatedEvent;

/// The evidence so far on whether the events belong to streams.
#[derive(Default)]
pub(super) struct Messages {
    is_kafka: bool,
    /// Whether a client has called a function that streams lack.
    has_non_kafka_calls: bool,
}

impl Messages {
    /// Converts an event of Jepsen's Kafka test or Maelstrom's echo test to our format, in place.
    /// Returns whether to keep the event.
    pub(super) fn unwrap(
        &mut self,
        placed: &mut LocatedEvent,
        ledger: &mut Ledger,
    ) -> Result<bool, ReadError> {
        let event = &mut placed.event;
        if self.is_kafka_housekeeping(event) {
            let why = Why::Skipped(event.f.name().into());
            ledger.count(Counted::LeftOut, why, placed.line);
            return Ok(false);
        }

        match event.f {
            Function::Send | Function::Poll | Function::Txn => self.unwrap_send_or_poll(placed)?,
            Function::Assign => unwrap_assign(event),
            Function::Subscribe => {}
            Function::Echo if event.kind == Kind::Ok => unwrap_echo(event),
            _ => self.has_non_kafka_calls |= event.is_of_client(),
        }
        Ok(true)
    }

    /// Whether an event is a Kafka client's crash or debug call. Neither matters to the check: they
    /// send no request, and a crashed client continues as a new process.
    fn is_kafka_housekeeping(&self, event: &Event) -> bool {
        let Function::Other(name) = &event.f else {
            return false;
        };
        // Half of Maelstrom's histories have a crash before their first send or poll.
        let may_be_kafka = self.is_kafka || !self.has_non_kafka_calls;
        matches!(&**name, "crash" | "debug-topic-partitions")
            && may_be_kafka
            && event.is_of_client()
    }

    /// Turns a list with one send or poll into a plain call. Fails on a Kafka transaction.
    fn unwrap_send_or_poll(&mut self, placed: &mut LocatedEvent) -> Result<(), ReadError> {
        let event = &mut placed.event;
        match kafka_steps(event) {
            [] => Ok(()),
            [Value::List(step)] if event.f != Function::Txn => {
                self.is_kafka = true;
                unwrap_step(&step.clone(), event);
                Ok(())
            }
            _ => Err(ReadError {
                place: placed.place(|columns| columns.value),
                problem: ReadProblem::CannotObey(TRANSACTIONS.into()),
            }),
        }
    }
}

/// Turns the seek flag of an assign into its value. In our format, an assign without a value
/// rewinds the consumer, and one with an empty list only forgets the consumer's positions.
fn unwrap_assign(event: &mut Event) {
    if remove_seek_flag(event, "seek-to-beginning") {
        event.value = None;
    } else if remove_seek_flag(event, "seek") {
        event.value = Some(Value::list([]));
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
