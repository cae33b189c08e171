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
    /// Its number, unique in the plan, from 1. In a scenario all may be absent: then they are
    /// numbered in order.
    #[serde(default)]
    pub id: u64,
    /// When it begins, counted from the beginning of the time of faults.
    #[serde(with = "span::text")]
    pub at: Duration,
    /// How long it is in effect; 0 for what is over at once.
    #[serde(with = "span::text", default)]
    pub duration: Duration,
    /// What it is counted as.
    pub kind: FaultKind,
    /// What is broken.
    pub fault: Fault,
}

impl PlannedInjection {
    /// What a lab is to do now that `leader` leads the cluster of `all`.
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

    /// What to call it: its kind, or what the user calls a fault of their own.
    pub fn name(&self) -> &str {
        match &self.fault {
            Fault::Command { name, .. } => name,
            _ => self.kind.name(),
        }
    }
}
