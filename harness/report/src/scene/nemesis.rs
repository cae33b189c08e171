//! Reconstructs the faults of a recording from the events of its nemesis.
//!
//! Our own recordings number their injections. Others have words only: the nemesis of Jepsen writes
//! one event when it begins something and one when that is done, and ends a fault under another
//! word. Whatever is not known to last is told as a moment.

mod words;

use std::collections::BTreeMap;

use testimony_core::{Event, Kind, Process, Recording, Value};

use crate::scene::fault_span::FaultSpan;
use crate::words::links;
use crate::words::phrase::{self, Instants};
use words::Word;

/// The most characters shown of a fault's target or parameters.
const VALUE_MAX: usize = 160;

/// Something that a nemesis did.
struct NemesisAction<'a> {
    /// The name of the nemesis process.
    nemesis: &'a str,
    word: Word,
    /// When the action started.
    from: u64,
    /// When the action was complete.
    to: u64,
    /// The action's target or parameters.
    value: Option<&'a Value>,
}

/// A fault, and the time at which it was healed.
struct Fault<'a> {
    action: NemesisAction<'a>,
    ended: Option<u64>,
}

/// The faults of a recording, in the order in which they began.
pub(crate) fn faults(recording: &Recording) -> Vec<FaultSpan> {
    let (ours, others): (Vec<&Event>, Vec<&Event>) = recording
        .nemesis()
        .filter(|event| event.time.is_some())
        .partition(|event| extra_field(event, "injection").is_some());
    let mut bands = injections(&ours, recording.header.nodes.len());
    let mut by_name: BTreeMap<&str, Vec<&Event>> = BTreeMap::new();
    for event in others {
        if let Process::Named(name) = &event.process {
            by_name.entry(name).or_default().push(event);
        }
    }
    by_name.retain(|name, events| is_nemesis(name, events));
    for (nemesis, events) in by_name {
        let faults = faults_of(actions(nemesis, &events));
        bands.extend(faults.iter().map(Fault::band));
    }
    bands.sort_by_key(|band| (band.from, band.to));
    bands
}

/// When the last fault of a recording was over, in nanoseconds; `u64::MAX` if one never was.
pub fn healed_at(recording: &Recording) -> u64 {
    faults(recording)
        .iter()
        .map(|fault| fault.to)
        .max()
        .unwrap_or(0)
}

/// Whether a named process injects faults. A named client, which is not judged, has calls and
/// answers, but a nemesis writes only `info` events.
fn is_nemesis(name: &str, events: &[&Event]) -> bool {
    name.contains("nemesis") || events.iter().all(|event| event.kind == Kind::Info)
}

/// The actions of a nemesis, in order. If it records every action twice, the two events are the
/// start and the end.
fn actions<'a>(nemesis: &'a str, events: &[&'a Event]) -> Vec<NemesisAction<'a>> {
    let runs = events.chunk_by(|event, next| event.f == next.f);
    let records_twice = runs.clone().all(|run| run.len() % 2 == 0);
    let events_per_action = if records_twice { 2 } else { 1 };

    let mut actions = Vec::new();
    for of_action in runs.flat_map(|run| run.chunks(events_per_action)) {
        let first = of_action[0];
        let last = of_action[of_action.len() - 1];
        let value = of_action
            .iter()
            .filter_map(|event| event.value.as_ref())
            .rfind(|value| **value != Value::Null);
        actions.push(NemesisAction {
            nemesis,
            word: Word::of(first.f.name()),
            from: first.time.unwrap_or_default(),
            to: last.time.unwrap_or_default(),
            value,
        });
    }
    actions
}

/// Pairs each action that begins a fault with the later action that heals it.
fn faults_of(actions: Vec<NemesisAction<'_>>) -> Vec<Fault<'_>> {
    let mut faults: Vec<Fault<'_>> = Vec::new();
    for action in actions {
        let open = faults.iter_mut().filter(|fault| fault.ended.is_none());
        let mut ends: Vec<_> = open
            .filter(|fault| action.word.ends(&fault.action.word))
            .collect();
        ends.iter_mut()
            .for_each(|fault| fault.ended = Some(action.to));
        if ends.is_empty() && !action.word.is_end() {
            faults.push(Fault {
                action,
                ended: None,
            });
        }
    }
    faults
}

impl Fault<'_> {
    fn band(&self) -> FaultSpan {
        let NemesisAction {
            nemesis,
            word,
            from,
            to,
            value,
        } = &self.action;
        let instants = Instants::telling_apart([]);
        let name = phrase::printable(word.name().unwrap_or(nemesis));
        let begins = instants.say(*from);
        let (until, span) = match self.ended {
            Some(ended) => (ended, format!("{begins} to {} s", instants.say(ended))),
            None if word.lasts() => (u64::MAX, format!("{begins} s to the end")),
            None => (*to, format!("at {begins} s")),
        };
        let what = value.map(|value| phrase::shorten(&phrase::plainly(value), VALUE_MAX));
        let what = what.map(|what| format!(": {what}")).unwrap_or_default();
        FaultSpan {
            from: *from,
            to: until,
            verified: true,
            title: format!("{name}, {span}{what}"),
            label: name,
        }
    }
}

/// The faults of Testimony's own recordings, which have a start and an end event per injection.
fn injections(events: &[&Event], nodes: usize) -> Vec<FaultSpan> {
    let mut injections: BTreeMap<String, Vec<&Event>> = BTreeMap::new();
    for event in events {
        let number = extra_field(event, "injection").map(ToString::to_string);
        injections
            .entry(number.unwrap_or_default())
            .or_default()
            .push(event);
    }

    injections
        .iter()
        .filter_map(|(number, events)| injection_band(number, events, nodes))
        .collect()
}

/// Builds the shaded band that shows an injected fault on a timeline, from the fault's events.
/// Returns `None` if the fault never started.
fn injection_band(number: &str, events: &[&Event], node_count: usize) -> Option<FaultSpan> {
    let start = event_in_state(events, "start")?;
    let start_time = start.time?;
    let end_time = event_in_state(events, "end").and_then(|end| end.time);

    let name = phrase::printable(start.f.name());
    let period = describe_period(start_time, end_time);
    let details = match extra_field(start, "action").or(start.value.as_ref()) {
        Some(action) => format!(": {}", links::action(&phrase::plainly(action), node_count)),
        None => String::new(),
    };

    Some(FaultSpan {
        from: start_time,
        to: end_time.unwrap_or(u64::MAX),
        verified: true,
        title: format!("{name} (injection {number}), {period}{details}"),
        label: links::label(&name, &target_names(start), node_count),
    })
}

/// Says in seconds from when to when a fault lasted.
fn describe_period(start_nanos: u64, end_nanos: Option<u64>) -> String {
    let time_format = Instants::telling_apart([]);
    let start = time_format.say(start_nanos);
    match end_nanos {
        Some(end) => format!("{start} to {} s", time_format.say(end)),
        None => format!("{start} s to the end"),
    }
}

/// The targets that a fault's start event lists.
fn target_names(start: &Event) -> Vec<String> {
    match &start.value {
        Some(Value::List(targets)) => targets.iter().map(phrase::plainly).collect(),
        _ => Vec::new(),
    }
}

fn event_in_state<'a>(events: &[&'a Event], state: &str) -> Option<&'a Event> {
    let state = Value::str(state);
    events
        .iter()
        .copied()
        .find(|event| extra_field(event, "state") == Some(&state))
}

