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
    all: BTreeMap<(u64, &'a str), Stop>,
    /// The injections that do nothing but stop nodes.
    plain: BTreeSet<u64>,
}

impl<'a> Stops<'a> {
    /// Finds the injection behind each stop of a node, such as a crash or a pause, so that the
    /// story can name the cause.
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
                    stops.plain.insert(injection);
                }
                // These stop their nodes too, but do more, and so keep a sentence of their own.
                Action::Wipe { .. } | Action::Damage { .. } => {}
                _ => continue,
            }

            let stop = Stop::Injected(injection);
            for node in action.lives() {
                // A kill is recorded when its last node is dead, so attribute this node's earlier
                // crash to it too.
                if let Action::Kill { .. } = action
                    && let Some(crash) = last_crashes.get(node.as_str())
                    && *crash >= fault.requested_at
                {
                    stops.all.insert((crash.0, node.as_str()), stop);
                }
                stops.all.insert((moment.time.0, node.as_str()), stop);
            }
        }

        for exit in exits {
            let stop = Stop::Allowed(exit.injection);
            stops.all.insert((exit.at.0, exit.node.as_str()), stop);
        }
        stops
    }

    pub(super) fn at(&self, time: u64, node: &str) -> Option<Stop> {
        self.all.get(&(time, node)).copied()
    }

    /// Whether the injection only stops nodes, so that their own sentences in the story cover it.
    pub(super) fn is_told_by_its_nodes(&self, injection: u64) -> bool {
        self.plain.contains(&injection)
    }
}
