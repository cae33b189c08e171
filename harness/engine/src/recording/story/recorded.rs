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

/// Turns the clients' events into entries of the run's timeline (story): one for each call, and one
/// for its result.
fn calls(events: &[Event]) -> Vec<Moment> {
    let mut moments = Vec::new();
    // The open call of each process, in words, and the node that was asked.
    let mut pending_calls: BTreeMap<u64, (String, _)> = BTreeMap::new();

    for event in events {
        let (Some(time), Process::Client(client)) = (event.time, &event.process) else {
            continue;
        };
        let process = ProcessId(*client).to_string();

        let what = if let Some(ending) = completion_of(event) {
            let Some((call, called_node)) = pending_calls.remove(client) else {
                continue;
            };
            // Name the node that answered only if it is not the one that was asked.
            let other_node = match &event.node {
                Some(node) if event.node != called_node => format!(", from {node}"),
                _ => String::new(),
            };
            Happening::Ended {
                process,
                call,
                ending: ending_in_words(&ending) + &other_node,
            }
        } else {
            let call = call_in_words(&Call {
                f: event.f.clone(),
                key: event.key.clone(),
                value: event.value.clone(),
            });
            pending_calls.insert(*client, (call.clone(), event.node.clone()));
            let node = event.node.as_deref().unwrap_or_default().to_owned();
            Happening::Called {
                process,
                node,
                call,
            }
        };
        moments.push(Moment {
            time: Nanos(time),
            what,
        });
    }
    moments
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

/// The moments of the story for one injection: its start and its heal, and the pauses, crashes and
/// restarts of nodes that come with them.
fn faults(record: &InjectionRecord) -> Vec<Moment> {
    let injection = record.injection;
    let action = record.action.to_string();
    let mut begins = vec![Happening::Injected {
        injection,
        action: action.clone(),
    }];
    let mut ends = Vec::new();
    if !record.action.is_instant() {
        ends.push(Happening::Healed { injection, action });
    }

    match &record.action {
        Action::Pause { nodes } => {
            for name in nodes {
                let node = name.to_string();
                begins.push(Happening::Paused { node: node.clone() });
                ends.push(Happening::Resumed { node });
            }
        }
        Action::Kill { nodes } | Action::Upgrade { nodes } => {
            for name in nodes {
                let node = name.to_string();
                begins.push(Happening::Crashed {
                    node: node.clone(),
                    lost: 0,
                });
                ends.push(Happening::Started { node });
            }
        }
        _ => {}
    }

    // A fault may never have begun, or never have ended.
    let mut moments = Vec::new();
    if let Some(time) = record.started_at {
        moments.extend(begins.into_iter().map(|what| Moment { time, what }));
    }
    if let Some(time) = record.ended_at {
        moments.extend(ends.into_iter().map(|what| Moment { time, what }));
    }
    moments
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
