//! The report of one of etcd's robustness tests, as a history of the model `watch`.
//!
//! Each client has the files `operations.json` and `watch.json`, with one JSON object after the
//! other. Their fields are those of `tests/robustness/model` in etcd, and Go leaves out some that
//! are zero or empty.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use testimony_core::json::strings::Strings;
use testimony_core::json::syntax::JsonSyntax;
use testimony_core::{Event, Function, Header, Kind, Model, Process, Recording, Value};

/// Longer values stand in a report as their hashes.
const HASHED_FROM: usize = 20;

/// A change of each key; null removes it.
type Changes = BTreeMap<Arc<str>, Value>;

/// The history of the clients' files, each with its name. Its header names
/// [what is not judged](Header::not_judged).
///
/// # Errors
/// Names the file and the line of a record that is malformed, or of a request whose effect is
/// unknown: without it, correct events would seem to come from nowhere.
pub fn read_etcd_report(files: &[(String, String)]) -> Result<Recording, String> {
    let mut report = Robustness::default();
    let mut strings = Strings::default();
    for (name, text) in files {
        let mut syntax = JsonSyntax::new(text, &mut strings);
        let mut line = 1;
        let mut start = 0;
        while syntax.upcoming().is_some() {
            line += memchr::memchr_iter(b'\n', &text.as_bytes()[start..syntax.at]).count();
            start = syntax.at;
            report.place = format!("{name}:{line}");
            let record = syntax.value().map_err(|error| error.problem.to_string());
            let taken = record.and_then(|record| {
                if name.ends_with("watch.json") {
                    report.watch(JsonNode(&record))
                } else {
                    report.request(JsonNode(&record))
                }
            });
            taken.map_err(|problem| format!("{}: {problem}", report.place))?;
        }
    }
    Ok(report.finish())
}

/// A part of a record. One that is missing is null.
#[derive(Clone, Copy)]
struct JsonNode<'a>(&'a Value);

impl<'a> JsonNode<'a> {
    fn at(self, name: &str) -> Self {
        let found = match self.0 {
            Value::Map(fields) => fields.iter().find(|(key, _)| **key == *name),
            _ => None,
        };
        JsonNode(found.map_or(&Value::Null, |(_, value)| value))
    }

    fn items(self) -> impl Iterator<Item = JsonNode<'a>> + Clone {
        let items = match self.0 {
            Value::List(items) => &items[..],
            _ => &[],
        };
        items.iter().map(JsonNode)
    }

    fn text(self) -> Arc<str> {
        match self.0 {
            Value::Str(text) => Arc::clone(text),
            _ => "".into(),
        }
    }

    fn is_set(self) -> bool {
        !matches!(self.0, Value::Null | Value::Bool(false) | Value::Int(0))
            && !matches!(self.0, Value::Str(text) if text.is_empty())
    }

    fn number(self, name: &str) -> Result<u64, String> {
        let missing = || format!("`{name}` is missing or negative");
        self.at(name).0.to_u64().ok_or_else(missing)
    }

    /// A value, or its 32-bit FNV-1a hash. The puts of a transaction are recorded without hashing.
    fn stored(self) -> Value {
        let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        match self.at("Value").text() {
            _ if self.at("Hash").is_set() => self.at("Hash").0.clone(),
            text if text.len() < HASHED_FROM => Value::Str(text),
            text => Value::Int(text.bytes().fold(0x811c_9dc5, step).into()),
        }
    }
}

/// When an operation was called, and when it returned.
#[derive(Clone, Copy)]
struct CallTimes {
    called: u64,
    returned: u64,
}

/// An operation of the history.
struct Translated {
    /// The calling client. An operation without one gets a process of its own.
    process: Option<u64>,
    times: CallTimes,
    call: Event,
    outcome: Kind,
    result: Option<Value>,
    /// The lease that the operation revokes.
    revokes: Option<Value>,
}

#[derive(Default)]
struct Robustness {
    /// The file and the line of the present record.
    place: String,
    operations: Vec<Translated>,
    /// The keys that were put with each lease.
    leased: BTreeMap<Value, BTreeSet<Arc<str>>>,
    /// The parts of the report that are not judged, by their description.
    unjudged: BTreeMap<&'static str, Unjudged>,
}

/// How often one kind of request or detail was left out, and the file and line of the first.
struct Unjudged {
    times: u64,
    first: String,
}

impl Robustness {
    fn report_as_unchecked(&mut self, what: &'static str) {
        let first = || Unjudged {
            times: 0,
            first: self.place.clone(),
        };
        self.unjudged.entry(what).or_insert_with(first).times += 1;
    }

