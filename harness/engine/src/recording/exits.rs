//! The exits that declared faults cause, and the nodes' returns: the lines of `exits.jsonl`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::cluster::node::NodeName;
use crate::cluster::status::NodeStatus;
use crate::recording::story::{Happening, Moment};
use crate::units::nanos::Nanos;

/// A node has exited, as a fault with `exits = true` allows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredExit {
    /// The number of the fault's injection.
    pub injection: u64,
    /// The node that exited.
    pub node: NodeName,
    /// When the lab saw the exit.
    pub at: Nanos,
    /// When the restarted node first answered, if it ever did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub back_at: Option<Nanos>,
}

impl DeclaredExit {
    /// The name of the file in a run's folder.
    pub const FILE: &'static str = "exits.jsonl";

    /// The exit and the restart in a run's story.
    pub fn moments(&self) -> Vec<Moment> {
        let node = self.node.to_string();
        let ended = Happening::Crashed {
            node: node.clone(),
            lost: 0,
        };
        let mut moments = vec![Moment {
            time: self.at,
            what: ended,
        }];
        if let Some(time) = self.back_at {
            let what = Happening::Started { node };
            moments.push(Moment { time, what });
        }
        moments
    }
}

/// Matches the exits of nodes with the faults that allow them, and waits for each node's return.
#[derive(Default)]
pub(super) struct ExitWatch {
    /// The injection that may end each node now.
    armed: BTreeMap<NodeName, ArmedFault>,
    /// The nodes that have not answered since a declared fault made them exit.
    absent: BTreeMap<NodeName, Absence>,
    pub(super) exits: Vec<DeclaredExit>,
}

struct ArmedFault {
    injection: u64,
    /// A fault without a heal allows one exit, and any other as many as come before its heal.
    allows_one_exit: bool,
}

/// The time from a node's exit to its next answer.
struct Absence {
    /// The index of the exit in `ExitWatch::exits`.
    exit: usize,
    /// Whether the next status poll is the first since the exit, so that its answer may be from
    /// before the exit.
    next_status_may_be_stale: bool,
    /// Whether the latest status request went unanswered, or the node has ended again.
    was_seen_down: bool,
    has_crashed: bool,
}

/// A fault whose node was still down at the end of the run.
pub(super) struct NoReturn {
    pub(super) injection: u64,
    pub(super) node: NodeName,
    pub(super) has_crashed: bool,
}

impl ExitWatch {
    pub(super) fn arm(&mut self, node: &NodeName, injection: u64, allows_one_exit: bool) {
        self.armed.insert(
            node.clone(),
            ArmedFault {
                injection,
                allows_one_exit,
            },
        );
    }

    pub(super) fn disarm(&mut self, injection: u64) {
        self.armed.retain(|_, fault| fault.injection != injection);
    }

    pub(super) fn is_armed(&self, injection: u64) -> bool {
        self.armed
            .values()
            .any(|fault| fault.injection == injection)
    }

    /// Whether the injection has ended its node, which has not answered since.
    pub(super) fn awaits_return(&self, injection: u64) -> bool {
        let mut absences = self.absent.values();
        absences.any(|absence| self.exits[absence.exit].injection == injection)
    }

    /// Whether the node that the injection ended has crashed when it was restarted.
    pub(super) fn has_crashed(&self, injection: u64) -> bool {
        let mut crashed = self.absent.values().filter(|absence| absence.has_crashed);
        crashed.any(|absence| self.exits[absence.exit].injection == injection)
    }

    /// Records that a node's process has exited, and returns the ID of the injected fault that
    /// caused it. Returns `None` for an unexplained crash, or if the node was already down.
    pub(super) fn exited(
        &mut self,
        now: Nanos,
        node: &NodeName,
        is_explained: bool,
    ) -> Option<u64> {
        // A node that exits again before it has answered is still absent from its first exit.
        if let Some(absence) = self.absent.get_mut(node) {
            absence.next_status_may_be_stale = true;
            absence.was_seen_down = true;
            if !is_explained {
                absence.has_crashed = true;
            }
            return None;
        }

        if !is_explained {
            return None;
        }
        let injection = self.attribute_exit_to_fault(node)?;
        self.begin_absence(now, node, injection);
        Some(injection)
    }

    /// Returns the ID of the fault that may end `node`, and disarms it if it allows only one exit.
    fn attribute_exit_to_fault(&mut self, node: &NodeName) -> Option<u64> {
        let fault = self.armed.get(node)?;
        let injection = fault.injection;
        if fault.allows_one_exit {
            self.armed.remove(node);
        }
        Some(injection)
    }

    /// Records an exit that a fault has caused, and starts waiting for the node's return.
    fn begin_absence(&mut self, now: Nanos, node: &NodeName, injection: u64) {
        let absence = Absence {
            exit: self.exits.len(),
            next_status_may_be_stale: true,
            was_seen_down: false,
            has_crashed: false,
        };
        self.absent.insert(node.clone(), absence);
        self.exits.push(DeclaredExit {
            injection,
            node: node.clone(),
            at: now,
            back_at: None,
        });
    }

    /// Takes the status answers since the last call. Returns the injections whose nodes are back.
    pub(super) fn note_answers(
        &mut self,
        now: Nanos,
        answers: &[(NodeName, NodeStatus)],
    ) -> Vec<u64> {
        let mut returned = Vec::new();
        for (node, status) in answers {
            let Some(absence) = self.absent.get_mut(node) else {
                continue;
            };
            if !status.alive {
                absence.was_seen_down = true;
            } else if !absence.next_status_may_be_stale {
                let exit = &mut self.exits[absence.exit];
                exit.back_at = Some(now);
                returned.push(exit.injection);
                self.absent.remove(node);
            }
        }
        for absence in self.absent.values_mut() {
            absence.next_status_may_be_stale = false;
        }
        returned
    }

    /// Returns the nodes that are still down at the end of the run. A node counts only if it was
    /// seen to be down, since the run may have ended before the next status request.
    pub(super) fn finish(&mut self) -> Vec<NoReturn> {
        let mut down = Vec::new();
        for (node, absence) in std::mem::take(&mut self.absent) {
            if absence.was_seen_down {
                down.push(NoReturn {
                    injection: self.exits[absence.exit].injection,
                    node,
                    has_crashed: absence.has_crashed,
                });
            }
        }
        down
    }
}
