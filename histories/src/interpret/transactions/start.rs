//! How a file of transactions starts: with Elle's first rows, or in the middle of a history.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::models::micro::rows_of;
use testimony_core::{Event, FirstValues, Function, Kind, Micro, Recording, Value, Verb};

use super::rows::keep_events;
use super::{is_nemesis, split_key};

/// Turns the rows that an `init` operation inserts into the header's initial values, and drops the
/// operation.
///
/// Elle's predicate test starts each database with an `init`, and trusts that every later read
/// starts from its rows. An `init` that did not complete before the other transactions began stays
/// a transaction of inserts.
pub(super) fn take_first_rows(recording: &mut Recording) {
    if recording
        .events
        .iter()
        .all(|event| event.f.name() != "init")
    {
        return;
    }

    let mut is_kept = vec![true; recording.events.len()];
    let mut first_values = FirstValues::new();
    let mut open_inits = FxHashMap::default();
    // The databases in which a transaction or an earlier `init` may have run.
    let mut used_databases = FxHashSet::default();
    for (at, event) in recording.events.iter_mut().enumerate() {
        if is_nemesis(event) {
            continue;
        }

        match event.f.name() {
            // Jepsen polls with these until the rows are everywhere, and does not judge them.
            "await-init" => is_kept[at] = false,
            "init" => {
                let rows = rewrite_as_inserts(event);
                if event.kind == Kind::Invoke {
                    open_inits.insert(event.process.clone(), (at, event.key.clone(), rows));
                    continue;
                }
                let Some((call_at, database, Some(rows))) = open_inits.remove(&event.process)
                else {
                    continue;
                };
                if event.kind == Kind::Fail {
                    continue;
                }

                // An `init` of unknown outcome marks its database as used too, but only a completed
                // one gives initial values.
                let is_first_use = used_databases.insert(database.clone());
                if is_first_use && event.kind == Kind::Ok {
                    is_kept[call_at] = false;
                    is_kept[at] = false;
                    first_values.extend(rows.into_iter().map(|(key, value)| match &database {
                        Some(database) => (Value::list([database.clone(), key]), value),
                        None => (key, value),
                    }));
                }
            }
            _ => {
                if event.kind == Kind::Invoke {
                    split_key(event);
                    used_databases.insert(event.key.clone());
                }
            }
        }
    }

    keep_events(recording, &is_kept);
    recording.header.set_first_values(first_values);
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
///
/// The calls go before all other events, so that no operation precedes them. A completion that does
/// not show what was called is dropped.
pub(crate) fn restore_calls(recording: &mut Recording) {
    let first_time = recording.events.first().and_then(|event| event.time);
    let used_indices: FxHashSet<u64> = recording.events.iter().map(|event| event.index).collect();
    let mut unused_indices = (0..).filter(|index| !used_indices.contains(index));

    let mut seen_processes = FxHashSet::default();
    let mut calls = Vec::new();
    let mut lines = Vec::new();
    let mut columns = Vec::new();
    let mut is_kept = vec![true; recording.events.len()];
    for (at, end) in recording.events.iter().enumerate() {
        let is_first = end.is_of_client() && seen_processes.insert(&end.process);
        if !is_first || end.kind == Kind::Invoke {
            continue;
        }

        let value = match (&end.f, &end.value) {
            (Function::Read, _) => None,
            (_, None | Some(Value::Null)) => {
                is_kept[at] = false;
                continue;
            }
            (_, Some(value)) => Some(
                Micro::decode(value).map_or(value.clone(), |micros| Micro::encode_call(&micros)),
            ),
        };

        // The call is not in the file, so it gets the line and columns of its completion.
        let call = Event {
            index: unused_indices.next().unwrap_or_default(),
            time: first_time,
            key: end.key.clone(),
            value,
            ..Event::new(end.process.clone(), Kind::Invoke, end.f.clone())
        };
        calls.push(call);
        lines.push(recording.lines[at]);
        columns.push(recording.columns[at]);
    }

    keep_events(recording, &is_kept);
    recording.lines.splice(0..0, lines);
    recording.columns.splice(0..0, columns);
    recording.events.splice(0..0, calls);
}