    /// Adds an operation whose outcome is unknown so far.
    fn add_operation(&mut self, f: Function, times: CallTimes) -> &mut Translated {
        let mut call = Event::new(Process::Client(0), Kind::Invoke, f);
        call.extra = Some([("from".into(), Value::str(&self.place))].into());
        self.operations.push(Translated {
            process: None,
            times,
            call,
            outcome: Kind::Info,
            result: None,
            revokes: None,
        });
        self.operations.last_mut().expect("just pushed")
    }

    /// Adds one logged etcd request and its response to the history, or notes that it is not
    /// checked. Fails on an unknown type of request, because that might have changed any key.
    fn request(&mut self, record: JsonNode<'_>) -> Result<(), String> {
        let input = record.at("Input");
        let output = record.at("Output");
        let client = record.number("ClientId")?;
        let called = record.number("Call")?;

        // An error leaves the outcome unknown, so ignore the response and its time.
        let has_error = output.at("Error").is_set() || output.at("ClientError").is_set();
        let output = if has_error { None } else { Some(output) };
        let returned = match output {
            Some(_) => record.number("Return")?.max(called),
            None => called,
        };
        let times = CallTimes { called, returned };

        match &*input.at("Type").text() {
            "range" => return self.range(input.at("Range"), output, client, times),
            "txn" => return self.transaction(input.at("Txn"), output, client, times),
            "leaseRevoke" => {
                self.report_as_unchecked(
                    "revocations of leases, which may remove any of their keys",
                );
                // Add a possible deletion of the lease's keys, which are filled in once all files
                // have been read.
                let lease = input.at("LeaseRevoke").at("LeaseID").0.clone();
                self.add_operation(Function::Batch, times).revokes = Some(lease);
            }
            "leaseGrant" => self.report_as_unchecked("grants of leases"),
            "compact" => self.report_as_unchecked("compactions"),
            "defragment" => self.report_as_unchecked("defragmentations"),
            other => return Err(format!("a request of type {other:?} cannot be judged")),
        }
        Ok(())
    }

    /// Adds an etcd range request as a read, whose key is the half-open range of keys that the
    /// response covered.
    fn range(
        &mut self,
        request: JsonNode<'_>,
        output: Option<JsonNode<'_>>,
        client: u64,
        times: CallTimes,
    ) -> Result<(), String> {
        let asks_for_values = !request.at("KeysOnly").is_set();
        let with_values = if asks_for_values { output } else { None };
        let Some(output) = with_values else {
            self.report_as_unchecked("ranges that failed, or asked only for keys");
            return Ok(());
        };

        let start = Value::Str(request.at("Start").text());
        let end = end_of_covered_keys(request, output);
        let past_revision = positive_number(request, "Revision");
        let answer = range_answer(output, past_revision)?;

        let read = self.add_operation(Function::Read, times);
        read.call.key = Some(Value::list([start, end]));
        read.call.value = past_revision.map(Value::from);
        read.process = Some(client);
        read.outcome = Kind::Ok;
        read.result = Some(answer);
        Ok(())
    }

    /// Adds the writes and deletions of an etcd transaction to the history, as one atomic update.
    ///
    /// Such a transaction is an if-then-else: its conditions decide which of two branches runs.
    fn transaction(
        &mut self,
        txn: JsonNode<'_>,
        output: Option<JsonNode<'_>>,
        client: u64,
        times: CallTimes,
    ) -> Result<(), String> {
        // Without a response, either branch may have taken effect.
        let Some(output) = output else {
            return self.add_both_branches_as_possible(txn, times);
        };

        let revision = output.number("Revision")?;
        let response = output.at("Txn");
        let branch = executed_branch(txn, response)?;
        let changes = self.changes(branch, Some(response.at("Results")))?;

        // Only changes are checked, so tell the user about everything else that is left out.
        if changes.is_empty() {
            self.report_as_unchecked("transactions that changed nothing");
            return Ok(());
        }
        if has_conditions_or_reads(txn, branch) {
            self.report_as_unchecked(
                "the conditions and ranges of transactions, whose changes are judged",
            );
        }

        let operation = self.add_operation(Function::Batch, times);
        operation.process = Some(client);
        operation.outcome = Kind::Ok;
        operation.result = Some(revision.into());
        set_changes(operation, changes);
        Ok(())
    }

    /// Adds an update of unknown outcome for each branch of a transaction that changes anything.
    fn add_both_branches_as_possible(
        &mut self,
        txn: JsonNode<'_>,
        times: CallTimes,
    ) -> Result<(), String> {
        for branch in [txn.at("OperationsOnSuccess"), txn.at("OperationsOnFailure")] {
            let changes = self.changes(branch, None)?;
            if !changes.is_empty() {
                set_changes(self.add_operation(Function::Batch, times), changes);
            }
        }
        Ok(())
    }

