//! Recovers the operations of a counterexample as they were recorded, before shrinking.
//!
//! The shrinker drops answers and returns that the proof does not need. A reader would then look
//! for a time-out that never happened, so only `counterexample.jsonl` has the weakened operations.

use std::collections::{BTreeSet, HashMap, HashSet};

use testimony_checker::NAMED;
use testimony_checker::{Counterexample, ELIDED, GIVEN, JOINED, LATEST, OVERWRITES, SUMMED_UP};
use testimony_core::{
    Answer, Event, Function, Kind, Model, Order, Outcome, Position, Process, Recording, Value,
};

use crate::blame::denied::blamed_call_indices;
use crate::scene::nemesis::extra_field;
use crate::words::phrase;
use crate::words::phrase::Recorded;

/// Notes about operations that were left out: without them the table would not add up.
const OF_OTHERS: [&str; 4] = [SUMMED_UP, OVERWRITES, LATEST, JOINED];

/// The note on an operation that sets or shows the whole value, whatever came before it.
const EARLIER_LEFT_OUT: &str = "earlier operations are left out";

/// A list is shown whole up to this many characters, which fit a table.
const LIST_MAX: usize = 32;
/// The most characters of an error in a note.
const ERROR_MAX: usize = 60;

/// The operations of a counterexample as they were recorded.
pub(super) struct OriginalOperations<'a> {
    /// The events of the counterexample's operations, by index.
    events: HashMap<u64, &'a Event>,
    /// The recorded operations, by the index of the invocation.
    operations: HashMap<u64, Recorded>,
    /// The invocation of the drain that a dequeue was unfolded from, by the index of the dequeue.
    drain_by_dequeue: HashMap<u64, u64>,
    /// The rank of each event in the counterexample's order, by the event's index.
    positions: HashMap<u64, Position>,
    /// The operations that the explanation names outside the counterexample: the one after which it
    /// begins, and updates that were recorded as failed, but would explain the violation.
    pub(super) outside: Vec<Recorded>,
}

impl<'a> OriginalOperations<'a> {
    /// Finds the original versions of some `shrunk` operations of a counterexample, so that the
    /// report can show what the clients really saw. O(n) for a recording of n events.
    pub(super) fn look_up(
        counterexample: &Counterexample,
        shrunk: &[Recorded],
        model: Option<Model>,
        recording: &'a Recording,
    ) -> Self {
        let mut wanted_calls: HashSet<u64> = shrunk.iter().map(|op| op.call.index).collect();

        // The explanation may name further operations, so add those.
        let blamed_calls = blamed_call_indices(counterexample);
        wanted_calls.extend(&blamed_calls);

        // A call that drains a queue was split into many dequeues, so add the call itself.
        let drain_by_dequeue = find_drains_of_dequeues(shrunk, recording);
        wanted_calls.extend(drain_by_dequeue.values());

        let events = events_of_calls(&wanted_calls, &recording.events);
        let mut originals = pair_events(&events, model);
        if call_times_differ(shrunk, &originals) {
            // The recording numbers its events differently, so these are unrelated operations.
            originals.clear();
        }
        set_line_numbers(&mut originals, recording);

        OriginalOperations {
            positions: positions_in_counterexample(shrunk, &events),
            outside: Vec::from_iter(
                blamed_calls
                    .iter()
                    .filter_map(|call| originals.get(call))
                    .cloned(),
            ),
            events: events.iter().map(|event| (event.index, *event)).collect(),
            operations: originals,
            drain_by_dequeue,
        }
    }

    /// An operation of the counterexample as it was recorded, or as it is there if the recording
    /// does not have it.
    pub(super) fn recorded<'b>(&'b self, operation: &'b Recorded) -> &'b Recorded {
        self.find(operation).unwrap_or(operation)
    }

    fn find(&self, operation: &Recorded) -> Option<&Recorded> {
        let index = &operation.call.index;
        self.operations
            .get(self.drain_by_dequeue.get(index).unwrap_or(index))
    }

