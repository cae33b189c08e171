//! The files that hold a verdict's evidence, for a smaller program to check.

mod drains;

use std::collections::{HashMap, HashSet};
use std::io;

use testimony_checker::transactions::Contradiction;
use testimony_checker::{Counterexample, Witness};
use testimony_core::json::lines;
use testimony_core::{
    Answer, Call, Event, Function, Header, Kind, Level, Model, Operation, Outcome, Position,
    Process, Reach, Recording, Value,
};

use crate::findings::report::MARK;
pub use crate::findings::report::is_counterexample;

/// Writes `witness.jsonl`: for each partition a line `{"key":K,"order":[...]}`, the order by the
/// index of each invocation.
///
/// # Errors
/// If writing to `out` fails.
pub fn write_witness(witness: &Witness, out: &mut impl io::Write) -> io::Result<()> {
    for partition in &witness.partitions {
        let key = partition.key.as_ref().unwrap_or(&Value::Null);
        write_order(&format!("\"key\":{key}"), &partition.order, out)?;
    }
    Ok(())
}

/// Writes `witness.jsonl` for transactions: `{"key":null,"level":L,"order":[...]}`.
///
/// # Errors
/// If writing to `out` fails.
pub fn write_commits(witness: &Witness, level: Level, out: &mut dyn io::Write) -> io::Result<()> {
    let fields = format!("\"key\":null,\"level\":\"{level}\"");
    witness
        .partitions
        .iter()
        .try_for_each(|partition| write_order(&fields, &partition.order, out))
}

fn write_order(fields: &str, order: &[u64], out: &mut dyn io::Write) -> io::Result<()> {
    write!(out, "{{{fields},\"order\":[")?;
    for (number, index) in order.iter().enumerate() {
        let comma = if number == 0 { "" } else { "," };
        write!(out, "{comma}{index}")?;
    }
    out.write_all(b"]}\n")
}