    /// The changes that a branch of a transaction made, or may have made if `results` is absent.
    fn changes(
        &mut self,
        branch: JsonNode<'_>,
        results: Option<JsonNode<'_>>,
    ) -> Result<Changes, String> {
        let mut changes = Changes::new();
        let mut results = results.into_iter().flat_map(JsonNode::items);
        for step in branch.items() {
            let put = step.at("Put");
            let result = results.next();
            match &*step.at("Type").text() {
                "put-operation" => {
                    changes.insert(put.at("Key").text(), put.at("Value").stored());
                    let leased = self.leased.entry(put.at("LeaseID").0.clone());
                    leased.or_default().insert(put.at("Key").text());
                }
                "delete-operation" if result.is_none_or(|result| result.at("Deleted").is_set()) => {
                    changes.insert(step.at("Delete").at("Key").text(), Value::Null);
                }
                "delete-operation" | "range-operation" => {}
                other => return Err(format!("an operation of type {other:?} cannot be judged")),
            }
        }
        Ok(changes)
    }

    /// Adds a watch with the events that it received. A report does not say when a watch was
    /// opened, so the operation begins with its first response.
    fn watch(&mut self, record: JsonNode<'_>) -> Result<(), String> {
        let mut received = Vec::new();
        let mut times = None::<CallTimes>;
        let responses = record.at("Responses").items();
        for response in responses.filter(|response| !response.at("Error").is_set()) {
            let time = response.number("Time")?;
            let called = times.map_or(time, |earlier| earlier.called.min(time));
            times = Some(CallTimes {
                called,
                returned: time,
            });
            self.append_watch_events(response, &mut received)?;
        }
        let Some(times) = times else {
            self.report_as_unchecked("watches that received nothing");
            return Ok(());
        };

        let request = record.at("Request");
        // The tests also ask for revisions below 0. etcd cancels those watches at once.
        let start_revision = Some(request.number("Revision")?).filter(|revision| *revision > 0);

        let watch = self.add_operation(Function::Watch, times);
        watch.call.key = Some(watched_keys(request));
        watch.call.value = start_revision.map(Value::from);
        watch.outcome = Kind::Ok;
        watch.result = Some(Value::list(received));
        Ok(())
    }

    /// Appends `[revision, key, value]` for each event of a watch response, and then `[revision]`
    /// to mark how far the watch has come.
    fn append_watch_events(
        &mut self,
        response: JsonNode<'_>,
        received: &mut Vec<Value>,
    ) -> Result<(), String> {
        let mut reached_revision = None;
        for event in response.at("Events").items() {
            let value = value_after(event)?;
            let revision = event.number("Revision")?;
            let key = event.at("Key").text();
            received.push(Value::list([revision.into(), Value::Str(key), value]));
            reached_revision = Some(revision);
            if event.at("IsCreate").is_set() || event.at("PrevValue").is_set() {
                self.report_as_unchecked("`IsCreate` and `PrevValue` of events");
            }
        }

        if response.at("IsProgressNotify").is_set() {
            reached_revision = Some(response.number("Revision")?);
        }
        if let Some(revision) = reached_revision {
            received.push(Value::list([revision.into()]));
        }
        Ok(())
    }

    /// Builds the recording of all operations, with their events in the order of their times.
    fn finish(self) -> Recording {
        let unjudged = self.describe_unjudged();
        let mut recording = Recording::from_events(Header::default(), self.into_events());
        recording.sort_by_time();
        for (event, index) in recording.events.iter_mut().zip(0..) {
            event.index = index;
        }

        recording.header.model = Some(Model::Watch);
        recording.header.set("not-judged", unjudged);
        recording
    }

    /// Lists what was left out, such as "compactions (3, the first at operations.json:7)".
    fn describe_unjudged(&self) -> Value {
        let descriptions = self
            .unjudged
            .iter()
            .map(|(what, Unjudged { times, first })| {
                Value::str(&format!("{what} ({times}, the first at {first})"))
            });
        Value::list(descriptions)
    }

    /// Makes a call and a completion of each operation.
    fn into_events(self) -> Vec<Event> {
        let clients = self
            .operations
            .iter()
            .filter_map(|operation| operation.process);
        let mut last_process = clients.max().unwrap_or(0);

        let mut events = Vec::new();
        for mut operation in self.operations {
            // Revoking a lease removes its keys, which are known only when all files are read.
            if let Some(lease) = &operation.revokes {
                let keys = self.leased.get(lease).into_iter().flatten();
                let removals = keys.map(|key| (Arc::clone(key), Value::Null)).collect();
                set_changes(&mut operation, removals);
            }

            // An operation without a client gets a process of its own.
            if operation.process.is_none() {
                last_process = last_process.wrapping_add(1);
            }
            let process = operation.process.unwrap_or(last_process);
            events.extend(call_and_completion(operation, process));
        }
        events
    }
}