    /// Where an operation was called, and where it returned if it did.
    pub(super) fn call_and_return_positions(
        &self,
        recorded: &Recorded,
    ) -> (Position, Option<Position>) {
        let position = |index| self.positions.get(&index).copied();
        let called = position(recorded.call.index).unwrap_or(recorded.called);
        let returned = match recorded.end {
            Some(end) if recorded.outcome != Outcome::Unknown => position(end.index),
            _ => recorded.returned,
        };
        (called, returned)
    }

    pub(super) fn route(&self, operation: &Recorded) -> Route {
        Route::of(operation, |index| self.events.get(&index).copied())
    }

    /// Why the operation failed or its outcome is unknown, as the recording says it.
    fn error(&self, operation: &Recorded) -> Option<String> {
        let event = self.events.get(&operation.end?.index)?;
        let error = event.error.as_ref().map(phrase::plainly);
        error.map(|error| phrase::shorten(&error, ERROR_MAX))
    }

    /// The file's process, if it is another than the operation's. A lock's holder keeps its name
    /// when Jepsen gives its thread a new process.
    fn later_process(&self, operation: &Recorded) -> Option<i64> {
        match extra_field(self.events.get(&operation.call.index)?, "process_recorded")? {
            Value::Int(process) => Some(*process),
            _ => None,
        }
    }

    /// Says which of the file's processes the sentences call by the number of their thread.
    pub(super) fn explain_renamed_processes(&self, operations: &[&Recorded]) -> Option<String> {
        let mut names = Vec::from_iter(operations.iter().filter_map(|operation| {
            let later = self.later_process(operation)?;
            Some(format!(
                "p{} stands for the file's p{later} too",
                operation.process
            ))
        }));
        if names.is_empty() {
            return None;
        }
        names.sort();
        names.dedup();
        Some(format!(
            "A thread keeps its lock when it goes on as a new process, so {}.",
            names.join(", and ")
        ))
    }

    /// The note that accompanies an operation.
    pub(super) fn note(&self, found: &Counterexample, operation: &Recorded) -> Option<String> {
        let index = operation.call.index;
        let notes = found.notes.iter().filter(|note| note.operation == index);
        let mut notes: Vec<String> = notes.map(|note| note.text.clone()).collect();
        notes.retain(|text| text != ELIDED);
        if let Some(recorded) = self.find(operation) {
            notes.retain(|text| text == GIVEN || OF_OTHERS.contains(&text.as_str()));
            for note in &mut notes {
                match (note.as_str(), &operation.input.value) {
                    (GIVEN | OVERWRITES, _) => EARLIER_LEFT_OUT.clone_into(note),
                    (JOINED, Some(sum)) => {
                        *note = format!("with additions not shown: {sum} in all");
                    }
                    _ => {}
                }
            }
            notes.extend(self.error(recorded));
        }
        if let Some(process) = self.later_process(operation) {
            notes.push(format!("recorded as p{process}"));
        }
        (!notes.is_empty()).then(|| notes.join("; "))
    }
}

/// Whether the recording numbers its events differently: a call's index leads to another time.
fn call_times_differ(shrunk: &[Recorded], originals: &HashMap<u64, Recorded>) -> bool {
    shrunk.iter().any(|operation| {
        let original = originals.get(&operation.call.index);
        original.is_some_and(|original| original.call.time != operation.call.time)
    })
}

/// The nodes that an operation went through, as far as they are known.
#[derive(Clone, Debug, Default)]
pub(crate) struct Route {
    asked: Option<String>,
    /// The node that answered; `None` if that is unknown or is the node that was asked.
    answered: Option<String>,
}

