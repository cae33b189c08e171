//! The injections as they really happened, with their times: the lines of `injections.jsonl`.

use serde::{Deserialize, Serialize};

use crate::fault::FaultKind;
use crate::fault::action::Action;
use crate::finding::FaultTime;
use crate::plan::Plan;
use crate::proof::EndRecord;
use crate::units::nanos::Nanos;

/// One injection as it happened. Written by the lab, read by reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InjectionRecord {
    /// The injection's number in the plan.
    pub injection: u64,
    /// The injection's kind.
    pub kind: FaultKind,
    /// The action performed.
    pub action: Action,
    /// When the lab was asked to inject the fault.
    pub requested_at: Nanos,
    /// When the injection was verified to be in effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Nanos>,
    /// When the injection's heal was verified; for an instant fault, when it had taken effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Nanos>,
    /// Whether the injection was seen to be in effect. A cut that has held nothing back was not.
    pub verified: bool,
    /// Whether the injection's end was seen.
    pub healed: bool,
    /// A further remark, such as why the injection failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

impl InjectionRecord {
    /// When the fault was asked for, and when it was healed or given up.
    pub fn time(&self, plan: &Plan, ending: Option<&EndRecord>) -> FaultTime {
        let mut until = self.ended_at;
        if let Some(ending) = ending {
            let ended = &ending.observations.excusing_faults_ended;
            until = until.max(ended.get(&self.injection).copied());
        }
        // Without that record, a fault that never took effect was given up at its time limit.
        if until.is_none() && !self.verified && (self.healed || self.action.is_instant()) {
            until = Some(self.requested_at + plan.verify_timeout);
        }
        FaultTime {
            kind: self.kind,
            from: self.requested_at,
            until,
        }
    }

    /// The name of its kind, or the user's name for a fault of their own.
    pub fn name(&self) -> &str {
        match &self.action {
            Action::Command { name, .. } | Action::Once { name, .. } => name,
            _ => self.kind.name(),
        }
    }
}
