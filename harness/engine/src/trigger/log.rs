//! The events and strikes of a run's triggers: the file `strikes.json`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::fault::PlannedInjection;

/// The events that a run's triggers observed, and their strikes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StrikeLog {
    /// The triggered faults that took effect or may have, with their real times, as a plan would
    /// list them.
    pub injections: Vec<PlannedInjection>,
    /// For each triggered injection, a description of the event that fired its trigger.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub events: BTreeMap<u64, String>,
    /// The kinds of events that were rare, by their descriptions.
    pub rare: BTreeMap<String, RareCounts>,
    /// The most updates that a node missed during a fault of a trigger with `until`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog: Option<u64>,
    /// Whether a trigger with `holds` has made faults stay, perhaps beyond the planned time.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_held: bool,
    /// The numbers, from 1, of the triggers that never fired.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unfired: BTreeSet<usize>,
}

/// How often one kind of event came while it was rare, and how often a trigger chose it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RareCounts {
    /// How often the event occurred while it was rare.
    pub seen: u64,
    /// How often the event fired a trigger.
    pub struck: u64,
}

impl StrikeLog {
    /// The file in a run's folder that holds this log.
    pub const FILE: &str = "strikes.json";

    /// The text of the file.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("it is words and numbers") + "\n"
    }
}