impl Route {
    /// The nodes of an operation's call and answer. `event` finds events by their index.
    pub(crate) fn of<'a>(operation: &Recorded, event: impl Fn(u64) -> Option<&'a Event>) -> Self {
        let node = |index| event(index)?.node.as_deref().map(phrase::printable);
        let asked = node(operation.call.index);
        let answered = operation.end.and_then(|end| node(end.index));
        let answered = answered.filter(|answered| Some(answered) != asked.as_ref());
        Route { asked, answered }
    }

    /// The node that answered, or else the one that was asked.
    pub(crate) fn last(&self) -> Option<&str> {
        self.answered.as_deref().or(self.asked.as_deref())
    }

    /// `n4 → n5`, or the only node that is known.
    pub(crate) fn in_words(&self) -> Option<String> {
        match (&self.asked, &self.answered) {
            (Some(asked), Some(answered)) => Some(format!("{asked} → {answered}")),
            _ => self.last().map(str::to_owned),
        }
    }
}

/// The events of the operations that were called at these indices, in the order of the file. A
/// counterexample may have forgotten how they ended.
pub(super) fn events_of_calls<'a>(calls: &HashSet<u64>, all: &'a [Event]) -> Vec<&'a Event> {
    let mut open: HashSet<&Process> = HashSet::new();
    let is_wanted = |event: &&'a Event| {
        let is_end = open.remove(&event.process) && event.kind != Kind::Invoke;
        let is_call = calls.contains(&event.index);
        is_call && open.insert(&event.process) || is_end
    };
    all.iter().filter(is_wanted).collect()
}

/// Finds the drain of each dequeue that has no event of its own. Such a dequeue keeps the line and
/// the time of its drain.
fn find_drains_of_dequeues(operations: &[Recorded], all: &Recording) -> HashMap<u64, u64> {
    let events = all.events.iter().zip(&all.lines);
    let drains: Vec<_> = events
        .filter(|(event, _)| event.kind == Kind::Invoke && event.f.is_drain())
        .collect();
    if drains.is_empty() {
        return HashMap::new();
    }
    let indices: HashSet<u64> = all.events.iter().map(|event| event.index).collect();
    let drain_of = |dequeue: &Recorded| {
        let call = dequeue.call;
        let mut there = drains
            .iter()
            .filter(|(event, line)| (**line, event.time) == (call.line, call.time));
        let (drain, _) = there.next()?;
        // Several drains on one line, without times, cannot be told apart.
        there.next().is_none().then_some((call.index, drain.index))
    };
    let unfolded = operations
        .iter()
        .filter(|operation| !indices.contains(&operation.call.index));
    unfolded.filter_map(drain_of).collect()
}

/// Pairs some events into operations, by the index of the invocation. A drain stays one operation.
pub(super) fn pair_events(events: &[&Event], model: Option<Model>) -> HashMap<u64, Recorded> {
    let mut excerpt = Recording {
        events: events.iter().copied().cloned().collect(),
        order: Order::Lines,
        ..Recording::default()
    };
    // Pairing would unfold a drain; as a dequeue it keeps its list.
    let drains = excerpt.events.iter_mut().filter(|event| event.f.is_drain());
    let rename = |event: &mut Event| {
        (
            event.index,
            std::mem::replace(&mut event.f, Function::Dequeue),
        )
    };
    let mut drains: HashMap<u64, Function> = drains.map(rename).collect();
    let history = model.and_then(|model| excerpt.history(model).ok());
    let Some((history, _)) = history else {
        return HashMap::new();
    };
    let by_call = history.operations().iter().cloned().map(|mut operation| {
        operation.process = history.client(operation.process);
        if let Some(drain) = drains.remove(&operation.call.index) {
            operation.input.f = drain;
        }
        (operation.call.index, operation)
    });
    by_call.collect()
}

/// Gives operations the lines that their events have in the file.
pub(super) fn set_line_numbers(operations: &mut HashMap<u64, Recorded>, all: &Recording) {
    let origins = operations
        .values_mut()
        .flat_map(|operation| operation.end.iter_mut().chain([&mut operation.call]));
    let mut origins: HashMap<u64, _> = origins.map(|origin| (origin.index, origin)).collect();
    for (event, line) in all.events.iter().zip(&all.lines) {
        if let Some(origin) = origins.get_mut(&event.index) {
            origin.line = *line;
        }
    }
}

