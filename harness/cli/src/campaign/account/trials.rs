//! The runs that a hunt has started, and that count neither as a seed nor as a first run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Why another run is counted in the place of a trial.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum TrialKind {
    RefusedValue,
    RefusedCall,
    TooFast,
    UnusableLab,
    Repeat,
    Thin,
    #[serde(rename = "control")]
    Baseline,
    Unfinished,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Trials(BTreeMap<TrialKind, TrialGroup>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct TrialGroup {
    runs: u64,
    /// The name of the first of these runs, and how it ended.
    first: String,
}

impl Trials {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn has(&self, kind: TrialKind) -> bool {
        self.0.contains_key(&kind)
    }

    pub(crate) fn count(&mut self, kind: TrialKind, runs: u64, first: String) {
        let group = self.0.entry(kind).or_insert(TrialGroup { runs: 0, first });
        group.runs = group.runs.saturating_add(runs);
    }

    pub(crate) fn add(&mut self, other: &Trials) {
        for (kind, group) in &other.0 {
            self.count(*kind, group.runs, group.first.clone());
        }
    }

    pub(crate) fn in_words(&self) -> impl Iterator<Item = String> {
        self.0
            .iter()
            .map(|(kind, group)| format!("{} {}", group.runs, kind.in_words()))
    }
}

impl TrialKind {
    fn in_words(self) -> &'static str {
        match self {
            TrialKind::RefusedValue => {
                "whose large value was refused, so large values were not tested"
            }
            TrialKind::RefusedCall => "in which the lab had to refuse a system call",
            TrialKind::TooFast => "at a rate that was too high",
            TrialKind::UnusableLab => "in a lab where the system does not answer",
            TrialKind::Repeat => "to see whether a symptom recurs",
            TrialKind::Thin => "that tested too little, and gave way to a longer run",
            TrialKind::Baseline => "to see whether a symptom needs faults",
            TrialKind::Unfinished => "that ran out of time before the seeds",
        }
    }
}
