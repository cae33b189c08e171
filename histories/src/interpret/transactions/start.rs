//! How a file of transactions starts: with Elle's first rows, or in the middle of a history.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::{
    Event, FirstValues, Function, Kind, Micro, Process, Recording, Value, Verb, rows_of,
};

use super::rows::keep_events;
use super::{is_nemesis, split_key, unused_event_indices, without_answers};

/// Turns the rows that an `init` operation inserts into the header's initial values, and drops the
/// operation.
///
/// Elle's predicate test starts each database with an `init`, and trusts that every later read
/// starts from its rows. An `init` that did not complete before the other transactions began stays
/// a transaction of inserts.
pub(super) fn take_first_rows(recording: &mut Recording) {
    let events = &mut recording.events;
    if !events.iter().any(|event| event.f.name() == "init") {
        return;
    }

    let mut scan = InitScan {
        is_kept: vec![true; events.len()],
        ..InitScan::default()
    };
    for (position, event) in events.iter_mut().enumerate() {
        if !is_nemesis(event) {
            scan.visit(position, event);
        }
    }

    keep_events(recording, &scan.is_kept);
    recording.header.set_first_values(scan.first_values);
}

/// A pass over the events that collects initial values from `init` operations.
#[derive(Default)]
struct InitScan {
    /// For each event, whether it stays in the history.
    is_kept: Vec<bool>,
    first_values: FirstValues,
    open_inits: FxHashMap<Process, InitCall>,
    /// The databases in which a transaction or an earlier `init` may have run.
    used_databases: FxHashSet<Option<Value>>,
}

/// The call of an `init` operation.
struct InitCall {
    position: usize,
    database: Option<Value>,
    rows: Option<Vec<(Value, Value)>>,
}

impl InitScan {
    /// Handles the next event of a client.
    fn visit(&mut self, position: usize, event: &mut Event) {
        let is_call = event.kind == Kind::Invoke;
        match event.f.name() {
            // Jepsen polls with these until the rows are everywhere, and does not judge them.
            "await-init" => self.is_kept[position] = false,
            "init" if is_call => self.begin_init(position, event),
            "init" => self.complete_init(position, event),
            _ if is_call => {
                split_key(event);
                self.used_databases.insert(event.key.clone());
            }
            _ => {}
        }
    }

    /// Remembers the rows of an `init` until its outcome is known.
    fn begin_init(&mut self, position: usize, event: &mut Event) {
        let rows = rewrite_as_inserts(event);
        let call = InitCall {
            position,
            database: event.key.clone(),
            rows,
        };
        self.open_inits.insert(event.process.clone(), call);
    }

    /// Takes the rows of an `init` as initial values, if it succeeded on an untouched database.
    fn complete_init(&mut self, position: usize, event: &mut Event) {
        rewrite_as_inserts(event);
        let Some(call) = self.open_inits.remove(&event.process) else {
            return;
        };
        let Some(rows) = call.rows else { return };
        if event.kind == Kind::Fail {
            return;
        }

        // An `init` of unknown outcome may have run, so it marks its database as used too.
        let is_first_use = self.used_databases.insert(call.database.clone());
        if is_first_use && event.kind == Kind::Ok {
            self.is_kept[call.position] = false;
            self.is_kept[position] = false;
            let values = rows.into_iter().map(|(key, value)| match &call.database {
                Some(database) => (Value::list([database.clone(), key]), value),
                None => (key, value),
            });
            self.first_values.extend(values);
        }
    }
}

/// Makes a transaction of an `init`, and returns its rows if it has a map of them.
fn rewrite_as_inserts(event: &mut Event) -> Option<Vec<(Value, Value)>> {
    event.f = Function::Txn;
    if let Some(Value::List(pair)) = event.value.clone()
        && let [database, rows @ Value::Map(_)] = &pair[..]
    {
        event.key = Some(database.clone());
        event.value = Some(rows.clone());
    }
    let rows = rows_of(
        event
            .value
            .as_ref()
            .filter(|value| matches!(value, Value::Map(_)))?,
    )?;
    let inserts = rows.iter().cloned();
    let inserts = inserts.map(|(key, value)| Micro::new(Verb::Insert, key, value));
    event.value = Some(Micro::encode(&Vec::from_iter(inserts)));
    Some(rows)
}

/// Adds the missing call for each process whose first event is a completion, as happens in an
/// excerpt of a longer history.
pub(crate) fn restore_calls(recording: &mut Recording) {
    let start_time = recording.events.first().and_then(|event| event.time);
    let mut new_indices = unused_event_indices(&recording.events);
    let mut is_kept = vec![true; recording.events.len()];
    let mut restored = Recording::default();

    for position in completions_without_call(&recording.events) {
        let Some(mut call) = reconstruct_call(&recording.events[position]) else {
            // Drop the completion, since it does not show what was called.
            is_kept[position] = false;
            continue;
        };
        call.index = new_indices.next().unwrap_or_default();
        call.time = start_time;

        // The call is not in the file, so it gets the line and columns of its completion.
        restored.events.push(call);
        restored.lines.push(recording.lines[position]);
        restored.columns.push(recording.columns[position]);
    }
    keep_events(recording, &is_kept);

    // Put the calls before all other events, so that no operation precedes them.
    recording.lines.splice(0..0, restored.lines);
    recording.columns.splice(0..0, restored.columns);
    recording.events.splice(0..0, restored.events);
}

/// Returns the positions of the completions that are the first event of their client.
fn completions_without_call(events: &[Event]) -> Vec<usize> {
    let mut seen_processes = FxHashSet::default();
    let mut positions = Vec::new();
    for (position, event) in events.iter().enumerate() {
        let is_first = event.is_of_client() && seen_processes.insert(&event.process);
        if is_first && event.kind != Kind::Invoke {
            positions.push(position);
        }
    }
    positions
}

/// Builds the call that led to a completion, if the completion shows what was called.
fn reconstruct_call(end: &Event) -> Option<Event> {
    let mut call = Event::new(end.process.clone(), Kind::Invoke, end.f.clone());
    call.key.clone_from(&end.key);
    call.value = match &end.value {
        _ if end.f == Function::Read => None,
        None | Some(Value::Null) => return None,
        Some(value) => Some(without_answers(value).unwrap_or_else(|| value.clone())),
    };
    Some(call)
}
