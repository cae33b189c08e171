//! A history as each reader gets it.

use serde_json::{Value, json};

use super::history::{Operation, Outcome, lines};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Reader {
    Native,
    Edn,
    Events,
    Records,
    Table,
    Log,
    EventTable,
    /// Calls and returns with an id. A call that timed out has no return.
    Linked,
    /// The same, with returns that do not repeat their call.
    BareReturns,
}

pub(super) const READERS: [Reader; 6] = [
    Reader::Native,
    Reader::Edn,
    Reader::Events,
    Reader::Records,
    Reader::Table,
    Reader::Log,
];

/// Further shapes of the files that `Events` and `Table` stand for.
pub(super) const SHAPES: [Reader; 3] = [Reader::EventTable, Reader::Linked, Reader::BareReturns];

/// How a file spells the same history.
#[derive(Clone, Copy, Debug)]
pub(super) struct Spelling {
    pub(super) reader: Reader,
    /// Whether clients have names, and times are seconds with fractions where the format allows it.
    pub(super) is_unusual: bool,
}

impl Spelling {
    pub(super) fn text(self, operations: &[Operation], time: &dyn Fn(i64) -> i64) -> String {
        let native = lines(operations, time);
        let events = native.lines().map(|line| {
            let mut event: Value = serde_json::from_str(line).expect("JSON");
            event["process"] = self.client(&event["process"]);
            event["time"] = self.time(event["time"].as_i64().expect("a time"));
            event
        });
        let records = operations
            .iter()
            .map(|operation| self.record(operation, time));
        let lines: Vec<String> = match self.reader {
            Reader::Native => [json!({ "testimony": 1 })]
                .into_iter()
                .chain(events)
                .map(|event| event.to_string())
                .collect(),
            Reader::Events => events.map(|event| event.to_string()).collect(),
            Reader::Edn => events.map(|event| edn(&event)).collect(),
            Reader::Log => events.map(|event| logged(&event)).collect(),
            Reader::Records => records.map(|record| record.to_string()).collect(),
            Reader::Table => [COLUMNS.to_owned()]
                .into_iter()
                .chain(records.map(|record| row(COLUMNS, &record)))
                .collect(),
            Reader::EventTable => [EVENT_COLUMNS.to_owned()]
                .into_iter()
                .chain(events.map(|event| row(EVENT_COLUMNS, &event)))
                .collect(),
            Reader::Linked | Reader::BareReturns => self.linked(operations, time),
        };
        lines.join("\n") + "\n"
    }

    fn linked(self, operations: &[Operation], time: &dyn Fn(i64) -> i64) -> Vec<String> {
        let mut events = Vec::new();
        for (id, operation) in operations.iter().enumerate() {
            let mut call = json!({ "id": id, "kind": "call" });
            let mut end = json!({ "id": id, "kind": "return" });
            for (name, value) in self.record(operation, time).as_object().expect("a map") {
                match name.as_str() {
                    "start" => call["time"] = value.clone(),
                    "end" => end["time"] = value.clone(),
                    "client" | "op" | "key" if self.reader == Reader::Linked => {
                        call[name] = value.clone();
                        end[name] = value.clone();
                    }
                    "client" | "op" | "key" | "value" => call[name] = value.clone(),
                    _ => end[name] = value.clone(),
                }
            }

            events.push((operation.invoked, call));
            if operation.outcome != Outcome::Unknown {
                events.push((operation.returned, end));
            }
        }
        events.sort_by_key(|(place, _)| *place);
        events.iter().map(|(_, event)| event.to_string()).collect()
    }

    fn client(self, number: &Value) -> Value {
        if self.is_unusual {
            json!(format!("c{number}x"))
        } else {
            number.clone()
        }
    }

    fn time(self, nanoseconds: i64) -> Value {
        if self.is_unusual && !matches!(self.reader, Reader::Native | Reader::Edn) {
            json!(nanoseconds as f64 / 1e9)
        } else {
            json!(nanoseconds)
        }
    }

    fn record(self, operation: &Operation, time: &dyn Fn(i64) -> i64) -> Value {
        let mut record = json!({
            "client": self.client(&operation.process.into()),
            "op": operation.call.f,
            "key": operation.call.key,
            "value": operation.call.value,
            "start": self.time(time(operation.invoked)),
            "end": self.time(time(operation.returned)),
            "status": "timeout",
        });
        if operation.outcome == Outcome::Failed {
            record["status"] = json!("aborted");
        }
        if let Outcome::Completed(answer) = &operation.outcome {
            record["status"] = json!("ok");
            for (name, value) in answer.as_object().expect("a map") {
                record[if name == "value" { "result" } else { name }] = value.clone();
            }
        }
        record
    }
}

const COLUMNS: &str = "client,op,key,value,result,swapped,actual,status,start,end";
const EVENT_COLUMNS: &str = "process,type,f,key,value,result,swapped,actual,time";

fn row(columns: &str, record: &Value) -> String {
    let cell = |column: &str| match &record[column] {
        Value::Null => String::new(),
        Value::String(word) => word.clone(),
        list @ Value::Array(_) => format!("\"{}\"", list.to_string().replace('"', "\"\"")),
        other => other.to_string(),
    };
    Vec::from_iter(columns.split(',').map(cell)).join(",")
}

fn form(value: &Value) -> String {
    value.to_string().replace("null", "nil")
}

fn keyword(value: &Value) -> String {
    value
        .as_str()
        .map_or(form(value), |word| format!(":{word}"))
}

pub(super) fn edn(event: &Value) -> String {
    let entry = |(name, value): (&String, &Value)| match name.as_str() {
        "type" | "f" | "process" => format!(":{name} {}", keyword(value)),
        _ => format!(":{name} {}", form(value)),
    };
    let entries = event.as_object().expect("a map").iter().map(entry);
    format!("{{{}}}", Vec::from_iter(entries).join(", "))
}

/// A log has one place for the key, the argument and the answer.
fn logged(event: &Value) -> String {
    let mut value = event.get("result").unwrap_or(&event["value"]).clone();
    if let Some(key) = event.get("key") {
        value = json!([key, value]);
    }
    let words = ["process", "type", "f"]
        .map(|name| keyword(&event[name]))
        .join("\t");
    format!("[pod/control] INFO jepsen.print {words}\t{}", form(&value))
}
