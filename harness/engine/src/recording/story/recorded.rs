//! The story of real servers, from what was recorded of them: calls, faults, and the roles that the
//! nodes told of. A change of roles is dated by the sample that first shows it.

use std::collections::BTreeMap;

use testimony_core::{Answer, Call, Ending, Event, Kind, Process};

use super::{Happening, Moment, call_in_words, ending_in_words};
use crate::cluster::node::{NodeName, ProcessId};
use crate::cluster::status::{Role, StatusSample};
use crate::fault::action::Action;
use crate::recording::record::InjectionRecord;
use crate::units::nanos::Nanos;

/// The whole story in the order of time, with the `messages` that the links have noted.
pub fn of_recording(
    events: &[Event],
    injections: &[InjectionRecord],
    status: &[StatusSample],
    messages: Vec<Moment>,
) -> Vec<Moment> {
    let mut story = calls(events);
    story.extend(injections.iter().flat_map(faults));
    story.extend(roles(status));
    story.extend(messages);
    story.sort_by_key(|moment| moment.time);
    story
}

/// Builds the clients' part of a run's story: one entry for each call, and one for its result.
fn calls(events: &[Event]) -> Vec<Moment> {
    let mut story = Vec::new();
    let mut pending_calls: BTreeMap<u64, &Event> = BTreeMap::new();

    for event in events {
        let Process::Client(client) = event.process else {
            continue;
        };
        let Some(time) = event.time.map(Nanos) else {
            continue;
        };

        if event.kind == Kind::Invoke {
            // Remember the call, because the entry for its result names it again.
            pending_calls.insert(client, event);
            let what = call_entry(ProcessId(client), event);
            story.push(Moment { time, what });
        } else if let Some(call) = pending_calls.remove(&client)
            && let Some(what) = result_entry(ProcessId(client), call, event)
        {
            story.push(Moment { time, what });
        }
    }
    story
}

/// Builds the story entry for the start of a call.
fn call_entry(client: ProcessId, call: &Event) -> Happening {
    Happening::Called {
        process: client.to_string(),
        node: call.node.as_deref().unwrap_or_default().to_owned(),
        call: describe_call(call),
    }
}

/// Builds the story entry for the end of a call. Returns `None` if `result` ends no call.
fn result_entry(client: ProcessId, call: &Event, result: &Event) -> Option<Happening> {
    let outcome = ending_in_words(&completion_of(result)?);
    // Name the node that answered only if it is not the one that was asked.
    let ending = match &result.node {
        Some(node) if result.node != call.node => format!("{outcome}, from {node}"),
        _ => outcome,
    };
    Some(Happening::Ended {
        process: client.to_string(),
        call: describe_call(call),
        ending,
    })
}

/// Puts a call's function, key and argument into words.
fn describe_call(call: &Event) -> String {
    call_in_words(&Call {
        f: call.f.clone(),
        key: call.key.clone(),
        value: call.value.clone(),
    })
}

fn completion_of(event: &Event) -> Option<Ending> {
    let why = || {
        event
            .error
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default()
    };
    let why = || why().trim_matches('"').into();
    Some(match event.kind {
        Kind::Invoke => return None,
        Kind::Fail => Ending::Fail(why()),
        Kind::Info => Ending::Info(why()),
        Kind::Ok => Ending::Ok(Answer {
            value: event.value.clone(),
            swapped: event.swapped,
            actual: None,
            result: event.result.clone(),
        }),
    })
}

/// Builds the story entries for one fault, which may never have started or never have ended.
fn faults(record: &InjectionRecord) -> Vec<Moment> {
    let mut story = Vec::new();
    if let Some(time) = record.started_at {
        for what in fault_start_entries(record) {
            story.push(Moment { time, what });
        }
    }
    if let Some(time) = record.ended_at {
        for what in fault_end_entries(record) {
            story.push(Moment { time, what });
        }
    }
    story
}

/// Lists what happens when a fault starts: it is injected, and its nodes may pause or crash.
fn fault_start_entries(record: &InjectionRecord) -> Vec<Happening> {
    let mut entries = vec![Happening::Injected {
        injection: record.injection,
        action: record.action.to_string(),
    }];
    match &record.action {
        Action::Pause { nodes } => {
            let names = nodes.iter().map(ToString::to_string);
            entries.extend(names.map(|node| Happening::Paused { node }));
        }
        Action::Kill { nodes } | Action::Upgrade { nodes } => {
            let names = nodes.iter().map(ToString::to_string);
            entries.extend(names.map(|node| Happening::Crashed { node, lost: 0 }));
        }
        _ => {}
    }
    entries
}

/// Lists what happens when a fault ends: it is healed, and its nodes may resume or restart.
fn fault_end_entries(record: &InjectionRecord) -> Vec<Happening> {
    let mut entries = Vec::new();
    if !record.action.is_instant() {
        entries.push(Happening::Healed {
            injection: record.injection,
            action: record.action.to_string(),
        });
    }
    match &record.action {
        Action::Pause { nodes } => {
            let names = nodes.iter().map(ToString::to_string);
            entries.extend(names.map(|node| Happening::Resumed { node }));
        }
        Action::Kill { nodes } | Action::Upgrade { nodes } => {
            let names = nodes.iter().map(ToString::to_string);
            entries.extend(names.map(|node| Happening::Started { node }));
        }
        _ => {}
    }
    entries
}

fn roles(samples: &[StatusSample]) -> Vec<Moment> {
    let mut known: BTreeMap<&NodeName, (Option<Role>, Option<u64>)> = BTreeMap::new();
    let mut story = Vec::new();
    for sample in samples {
        for (name, status) in sample.nodes.iter().filter(|(_, status)| status.alive) {
            let (old_role, old_term) = known
                .insert(name, (status.role, status.term))
                .unwrap_or_default();
            if old_role == status.role && old_term == status.term {
                continue;
            }
            let node = name.to_string();
            let term = status.term.unwrap_or_default();
            let what = match (old_role, status.role) {
                (_, Some(Role::Leader)) => Happening::Leads { node, term },
                (Some(Role::Leader), _) => Happening::StepsDown { node },
                (_, Some(Role::Candidate)) => Happening::Campaigns { node, term },
                _ => continue,
            };
            story.push(Moment {
                time: sample.time,
                what,
            });
        }
    }
    story
}
