//! A history as a list of operations, which the laws change, and its file.

use serde_json::{Value, json};

/// What a client asks for.
#[derive(Clone)]
pub(super) struct Call {
    pub(super) f: &'static str,
    pub(super) key: Option<&'static str>,
    pub(super) value: Value,
}

/// What became of a call. An answer is a map of the fields that its completion has.
#[derive(Clone, PartialEq)]
pub(super) enum Outcome {
    Completed(Value),
    Failed,
    Unknown,
}

#[derive(Clone)]
pub(super) struct Operation {
    pub(super) process: u64,
    pub(super) call: Call,
    pub(super) outcome: Outcome,
    /// The places of its two events among all others.
    pub(super) invoked: i64,
    pub(super) returned: i64,
}

/// Events at this place or later come after the quiet time, so their reads are final.
pub(super) const FINAL: i64 = 1 << 20;
const QUIET_NANOS: i64 = 20_000_000_000;

/// The nanoseconds of a place, on a clock that shows the same for `tick` places in a row.
pub(super) fn clock(tick: i64) -> impl Fn(i64) -> i64 {
    move |place| {
        if place < FINAL {
            place / tick
        } else {
            QUIET_NANOS + (place - FINAL) / tick
        }
    }
}

/// The lines of the history below its header.
pub(super) fn lines(operations: &[Operation], time: &dyn Fn(i64) -> i64) -> String {
    let mut events = Vec::new();
    for operation in operations {
        let Call { f, key, value } = &operation.call;
        let (kind, answer) = match &operation.outcome {
            Outcome::Completed(answer) => ("ok", answer.clone()),
            Outcome::Failed => ("fail", json!({})),
            Outcome::Unknown => ("info", json!({})),
        };
        let argument = match value {
            Value::Null => json!({}),
            value => json!({ "value": value }),
        };
        let ends = [
            (operation.invoked, "invoke", argument),
            (operation.returned, kind, answer),
        ];
        for (place, kind, mut event) in ends {
            event["time"] = time(place).into();
            event["process"] = operation.process.into();
            event["type"] = kind.into();
            event["f"] = (*f).into();
            if let Some(key) = key {
                event["key"] = (*key).into();
            }
            events.push((place, event));
        }
    }
    events.sort_by_key(|(place, _)| *place);
    events
        .iter()
        .map(|(_, event)| format!("{event}\n"))
        .collect()
}
