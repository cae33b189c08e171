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
    let evidence = Recording::from_events(header, events(&found.evidence, recording));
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
    Recording::from_events(header, events(found, recording))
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

/// The events of a counterexample, ordered and timed so that a reader finds the same concurrency.
///
/// In a file, equal times mean concurrent and the order of lines counts otherwise. The recorded
/// times are kept where they say exactly what the positions say; else they stand aside as
/// `time_recorded`.
fn events(found: &Counterexample, recording: &Recording) -> Vec<Event> {
    let originals: HashMap<u64, &Event> = recording
        .events
        .iter()
        .map(|event| (event.index, event))
        .collect();
    let operations = &drains::joined(found.operations.operations());
    let (mut lines, mut unknown) = lines(found, operations, &originals);
    lines.sort_by_key(|line| (line.position, line.is_return()));

    // Evidence has the times of the file, not those that people are shown.
    let zero = crate::findings::understanding::time_zero(recording).unwrap_or(0);
    for event in lines
        .iter_mut()
        .map(|line| &mut line.event)
        .chain(unknown.values_mut())
    {
        event.time = event.time.map(|time| time.saturating_add(zero));
    }

    // With a clock error, which the header keeps, the positions follow from the recorded times.
    let has_times = lines.iter().all(|line| line.event.time.is_some());
    let has_clock_error = has_times && recording.header.clock_error() > 0;
    if !has_clock_error && !times_tell_the_order(&lines) {
        for line in &mut lines {
            set_time_aside(&mut line.event);
        }
        for info in unknown.values_mut() {
            set_time_aside(info);
        }
        // Only equal times can say that a process returned and called again at one position.
        if operations.iter().any(|operation| operation.after.is_some()) {
            count_bursts(&mut lines);
        }
    }

    let timed = lines.first().is_some_and(|line| line.event.time.is_some());
    if timed {
        lines.sort_by_key(|line| (line.event.time, line.operation, line.is_return()));
    }
    with_info_events(lines, unknown, timed)
}

/// Replaces each time by the number of its burst: consecutive calls and the returns that follow
/// them, which are all concurrent. That keeps the order of the positions, and lets one process
/// call, return and call again at one time.
fn count_bursts(lines: &mut [Line]) {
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
fn processes(operations: &[Operation<Call, Answer>]) -> Vec<u64> {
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

/// The calls and answers, and the `info` event of each operation of unknown outcome.
fn lines(
    found: &Counterexample,
    operations: &[Operation<Call, Answer>],
    originals: &HashMap<u64, &Event>,
) -> (Vec<Line>, HashMap<usize, Event>) {
    // An operation without a recorded end gets an index beyond all others for its last event.
    let own_indices = operations
        .iter()
        .map(|operation| operation.end.unwrap_or(operation.call).index);
    let last_index = originals.keys().copied().chain(own_indices).max();
    let mut unused_index = last_index.map_or(0, |last| last + 1);

    let mut lines = Vec::new();
    let mut unknown = HashMap::new();
    let processes = processes(operations);
    for (number, operation) in operations.iter().enumerate() {
        // An aborted read needs the transaction that failed.
        if operation.outcome == Outcome::Failed && operation.input.f != Function::Txn {
            continue;
        }

        let key = operation.input.key.clone().or_else(|| found.key.clone());
        let original_call = originals.get(&operation.call.index).copied();
        let mut call = invocation(operation, processes[number], key, original_call);

        let end_index = operation.end.map_or(unused_index, |end| end.index);
        if operation.end.is_none() {
            unused_index += 1;
        }
        let original_end = originals.get(&end_index).copied();
        match (&operation.outcome, operation.returned) {
            (Outcome::Completed(answer), Some(position)) => {
                let mut event = completion(operation, &call, answer, end_index, original_end);
                add_recorded(&mut event, original_end);
                lines.push(Line {
                    position,
                    operation: number,
                    event,
                });
            }
            (Outcome::Failed, Some(position)) => {
                let event = Event {
                    kind: Kind::Fail,
                    ..info_event(operation, &call, end_index, original_end)
                };
                lines.push(Line {
                    position,
                    operation: number,
                    event,
                });
            }
            _ => {
                let info = info_event(operation, &call, end_index, original_end);
                unknown.insert(number, info);
            }
        }

        // The end copies fields of the call, so the call gets its `*_recorded` fields only now.
        add_recorded(&mut call, original_call);
        lines.push(Line {
            position: operation.called,
            operation: number,
            event: call,
        });
    }
    (lines, unknown)
}

/// Inserts the `info` events: each before the next call of its process, or else at the end. Their
/// place has no effect on the order of operations.
fn with_info_events(
    lines: Vec<Line>,
    mut unknown: HashMap<usize, Event>,
    timed: bool,
) -> Vec<Event> {
    let mut events: Vec<Event> = Vec::with_capacity(lines.len() + unknown.len());
    let mut open: HashMap<Process, usize> = HashMap::new();
    for line in lines {
        let event = line.event;
        if event.kind == Kind::Invoke {
            let previous = open.insert(event.process.clone(), line.operation);
            if let Some(previous) = previous
                && let Some(mut info) = unknown.remove(&previous)
            {
                if timed {
                    info.time = event.time;
                }
                events.push(info);
            }
        }
        events.push(event);
    }

    // The remaining events go to the end, with times that never decrease.
    let mut latest = events.iter().filter_map(|event| event.time).max();
    let mut rest: Vec<Event> = unknown.into_values().collect();
    rest.sort_by_key(|event| (event.time, event.index));
    for mut info in rest {
        latest = latest.max(info.time);
        if timed {
            info.time = latest;
        }
        events.push(info);
    }
    events
}

fn invocation(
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
fn times_tell_the_order(lines: &[Line]) -> bool {
    let agrees = |pair: &[Line]| match (pair[0].event.time, pair[1].event.time) {
        (Some(a), Some(b)) if a == b => pair[0].is_return() <= pair[1].is_return(),
        (Some(a), Some(b)) => a < b,
        _ => false,
    };
    let first = lines.first();
    first.is_none_or(|line| line.event.time.is_some()) && lines.windows(2).all(agrees)
}

fn set_time_aside(event: &mut Event) {
    if let Some(time) = event.time.take() {
        let time = i64::try_from(time).map_or(Value::Null, Value::Int);
        add(event, "time_recorded", time);
    }
}

/// Keeps the original function, value and result in `*_recorded` fields, where shrinking has
/// changed them.
fn add_recorded(event: &mut Event, original: Option<&Event>) {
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
