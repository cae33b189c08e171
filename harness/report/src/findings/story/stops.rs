//! Which injection has stopped a node at a moment of a story.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::{Action, DeclaredExit, Happening, InjectionRecord, Moment};

/// Why a node stopped, with the number of the injection.
#[derive(Clone, Copy)]
pub(super) enum Stop {
    /// The injection with this number killed or paused the node.
    Injected(u64),
    /// The node exited by itself, as the user-declared fault with this injection number allows.
    Allowed(u64),
}

/// The stops of a run, by their times and nodes.
#[derive(Default)]
pub(super) struct Stops<'a> {
    causes: BTreeMap<(u64, &'a str), Stop>,
    /// The injections that do nothing but stop nodes.
    stop_only_injections: BTreeSet<u64>,
}

impl<'a> Stops<'a> {
    /// Finds the injected fault behind each crash, pause or exit of a node among a run's events, so
    /// that the report can say "n1 is killed (injection 3)" and not just "n1 crashes".
    pub(super) fn attribute(
        story: &[Moment],
        faults: &'a [InjectionRecord],
        exits: &'a [DeclaredExit],
    ) -> Self {
        let faults: BTreeMap<u64, &InjectionRecord> = faults
            .iter()
            .map(|fault| (fault.injection, fault))
            .collect();
        let mut last_crashes = BTreeMap::new();
        let mut stops = Stops::default();

        for moment in story {
            if let Happening::Crashed { node, .. } = &moment.what {
                last_crashes.insert(node.as_str(), moment.time);
            }
            let Happening::Injected { injection, .. } = moment.what else {
                continue;
            };
            let Some(fault) = faults.get(&injection) else {
                continue;
            };

            let action = &fault.action;
            match action {
                Action::Kill { .. }
                | Action::Pause { .. }
                | Action::Upgrade { .. }
                | Action::Ambush { .. } => {
                    stops.stop_only_injections.insert(injection);
                }
                // These stop their nodes too, but do more, and so keep a sentence of their own.
                Action::Wipe { .. } | Action::Damage { .. } => {}
                _ => continue,
            }

            let cause = Stop::Injected(injection);
            let stopped_nodes = action.lives();
            for node in stopped_nodes {
                // A kill is recorded when its last node is dead, so attribute this node's earlier
                // crash to it too.
                if let Action::Kill { .. } = action
                    && let Some(crashed_at) = last_crashes.get(node.as_str())
                    && *crashed_at >= fault.requested_at
                {
                    stops.causes.insert((crashed_at.0, node.as_str()), cause);
                }
                stops.causes.insert((moment.time.0, node.as_str()), cause);
            }
        }

        // A fault that the user declared may allow a node to exit by itself.
        for exit in exits {
            let cause = Stop::Allowed(exit.injection);
            stops.causes.insert((exit.at.0, exit.node.as_str()), cause);
        }
        stops
    }

    pub(super) fn at(&self, time: u64, node: &str) -> Option<Stop> {
        self.causes.get(&(time, node)).copied()
    }

    /// Whether the injection only stops nodes, so that their own sentences in the story cover it.
    pub(super) fn only_stops_nodes(&self, injection: u64) -> bool {
        self.stop_only_injections.contains(&injection)
    }
}