/// The sort key of an event among those of a counterexample.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct EventOrder {
    /// The event's position in the counterexample, or else the greatest one before it in the file.
    position: Option<Position>,
    /// Zero for an event of the counterexample. For one that shrinking dropped, its number.
    tie_break: usize,
}

/// Puts the events of a shrunk counterexample and the recorded `events` into one order, so that the
/// report can also place those that shrinking dropped. Maps each event's index to its rank.
///
/// For example, if the counterexample has A, C and `events` has A, B, C, then B gets rank 1.
fn positions_in_counterexample(shrunk: &[Recorded], events: &[&Event]) -> HashMap<u64, Position> {
    // Give each event a sort key of the form (position, tie break). A call or return that shrinking
    // kept has its position in the counterexample: A gets (0, 0), and C gets (1, 0).
    let kept_at = |position| EventOrder {
        position: Some(position),
        tie_break: 0,
    };
    let mut sort_keys: HashMap<u64, EventOrder> = HashMap::new();
    for operation in shrunk {
        sort_keys.insert(operation.call.index, kept_at(operation.called));
        if let (Some(returned), Some(end)) = (operation.returned, operation.end) {
            sort_keys.insert(end.index, kept_at(returned));
        }
    }

    // A dropped event sorts right after all kept events that precede it in `events`. So B, which is
    // number 2 there, gets (0, 2).
    let mut highest_kept_position = None;
    for (number, event) in (1..).zip(events) {
        if let Some(kept) = sort_keys.get(&event.index) {
            highest_kept_position = highest_kept_position.max(kept.position);
        } else {
            let after_kept_events = EventOrder {
                position: highest_kept_position,
                tie_break: number,
            };
            sort_keys.insert(event.index, after_kept_events);
        }
    }

    // Replace the sort keys with consecutive ranks.
    let ascending: BTreeSet<EventOrder> = sort_keys.values().copied().collect();
    let rank_by_key: HashMap<_, Position> = ascending.into_iter().zip(0..).collect();
    let rank_by_index = sort_keys
        .into_iter()
        .map(|(index, sort_key)| (index, rank_by_key[&sort_key]));
    rank_by_index.collect()
}

/// The outcome without the irrelevant elements of a long list, and the number of those elements.
pub(super) fn without_irrelevant_elements(
    recorded: &Recorded,
    kept: &Recorded,
) -> (Outcome<Answer>, usize) {
    let mut outcome = recorded.outcome.clone();
    let (Outcome::Completed(answer), Some(left)) = (&mut outcome, elements(kept)) else {
        return (outcome, 0);
    };
    let Some(list @ Value::List(whole)) = &answer.value else {
        return (outcome, 0);
    };
    let is_short = whole.len() <= NAMED || list.to_string().chars().count() <= LIST_MAX;
    if is_short || recorded.input.f != Function::Read {
        return (outcome, 0);
    }
    let there: HashSet<&Value> = whole.iter().collect();
    let told: Vec<Value> = left
        .iter()
        .filter(|element| there.contains(element))
        .cloned()
        .collect();
    let left_out = whole.len().saturating_sub(told.len());
    answer.value = Some(Value::list(told));
    (outcome, left_out)
}

/// The elements of a read that the counterexample has kept. If shrinking cut off all that came
/// before the read, it has become an add or a remove of the one element that matters.
fn elements(kept: &Recorded) -> Option<&[Value]> {
    match (&kept.input.f, &kept.outcome) {
        (Function::Add | Function::Remove, _) => Some(kept.input.value.as_slice()),
        (
            _,
            Outcome::Completed(Answer {
                value: Some(Value::List(left)),
                ..
            }),
        ) => Some(left),
        _ => None,
    }
}
