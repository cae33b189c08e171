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

fn calls(events: &[Event]) -> Vec<Moment> {
    let mut open = BTreeMap::new();
    let moment = |event: &Event| {
        let time = Nanos(event.time?);
        let Process::Client(number) = &event.process else {
            return None;
        };
        let process = ProcessId(*number).to_string();
        let what = match ending(event) {
            Some(ending) => {
                let (call, asked): (String, _) = open.remove(number)?;
                let other_node = match &event.node {
                    Some(node) if event.node != asked => format!(", from {node}"),
                    _ => String::new(),
                };
                Happening::Ended {
                    process,
                    call,
                    ending: ending_in_words(&ending) + &other_node,
                }
            }
            None => {
                let call = call_in_words(&Call {
                    f: event.f.clone(),
                    key: event.key.clone(),
                    value: event.value.clone(),
                });
                open.insert(*number, (call.clone(), event.node.clone()));
                let node = event.node.as_deref().unwrap_or_default().to_owned();
                Happening::Called {
                    process,
                    node,
                    call,
                }
            }
        };
        Some(Moment { time, what })
    };
    events.iter().filter_map(moment).collect()
}

fn ending(event: &Event) -> Option<Ending> {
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

fn faults(record: &InjectionRecord) -> Vec<Moment> {
    let injection = record.injection;
    let action = record.action.to_string();
    let mut begins = vec![Happening::Injected {
        injection,
        action: action.clone(),
    }];
    let mut ends = Vec::from_iter(
        (!record.action.is_instant()).then_some(Happening::Healed { injection, action }),
    );
    if let Action::Kill { nodes } | Action::Upgrade { nodes } | Action::Pause { nodes } =
        &record.action
    {
        for name in nodes {
            let node = name.to_string();
            if matches!(record.action, Action::Pause { .. }) {
                begins.push(Happening::Paused { node: node.clone() });
                ends.push(Happening::Resumed { node });
            } else {
                begins.push(Happening::Crashed {
                    node: node.clone(),
                    lost: 0,
                });
                ends.push(Happening::Started { node });
            }
        }
    }
    let mut moments = Vec::new();
    for (time, happenings) in [(record.started_at, begins), (record.ended_at, ends)] {
        if let Some(time) = time {
            moments.extend(happenings.into_iter().map(|what| Moment { time, what }));
        }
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