/// The value of an event's extra field.
pub(crate) fn extra_field<'a>(event: &'a Event, name: &str) -> Option<&'a Value> {
    let mut extra = event.extra.iter().flatten();
    extra
        .find(|(key, _)| **key == *name)
        .map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use testimony_history::{ReadOptions, read};

    use super::*;

    /// The faults of a nemesis whose events are `milliseconds word value`.
    fn told(events: &[&str]) -> Vec<String> {
        let event = |event: &&str| {
            let mut words = event.splitn(3, ' ');
            let mut word = || words.next().unwrap_or("nil");
            let time = word();
            let f = word();
            let value = word();
            format!(
                "{{:process :nemesis, :type :info, :f :{f}, :value {value}, :time {time}000000}}\n"
            )
        };
        let file: String = events.iter().map(event).collect();
        let recording = read(file.as_bytes(), &ReadOptions::default()).expect("well-formed");
        faults(&recording)
            .into_iter()
            .map(|band| band.title)
            .collect()
    }

    #[test]
    fn a_fault_of_jepsen_lasts_from_its_beginning_until_it_is_undone() {
        let partition = [
            "300 start-partition :majority",
            "400 start-partition [:isolated {\"n1\" #{\"n2\"}}]",
        ];
        let undone = ["800 stop-partition", "900 stop-partition :network-healed"];
        assert_eq!(
            told(&[partition, undone].concat()),
            ["partition, 0.300 to 0.900 s: [isolated, {n1: [n2]}]"]
        );
        assert_eq!(
            told(&partition),
            ["partition, 0.300 s to the end: [isolated, {n1: [n2]}]"]
        );
    }

    #[test]
    fn each_fault_has_an_end_of_its_own() {
        let events = [
            "100 kill [\"n1\"]",
            "200 pause [\"n2\"]",
            "300 bump {\"n3\" 5}",
            "400 start-partition",
            "500 start",
            "600 resume",
            "700 heal",
            "800 reset",
        ];
        assert_eq!(
            told(&events),
            [
                "kill, 0.100 to 0.500 s: [n1]",
                "pause, 0.200 to 0.600 s: [n2]",
                "bump, 0.300 to 0.800 s: {n3: 5}",
                "partition, 0.400 to 0.700 s",
            ]
        );
    }

    #[test]
    fn the_classical_nemesis_starts_and_stops() {
        let events = [
            "100 start",
            "110 start \"Cut off\"",
            "200 stop",
            "210 stop \"healed\"",
        ];
        assert_eq!(told(&events), ["nemesis, 0.100 to 0.210 s: Cut off"]);
        assert_eq!(told(&["100 stop", "110 stop"]), [""; 0]);
        let nodes = ["100 stop-node \"n1\"", "300 start-node \"n1\""];
        assert_eq!(told(&nodes), ["stop-node, 0.100 to 0.300 s: n1"]);
        assert_eq!(told(&nodes[1..]), [""; 0]);
    }

    #[test]
    fn what_is_not_known_to_last_is_a_moment() {
        let events = [
            "100 compact-everything \"n1\"",
            "500 stop-partition",
            "600 defragment",
        ];
        assert_eq!(
            told(&events),
            [
                "compact-everything, at 0.100 s: n1",
                "defragment, at 0.600 s"
            ]
        );
    }
}