/// The transactions of a contradiction as JSON lines, whose header names a level that they violate.
pub fn contradiction_lines(found: &Contradiction, recording: &Recording) -> String {
    let mut header = marked(
        &recording.header,
        Model::Txn,
        recording.header.initial.as_ref(),
    );
    header.set_level(found.levels[0]);
    // The contradiction brings its own initial values and all writers, so it is no excerpt.
    if !found.first_values.is_empty() {
        header.initial = None;
    }
    header.set_first_values(found.first_values.clone());
    header.extra.retain(|(key, _)| **key != *"excerpt");
    let evidence =
        Recording::from_events(header, counterexample_events(&found.evidence, recording));
    let mut bytes = Vec::new();
    lines::write(&evidence, &mut bytes).expect("writing to memory cannot fail");
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The keys of a header that say how the operations on objects are judged.
const KEPT: [&str; 3] = ["promise", "clock-error", "final-from"];

/// The header of a counterexample, which keeps the level or the promise that it breaks.
fn marked(header: &Header, model: Model, initial: Option<&Value>) -> Header {
    let mut header = Header {
        model: Some(model),
        initial: initial.cloned(),
        ..header.clone()
    };
    header
        .extra
        .retain(|(key, _)| model == Model::Txn || KEPT.contains(&&**key));
    header.set(MARK, Value::Bool(true));
    header
}

/// Writes `counterexample.jsonl`: the counterexample as a history of its own, which says what the
/// counterexample says and nothing more. Operations keep the indices and times of `recording`; what
/// they said there beyond that is kept under names of its own, such as `value_recorded`.
///
/// # Errors
/// If writing to `out` fails.
pub fn write_counterexample(
    found: &Counterexample,
    recording: &Recording,
    model: Model,
    initial: Option<&Value>,
    out: &mut impl io::Write,
) -> io::Result<()> {
    lines::write(&excerpt(found, recording, model, initial), out)
}

/// The counterexample as a recording of its own.
pub(crate) fn excerpt(
    found: &Counterexample,
    recording: &Recording,
    model: Model,
    initial: Option<&Value>,
) -> Recording {
    let header = marked(&recording.header, model, initial);
    Recording::from_events(header, counterexample_events(found, recording))
}

/// The events of a counterexample before they are sorted and merged.
#[derive(Default)]
struct UnorderedEvents {
    /// The calls and returns.
    lines: Vec<Line>,
    /// The `info` event of each operation of unknown outcome, by the operation's number.
    info_events: HashMap<usize, Event>,
}

/// One event to be written, with its place in the order.
struct Line {
    position: Position,
    /// The index of the event's operation, in the order of calls.
    operation: usize,
    event: Event,
}

impl Line {
    fn is_return(&self) -> bool {
        self.event.kind != Kind::Invoke
    }
}

/// Converts a counterexample into the events of a history file, so that checking that file finds
/// the same operations concurrent.
fn counterexample_events(found: &Counterexample, recording: &Recording) -> Vec<Event> {
    let operations = &drains::joined(found.operations.operations());
    let mut events = build_events(found, operations, recording);
    events
        .lines
        .sort_by_key(|line| (line.position, line.is_return()));

    // Reports may show times from a later zero, so restore the file's own times.
    let start_time = crate::findings::understanding::time_zero(recording).unwrap_or(0);
    for event in events.all_mut() {
        event.time = event.time.map(|time| time.saturating_add(start_time));
    }

    // A file's times decide its order, so set them aside if shrinking has changed that order.
    if !can_keep_times(&events.lines, &recording.header) {
        events.all_mut().for_each(move_time_to_extra_field);
        // Only equal times can say that a process returned and called again at one position.
        if operations.iter().any(|operation| operation.after.is_some()) {
            assign_logical_times(&mut events.lines);
        }
    }
    events.into_file_order()
}

/// Whether the recorded times still imply the order of `lines`, which are sorted by position.
fn can_keep_times(lines: &[Line], header: &Header) -> bool {
    // With a clock error, which the header keeps, the positions follow from the recorded times.
    let has_times = lines.iter().all(|line| line.event.time.is_some());
    let has_clock_error = has_times && header.clock_error() > 0;
    has_clock_error || times_match_positions(lines)
}

/// Replaces each time by the number of its burst: consecutive calls and the returns that follow
/// them, which are all concurrent. That keeps the order of the positions, and lets one process
/// call, return and call again at one time.
fn assign_logical_times(lines: &mut [Line]) {
    let mut burst = 0;
    let mut returning = false;
    for line in lines {
        burst += u64::from(returning && !line.is_return());
        returning = line.is_return();
        line.event.time = Some(burst);
    }
}

/// The process that each operation goes by in the file.
///
/// A process that goes on after an unknown outcome counts as a new one, which may still be tied to
/// what the old one completed at the same time. Only a process of the same name says so. Where
/// shrinking gave such a tie up, the two operations are concurrent: the later one then needs an
/// unused name, since no process calls while its call is open.
fn assign_process_ids(operations: &[Operation<Call, Answer>]) -> Vec<u64> {
    let taken: HashSet<u64> = operations.iter().map(|op| op.process).collect();
    let mut unused = (0..).filter(|name| !taken.contains(name));
    let mut names: HashMap<u64, u64> = HashMap::new();
    let mut busy: HashMap<u64, Position> = HashMap::new();
    let mut of: Vec<u64> = Vec::with_capacity(operations.len());
    for operation in operations {
        let name = names.entry(operation.process).or_insert(operation.process);
        let before = operation.after.map(|earlier| earlier as usize);
        if let Some(earlier) = before.filter(|&earlier| operations[earlier].returned.is_some()) {
            *name = of[earlier];
        } else if busy.get(name) >= Some(&operation.called) {
            *name = unused.next().unwrap_or_default();
        }
        if let Some(returned) = operation.returned {
            busy.insert(*name, returned);
        }
        of.push(*name);
    }
    of
}

/// Converts each operation of a counterexample into two log events: one for its call, and one for
/// its end. Details that operations lack, such as node names, come from the original `recording`.
fn build_events(
    counterexample: &Counterexample,
    operations: &[Operation<Call, Answer>],
    recording: &Recording,
) -> UnorderedEvents {
    let originals = events_by_index(recording);
    let process_ids = assign_process_ids(operations);
    let mut next_unused_index = first_unused_index(operations, recording);

    let mut events = UnorderedEvents::default();
    for (operation_id, operation) in operations.iter().enumerate() {
        if failed_without_effect(operation) {
            continue;
        }

        // Build the event for the call. An index identifies an event of the recording.
        let call_index = operation.call.index;
        let original_call = originals.get(&call_index).copied();
        let key = operation.input.key.as_ref().or(counterexample.key.as_ref());
        let process = process_ids[operation_id];
        let call = call_event(operation, process, key.cloned(), original_call);

        // Build the event for the end. If the operation never ended, that needs a new index.
        let end_index = existing_or_new_end_index(operation, &mut next_unused_index);
        let original_end = originals.get(&end_index).copied();
        let end = end_event(operation, &call, end_index, original_end);

        // The events are sorted later, so store each with its position in time.
        let end_position = operation.returned;
        let call_position = operation.called;
        events.add_end(operation_id, end_position, end);
        events.add_call(operation_id, call_position, call, original_call);
    }
    events
}

/// Maps the index of each recorded event to that event.
fn events_by_index(recording: &Recording) -> HashMap<u64, &Event> {
    recording
        .events
        .iter()
        .map(|event| (event.index, event))
        .collect()
}

/// Returns the first event index beyond all that `operations` and `recording` use.
fn first_unused_index(operations: &[Operation<Call, Answer>], recording: &Recording) -> u64 {
    let recorded_indices = recording.events.iter().map(|event| event.index);
    let end_indices = operations
        .iter()
        .map(|operation| operation.end.unwrap_or(operation.call).index);
    let last_index = recorded_indices.chain(end_indices).max();
    last_index.map_or(0, |last| last + 1)
}

/// Whether `operation` failed and can be left out, since it has no effect. A failed transaction
/// stays, to prove an aborted read.
fn failed_without_effect(operation: &Operation<Call, Answer>) -> bool {
    operation.outcome == Outcome::Failed && operation.input.f != Function::Txn
}

/// Returns the index of the operation's recorded end, or else takes the next unused one.
fn existing_or_new_end_index(operation: &Operation<Call, Answer>, next_unused: &mut u64) -> u64 {
    if let Some(end) = operation.end {
        return end.index;
    }
    let index = *next_unused;
    *next_unused += 1;
    index
}

/// Builds the `ok`, `fail` or `info` event that ends `operation`.
fn end_event(
    operation: &Operation<Call, Answer>,
    call: &Event,
    index: u64,
    original: Option<&Event>,
) -> Event {
    let has_returned = operation.returned.is_some();
    match &operation.outcome {
        Outcome::Completed(answer) if has_returned => {
            let mut event = completion(operation, call, answer, index, original);
            add_recorded_fields(&mut event, original);
            event
        }
        Outcome::Failed if has_returned => Event {
            kind: Kind::Fail,
            ..info_event(operation, call, index, original)
        },
        _ => info_event(operation, call, index, original),
    }
}

impl UnorderedEvents {
    /// Adds an operation's call. It gets its `*_recorded` fields only here, so that the end, which
    /// copies fields of the call, does not inherit them.
    fn add_call(
        &mut self,
        operation: usize,
        position: Position,
        mut event: Event,
        original: Option<&Event>,
    ) {
        add_recorded_fields(&mut event, original);
        self.lines.push(Line {
            position,
            operation,
            event,
        });
    }

    /// Adds an operation's end. An `info` event has no position, so it is kept apart.
    fn add_end(&mut self, operation: usize, returned: Option<Position>, event: Event) {
        if let Some(position) = returned
            && event.kind != Kind::Info
        {
            self.lines.push(Line {
                position,
                operation,
                event,
            });
        } else {
            self.info_events.insert(operation, event);
        }
    }

    /// Iterates over the calls, the returns and the `info` events.
    fn all_mut(&mut self) -> impl Iterator<Item = &mut Event> {
        let calls_and_returns = self.lines.iter_mut().map(|line| &mut line.event);
        calls_and_returns.chain(self.info_events.values_mut())
    }

    /// Merges all events into one list, sorted by time if they have times. An `info` event, which
    /// ends an operation of unknown outcome, goes before the next call of its process, or last.
    fn into_file_order(mut self) -> Vec<Event> {
        let is_timed = self
            .lines
            .first()
            .is_some_and(|line| line.event.time.is_some());
        if is_timed {
            self.lines
                .sort_by_key(|line| (line.event.time, line.operation, line.is_return()));
        }

        let mut events = Vec::with_capacity(self.lines.len() + self.info_events.len());
        let mut last_calls: HashMap<Process, usize> = HashMap::new();
        for line in self.lines {
            if line.event.kind == Kind::Invoke
                && let Some(earlier) = last_calls.insert(line.event.process.clone(), line.operation)
                && let Some(mut info) = self.info_events.remove(&earlier)
            {
                if is_timed {
                    info.time = line.event.time;
                }
                events.push(info);
            }
            events.push(line.event);
        }
        append_info_events(&mut events, self.info_events);
        events
    }
}

/// Appends `info_events` by time. If `events` have times, those are kept from decreasing.
fn append_info_events(events: &mut Vec<Event>, info_events: HashMap<usize, Event>) {
    let mut sorted: Vec<Event> = info_events.into_values().collect();
    sorted.sort_by_key(|event| (event.time, event.index));

    let latest_time = events.iter().filter_map(|event| event.time).max();
    for mut info in sorted {
        info.time = info.time.max(latest_time);
        events.push(info);
    }
}

fn call_event(
    operation: &Operation<Call, Answer>,
    process: u64,
    key: Option<Value>,
    original: Option<&Event>,
) -> Event {
    Event {
        index: operation.call.index,
        time: operation.call.time,
        process: Process::Client(process),
        kind: Kind::Invoke,
        f: operation.input.f.clone(),
        key,
        value: operation.input.value.clone(),
        swapped: None,
        actual: None,
        result: None,
        node: original.and_then(|event| event.node.clone()),
        error: None,
        extra: None,
    }
}

fn completion(
    operation: &Operation<Call, Answer>,
    call: &Event,
    answer: &Answer,
    index: u64,
    original: Option<&Event>,
) -> Event {
    let reach = original.and_then(|event| Some((Reach::of(event)?, event.node.clone())));
    let (reach, node) = reach.unzip();
    let Answer {
        value,
        swapped,
        actual,
        result,
    } = answer.clone();
    Event {
        index,
        time: operation.end.and_then(|end| end.time),
        kind: Kind::Ok,
        value: value.or_else(|| call.value.clone()),
        swapped,
        actual,
        result,
        node: node.flatten(),
        extra: reach.map(|reach| Box::from([reach.to_entry()])),
        ..call.clone()
    }
}

/// The `info` event of an operation of unknown outcome.
fn info_event(
    operation: &Operation<Call, Answer>,
    call: &Event,
    index: u64,
    original: Option<&Event>,
) -> Event {
    Event {
        index,
        time: operation.end.and_then(|end| end.time),
        kind: Kind::Info,
        node: None,
        error: original.and_then(|event| event.error.clone()),
        ..call.clone()
    }
}

/// Whether the recorded times alone imply the order of `lines`, which are sorted by position.
fn times_match_positions(lines: &[Line]) -> bool {
    let agrees = |pair: &[Line]| match (pair[0].event.time, pair[1].event.time) {
        (Some(a), Some(b)) if a == b => pair[0].is_return() <= pair[1].is_return(),
        (Some(a), Some(b)) => a < b,
        _ => false,
    };
    let first = lines.first();
    first.is_none_or(|line| line.event.time.is_some()) && lines.windows(2).all(agrees)
}

fn move_time_to_extra_field(event: &mut Event) {
    if let Some(time) = event.time.take() {
        let time = i64::try_from(time).map_or(Value::Null, Value::Int);
        add(event, "time_recorded", time);
    }
}

/// Keeps the original function, value and result in `*_recorded` fields, where shrinking has
/// changed them.
fn add_recorded_fields(event: &mut Event, original: Option<&Event>) {
    let Some(original) = original else {
        return;
    };
    if original.f != event.f {
        add(event, "f_recorded", Value::from(&*original.f.to_string()));
    }
    if original.value != event.value
        && let Some(value) = &original.value
    {
        add(event, "value_recorded", value.clone());
    }
    if original.result != event.result
        && let Some(result) = &original.result
    {
        add(event, "result_recorded", result.clone());
    }
}

/// Adds a key that the format does not know.
fn add(event: &mut Event, key: &str, value: Value) {
    let mut extra = event.extra.take().map(Vec::from).unwrap_or_default();
    extra.push((key.into(), value));
    event.extra = Some(extra.into());
}
