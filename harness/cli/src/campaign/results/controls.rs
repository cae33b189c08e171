//! What the controls of a hunt's shards come to together.

use std::collections::BTreeMap;

use testimony_engine::FaultKind;
use testimony_engine::hunt::{Control, ControlOutcome};

use super::Results;

impl Results {
    /// The outcome of each control that a shard has made.
    pub(crate) fn controls(&self) -> BTreeMap<Control, ControlOutcome> {
        let facts = self.hunt_facts();
        facts.map(|facts| facts.controls).unwrap_or_default()
    }

    /// A sentence for each control that has failed. One shard is enough to show that.
    pub(crate) fn failed_controls(&self) -> Vec<String> {
        let mut controls = self.controls();
        controls.retain(|_, outcome| matches!(outcome, ControlOutcome::Failed { .. }));
        controls
            .iter()
            .map(|(control, outcome)| in_words(*control, outcome))
            .collect()
    }

    /// Whether a control has shown that the system has no use for what this fault hits.
    pub(super) fn leaves_out(&self, kind: FaultKind) -> bool {
        self.controls().iter().any(|(control, outcome)| {
            control.covers(kind) && matches!(outcome, ControlOutcome::LeftOut { .. })
        })
    }
}

/// Says what a control has shown.
pub(crate) fn in_words(control: Control, outcome: &ControlOutcome) -> String {
    let (faults, held) = match control {
        Control::Cut => ("faults of links", "no value crossed a full cut"),
        Control::Wipe => ("faults of disks", "no value outlived an emptied {data}"),
    };
    match outcome {
        ControlOutcome::Held => held.to_owned(),
        ControlOutcome::Unchecked { why } => format!("whether {faults} reach the system: {why}"),
        ControlOutcome::LeftOut { why } => format!("{faults}: {why}"),
        ControlOutcome::Failed { why } => format!("{faults} do not reach the system: {why}"),
    }
}
