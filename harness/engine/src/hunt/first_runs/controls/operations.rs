//! The operations of a control's history, with the values that each has stored or returned.

use std::collections::BTreeMap;

use testimony_core::{Event, Function, Kind, Micro, Process, Value};

use crate::cluster::node::ProcessId;
use crate::cluster::place::ClientPlace;
use crate::plan::Plan;
use crate::units::nanos::Nanos;

/// One value under one key. Both are texts, since a server may return 7 as "7".
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Datum {
    pub(super) key: String,
    pub(super) value: String,
}

pub(super) struct TracedCall {
    pub(super) called: Nanos,
    /// When the operation ended, with any outcome.
    pub(super) ended: Option<Nanos>,
    /// When the operation completed. `None` if it failed, or if its outcome is unknown.
    pub(super) completed: Option<Nanos>,
    /// The node that answered, or beside which the client runs.
    pub(super) node: String,
    /// Whether the client has sent several requests, perhaps to several nodes.
    pub(super) is_retried: bool,
    /// What the operation was to store, and no other.
    pub(super) stored: Vec<Datum>,
    pub(super) keys_read: Vec<String>,
    pub(super) returned: Vec<Datum>,
}

/// Pairs the calls of a history with their ends.
pub(super) fn in_history(plan: &Plan, events: &[Event]) -> Vec<TracedCall> {
    let mut operations = Vec::new();
    let mut open = BTreeMap::new();
    for event in events {
        let Process::Client(process) = event.process else {
            continue;
        };
        // A cut also separates a client beside a node from all other nodes, whichever it asks.
        let is_beside = plan.clients_at == Some(ClientPlace::Beside);
        let home = is_beside.then(|| plan.home(ProcessId(process)).to_string());
        let node = home.or(event.node.as_deref().map(str::to_owned));

        if event.kind == Kind::Invoke {
            open.insert(process, (operations.len(), event));
            operations.push(TracedCall::called(event, node.unwrap_or_default()));
        } else if let Some((place, call)) = open.remove(&process) {
            operations[place].end(call, event, node);
        }
    }

    // A value that several calls have stored tells nothing about its way.
    let mut updates: BTreeMap<Datum, u32> = BTreeMap::new();
    for datum in operations.iter().flat_map(|operation| &operation.stored) {
        *updates.entry(datum.clone()).or_default() += 1;
    }
    for operation in &mut operations {
        operation.stored.retain(|datum| updates[datum] == 1);
    }
    operations
}

impl TracedCall {
    fn called(call: &Event, node: String) -> Self {
        let key = call.key.clone().unwrap_or_default();
        let mut stored = Vec::new();
        let mut keys_read = Vec::new();
        match (&call.f, &call.value) {
            (Function::Read | Function::Dequeue, _) => keys_read.push(text(&key)),
            (
                Function::Write | Function::Append | Function::Add | Function::Enqueue,
                Some(value),
            ) => stored = data(&key, value),
            (Function::Cas, Some(Value::List(pair))) if pair.len() == 2 => {
                stored = data(&key, &pair[1]);
            }
            (Function::Txn, Some(steps)) => {
                for step in Micro::decode(steps).unwrap_or_default() {
                    if step.verb.reads() {
                        keys_read.push(text(&step.key));
                    } else {
                        stored.extend(data(&step.key, &step.value));
                    }
                }
            }
            _ => {}
        }

        TracedCall {
            called: Nanos(call.time.unwrap_or(0)),
            ended: None,
            completed: None,
            node,
            is_retried: false,
            stored,
            keys_read,
            returned: Vec::new(),
        }
    }

    fn end(&mut self, call: &Event, end: &Event, node: Option<String>) {
        if let Some(node) = node {
            self.node = node;
        }
        self.ended = end.time.map(Nanos);
        let mut extra = end.extra.iter().flatten();
        self.is_retried = extra.any(|(name, _)| &**name == "attempts");
        if end.kind != Kind::Ok {
            return;
        }

        self.completed = self.ended;
        if end.swapped == Some(false) {
            self.stored.clear();
        }
        let key = call.key.clone().unwrap_or_default();
        let has_offset = call.value.as_ref().is_some_and(|at| *at != Value::Null);
        match (&call.f, &end.value, &end.result) {
            (Function::Read, _, Some(element)) if has_offset => self.returned = data(&key, element),
            (Function::Read | Function::Dequeue, Some(value), _) if !has_offset => {
                self.returned = data(&key, value);
            }
            (Function::Txn, Some(steps), _) => {
                for step in Micro::decode(steps).unwrap_or_default() {
                    if step.verb.reads() {
                        self.returned.extend(data(&step.key, &step.value));
                    }
                }
            }
            _ => {}
        }
    }
}

/// The single values in a list, or in a text of appended parts such as "3,7,".
fn data(key: &Value, value: &Value) -> Vec<Datum> {
    match value {
        Value::Null => Vec::new(),
        Value::List(elements) => Vec::from_iter(elements.iter().flat_map(|one| data(key, one))),
        _ => text(value)
            .split_terminator(',')
            .map(|part| Datum {
                key: text(key),
                value: part.to_owned(),
            })
            .collect(),
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Str(text) => text.to_string(),
        other => other.to_string(),
    }
}
