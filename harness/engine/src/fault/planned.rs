//! A fault with its place in the schedule.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::action::Action;
use super::{Fault, FaultKind, Unresolved};
use crate::cluster::node::NodeName;
use crate::units::span;

/// One fault of the schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedInjection {
    /// The injection's number, unique in the plan, from 1. In a scenario all may be absent: then
    /// they are numbered in order.
    #[serde(default)]
    pub id: u64,
    /// When the injection begins, counted from the beginning of the time of faults.
    #[serde(with = "span::text")]
    pub at: Duration,
    /// How long the injection is in effect; 0 for what is over at once.
    #[serde(with = "span::text", default)]
    pub duration: Duration,
    /// The kind under which the injection is counted.
    pub kind: FaultKind,
    /// The fault to inject.
    pub fault: Fault,
}

impl PlannedInjection {
    /// Resolves the injection to an action, given the nodes and their current leader.
    pub(crate) fn resolve(
        &self,
        all: &[NodeName],
        leader: Option<&NodeName>,
    ) -> Result<Action, Unresolved> {
        Ok(match (self.kind, self.fault.resolve(all, leader)?) {
            // Plans state an upgrade as a kill of this kind.
            (FaultKind::RollingUpgrade, Action::Kill { nodes }) => Action::Upgrade { nodes },
            (_, action) => action,
        })
    }

    /// The name of its kind, or the user's name for a fault of their own.
    pub fn name(&self) -> &str {
        match &self.fault {
            Fault::Command { name, .. } | Fault::Once { name, .. } => name,
            _ => self.kind.name(),
        }
    }
}
