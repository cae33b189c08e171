//! Which injection has stopped a node at a moment of a story.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::{Action, DeclaredExit, Happening, InjectionRecord, Moment, Nanos};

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
        events: &[Moment],
        faults: &'a [InjectionRecord],
        exits: &'a [DeclaredExit],
    ) -> Self {
        let faults_by_id: BTreeMap<u64, &InjectionRecord> = faults
            .iter()
            .map(|fault| (fault.injection, fault))
            .collect();

        let mut stops = Stops::default();
        let mut last_crashes = BTreeMap::new();
        for event in events {
            if let Happening::Crashed { node, .. } = &event.what {
                // Remember the crash, because the fault that caused it may be logged later.
                last_crashes.insert(node.as_str(), event.time);
            } else if let Happening::Injected { injection, .. } = event.what
                && let Some(&fault) = faults_by_id.get(&injection)
            {
                stops.add_fault(fault, event.time, &last_crashes);
            }
        }

        for exit in exits {
            stops.add_allowed_exit(exit);
        }
        stops
    }

    /// Records `fault`, which was logged at `time`, as the cause for each node that it stops.
    fn add_fault(
        &mut self,
        fault: &'a InjectionRecord,
        time: Nanos,
        last_crashes: &BTreeMap<&str, Nanos>,
    ) {
        if is_plain_stop(&fault.action) {
            self.stop_only_injections.insert(fault.injection);
        } else if !stops_nodes_to_change_disks(&fault.action) {
            return;
        }

        let cause = Stop::Injected(fault.injection);
        let stopped_nodes = fault.action.lives();
        for node in stopped_nodes {
            // A kill is recorded when its last node is dead, so attribute this node's earlier crash
            // to it too.
            if let Action::Kill { .. } = fault.action
                && let Some(crashed_at) = last_crashes.get(node.as_str())
                && *crashed_at >= fault.requested_at
            {
                self.causes.insert((crashed_at.0, node.as_str()), cause);
            }
            self.causes.insert((time.0, node.as_str()), cause);
        }
    }

    /// Records that a node exited by itself, as a fault that the user declared allows.
    fn add_allowed_exit(&mut self, exit: &'a DeclaredExit) {
        let cause = Stop::Allowed(exit.injection);
        self.causes.insert((exit.at.0, exit.node.as_str()), cause);
    }

    pub(super) fn at(&self, time: u64, node: &str) -> Option<Stop> {
        self.causes.get(&(time, node)).copied()
    }

    /// Whether the injection only stops nodes, so that their own sentences in the story cover it.
    pub(super) fn only_stops_nodes(&self, injection: u64) -> bool {
        self.stop_only_injections.contains(&injection)
    }
}

/// Whether the story tells of `action` only by the nodes that it stops.
fn is_plain_stop(action: &Action) -> bool {
    matches!(
        action,
        Action::Kill { .. } | Action::Pause { .. } | Action::Upgrade { .. } | Action::Ambush { .. }
    )
}

/// Whether `action` stops nodes and also changes their data, and so keeps a sentence of its own.
fn stops_nodes_to_change_disks(action: &Action) -> bool {
    matches!(action, Action::Wipe { .. } | Action::Damage { .. })
}
