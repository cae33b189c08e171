//! Ends a run whose messages multiply, and names the link and the kinds of these messages.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use testimony_engine::span;

use super::{POLL_EVERY, World};
use crate::finding::SimError;

/// More messages than this between two polls are a storm.
const MESSAGES_MAX: u64 = 100_000;
/// The limit while a replica catches up. A leader may send its whole window again for each append
/// that is overtaken, which ends by itself. Messages that multiply soon pass this limit too.
const CATCHING_UP_MESSAGES_MAX: u64 = 300_000;
/// A run that waits for a backlog may last about this many times as long as planned, and so gets as
/// many times its events.
const PROLONGED_FACTOR: u64 = 10;
const FLOWS_NAMED: usize = 3;

/// The messages of one kind on one link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Flow {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) kind: &'static str,
}

/// The messages that were sent since the last poll of the nodes' status.
#[derive(Default)]
pub(super) struct RecentMessages {
    flows: BTreeMap<Flow, u64>,
    total: u64,
    /// The highest position that a node had applied at that poll.
    goal: u64,
    /// How many entries the nodes lacked of the `goal` then.
    backlog: u64,
    /// Whether the `backlog` had shrunk when the messages reached [`MESSAGES_MAX`].
    is_catching_up: bool,
}

impl World<'_> {
    /// Begins to count the messages until the next poll.
    pub(super) fn begin_interval(&mut self) {
        if !self.is_user_protocol {
            return;
        }
        let positions = self.views().flatten().map(|view| view.applied);
        let goal = positions.max().unwrap_or(0);
        self.recent_messages = RecentMessages {
            goal,
            backlog: self.backlog(goal),
            ..RecentMessages::default()
        };
    }

    pub(super) fn count_message(&mut self, flow: Flow) {
        *self.recent_messages.flows.entry(flow).or_default() += 1;
        self.recent_messages.total += 1;

        if self.recent_messages.total == MESSAGES_MAX {
            let backlog = self.backlog(self.recent_messages.goal);
            self.recent_messages.is_catching_up = backlog < self.recent_messages.backlog;
        }
    }

    /// How many entries the nodes lack of the `goal` in all. A node that is down lacks every one.
    fn backlog(&self, goal: u64) -> u64 {
        self.views()
            .map(|view| goal.saturating_sub(view.unwrap_or_default().applied))
            .fold(0, u64::saturating_add)
    }

    /// Why the run has to end before its next event, if it has to.
    pub(super) fn why_too_busy(&self) -> Option<String> {
        let limit = if self.recent_messages.is_catching_up {
            CATCHING_UP_MESSAGES_MAX
        } else {
            MESSAGES_MAX
        };
        let mut why = if self.recent_messages.total > limit {
            let interval = span::format(POLL_EVERY);
            format!("a storm of messages: the nodes sent over {limit} within {interval}")
        } else {
            // Triggers may leave hundreds of operators asking again and again, which is no loop of
            // the protocol.
            let events = self.costs.events.saturating_sub(self.operator_events);
            let mut most = self.sim_keys.events?;
            if self.conductor.has_lowered_load() {
                most = most.saturating_mul(PROLONGED_FACTOR);
            }
            if events <= most {
                return None;
            }
            SimError::Endless(most).to_string()
        };

        let mut flows = Vec::from_iter(&self.recent_messages.flows);
        flows.sort_by_key(|(_, count)| Reverse(**count));
        let busiest = flows.iter().take(FLOWS_NAMED).map(|(flow, count)| {
            let from = &self.names[flow.from];
            let to = &self.names[flow.to];
            format!("{count} `{}` from {from} to {to}", flow.kind)
        });
        if !flows.is_empty() {
            why += &format!("; at the end, {}", Vec::from_iter(busiest).join(", "));
        }
        Some(why)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use testimony_consensus::NodeId;
    use testimony_consensus::machine::store::Store;
    use testimony_consensus::replica::{
        Disk, Input, NoAudit, Output, Replica, Setup, StartError, View,
    };
    use testimony_core::Model;
    use testimony_engine::{Plan, Scenario, TargetInfo};

    use super::{CATCHING_UP_MESSAGES_MAX, MESSAGES_MAX};
    use crate::finding::SimOptions;
    use crate::simulator::Simulator;
    use crate::world::OWN_TARGET;

    const WINDOW: u64 = 10_000;

    #[derive(Clone, Default)]
    struct NoDisk;

    impl Disk for NoDisk {
        type Record = ();

        fn save(&mut self, _: &()) {}
    }

    /// Just after the first poll, n1 sends its entries to n2, which may apply them.
    struct Flooding<const ENTRIES: u64, const APPLIES: bool> {
        id: NodeId,
        ticks: u64,
        received: u64,
    }

    impl<const ENTRIES: u64, const APPLIES: bool> Replica for Flooding<ENTRIES, APPLIES> {
        type Machine = Store;
        type Message = ();
        type Record = ();
        type Disk = NoDisk;
        type Audit = NoAudit;
        const SESSIONS: bool = false;

        fn start(setup: &Setup, _: &NoDisk) -> Result<Self, StartError> {
            Ok(Flooding {
                id: setup.id,
                ticks: 0,
                received: 0,
            })
        }

        fn step(&mut self, _: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
            match input {
                Input::Tick if self.id == NodeId(1) => {
                    self.ticks += 1;
                    if self.ticks == 12 {
                        let to = NodeId(2);
                        outputs.extend((0..WINDOW).map(|_| Output::Send { to, message: () }));
                    }
                }
                Input::Message { from, message } if self.received < ENTRIES => {
                    self.received += 1;
                    outputs.push(Output::Send { to: from, message });
                }
                _ => {}
            }
        }

        fn view(&self) -> View {
            let applied = if self.id == NodeId(1) {
                ENTRIES
            } else if APPLIES {
                self.received
            } else {
                0
            };
            View {
                applied,
                ..View::default()
            }
        }
    }

    fn has_storm<R: Replica<Machine = Store>>() -> bool {
        let target = TargetInfo {
            name: OWN_TARGET.to_owned(),
            labs: vec!["sim".to_owned()],
            models: vec![Model::Kv],
            leaderless: true,
            ..TargetInfo::default()
        };
        let draft =
            Scenario::from_toml("lab = 'sim'\nseed = 0\ntime = '1s'\ninjections = []").unwrap();
        let plan = Plan::resolve(draft, &target).unwrap();
        let run = Simulator::of::<R>()
            .run(&plan, SimOptions::default())
            .unwrap();
        run.deaths.iter().any(|why| why.contains("a storm"))
    }

    #[test]
    fn a_replica_that_catches_up_may_take_more_messages() {
        // Each entry takes two messages.
        const ENTRIES: u64 = MESSAGES_MAX * 3 / 5;
        assert!(has_storm::<Flooding<ENTRIES, false>>());
        assert!(!has_storm::<Flooding<ENTRIES, true>>());
        assert!(has_storm::<Flooding<CATCHING_UP_MESSAGES_MAX, true>>());
    }
}