/// The number in a field, if it is above 0. In etcd, 0 means that an option is not set.
fn positive_number(object: JsonNode<'_>, name: &str) -> Option<u64> {
    object.number(name).ok().filter(|number| *number > 0)
}

/// The exclusive end of the keys that a range response covered, or null if they have no end.
fn end_of_covered_keys(request: JsonNode<'_>, output: JsonNode<'_>) -> Value {
    // In etcd, an empty end asks for a single key.
    let end = request.at("End").text();
    if end.is_empty() {
        return key_after(&request.at("Start").text());
    }

    // A response that reached its limit covers only the keys up to its last.
    let found = output.at("Range").at("KVs");
    if let Some(limit) = positive_number(request, "Limit")
        && found.items().count() as u64 >= limit
        && let Some(last) = found.items().last()
    {
        return key_after(&last.at("Key").text());
    }

    // A zero byte asks for all keys from the start on.
    if &*end == "\0" {
        Value::Null
    } else {
        Value::Str(end)
    }
}

/// Lists `[revision, key, value]` for each key in a range response.
fn range_answer(output: JsonNode<'_>, past_revision: Option<u64>) -> Result<Value, String> {
    let mut answer = Vec::new();
    for entry in output.at("Range").at("KVs").items() {
        let revision = entry.number("ModRevision")?;
        let key = Value::Str(entry.at("Key").text());
        let value = entry.at("Value").stored();
        answer.push(Value::list([revision.into(), key, value]));
    }

    // Unless the call names a past revision, the answer ends with the revision that it shows.
    if past_revision.is_none() {
        answer.push(Value::list([output.number("Revision")?.into()]));
    }
    Ok(Value::list(answer))
}

/// The branch of a transaction that ran, according to its response.
fn executed_branch<'a>(txn: JsonNode<'a>, response: JsonNode<'_>) -> Result<JsonNode<'a>, String> {
    let branch = if response.at("Failure").is_set() {
        txn.at("OperationsOnFailure")
    } else {
        txn.at("OperationsOnSuccess")
    };
    if !response.is_set() || response.at("Results").items().count() != branch.items().count() {
        return Err("the transaction has not one result for each operation".to_owned());
    }
    Ok(branch)
}

/// Whether a transaction has a condition, or reads a range in `branch`.
fn has_conditions_or_reads(txn: JsonNode<'_>, branch: JsonNode<'_>) -> bool {
    let has_conditions = txn.at("Conditions").items().next().is_some();
    has_conditions
        || branch
            .items()
            .any(|step| &*step.at("Type").text() == "range-operation")
}

/// The keys that a watch asks for: a prefix, or the half-open range of a single key.
fn watched_keys(request: JsonNode<'_>) -> Value {
    let key = request.at("Key").text();
    if request.at("WithPrefix").is_set() {
        Value::Str(key)
    } else {
        Value::list([Value::str(&key), key_after(&key)])
    }
}

/// The value that a watch event gives its key, which is null for a deletion.
fn value_after(event: JsonNode<'_>) -> Result<Value, String> {
    match &*event.at("Type").text() {
        "put-operation" => Ok(event.at("Value").stored()),
        "delete-operation" => Ok(Value::Null),
        other => Err(format!("an event of type {other:?} cannot be judged")),
    }
}

/// Converts an operation to its two events, as performed by `process`.
fn call_and_completion(operation: Translated, process: u64) -> [Event; 2] {
    let CallTimes { called, returned } = operation.times;
    let mut call = operation.call;
    call.process = Process::Client(process);
    call.time = Some(called);

    let mut end = call.clone();
    end.kind = operation.outcome;
    end.time = Some(returned);
    end.extra = None;
    if call.f == Function::Read && call.value.is_none() {
        end.value = operation.result;
    } else {
        end.result = operation.result;
    }
    [call, end]
}

/// The least key above this one.
fn key_after(key: &str) -> Value {
    Value::str(&format!("{key}\0"))
}

/// Makes an operation a `remove` or a `write` if it has one change, and otherwise a `batch`.
fn set_changes(operation: &mut Translated, changes: Changes) {
    let call = &mut operation.call;
    (call.f, call.key, call.value) = match &Vec::from_iter(changes)[..] {
        [(key, Value::Null)] => (Function::Remove, Some(Value::str(key)), None),
        [(key, value)] => (Function::Write, Some(Value::str(key)), Some(value.clone())),
        changes => (Function::Batch, None, Some(Value::Map(changes.into()))),
    };
}
