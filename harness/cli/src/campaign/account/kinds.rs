//! Counts a hunt's judged runs by their kind.
//!
//! Faults, workloads and settings are dealt at random, so every hunt has the same chance of them.
//! The kinds of its runs instead depend on how long a hunt lasts, and on its machine.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use testimony_engine::hunt::Length;

use super::counts::{Counts, add_all};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RunKind {
    /// `None` if the scenario fixes the length, or a simulation draws it at random.
    pub(crate) length: Option<Length>,
    pub(crate) has_breakpoints: bool,
    pub(crate) has_large_values: bool,
    /// Whether the run was in real time, although its hunt is in the virtual lab.
    pub(crate) is_in_real_time: bool,
}

/// The judged runs of one kind.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct KindRuns {
    pub(crate) kind: RunKind,
    pub(crate) judged: u64,
    pub(crate) passed: u64,
    /// The findings that runs count for, by signature.
    pub(crate) findings: BTreeMap<String, Sighting>,
    /// For each signature, how many runs showed it but were grouped under another finding.
    pub(crate) further_signatures: Counts,
}

/// The runs of one hunt that had one finding.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Sighting {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) kind: String,
    pub(crate) runs: u64,
    /// How many of the finding's runs each entry of `hunt.known` covered.
    #[serde(skip_serializing_if = "Counts::is_empty")]
    pub(crate) known: Counts,
}

/// One entry for each kind, in their order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct RunsByKind(Vec<KindRuns>);

impl RunKind {
    /// Whether a run of this kind can show what one of the `other` kind has shown.
    pub(crate) fn stands_for(self, other: RunKind) -> bool {
        (self.length == other.length || self.length.is_none())
            && self.is_in_real_time == other.is_in_real_time
            && (self.has_breakpoints || !other.has_breakpoints)
            && (self.has_large_values || !other.has_large_values)
    }
}

impl fmt::Display for RunKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(length) = self.length {
            write!(f, "{} ", length.name())?;
        }
        f.write_str("runs")?;
        if self.has_large_values {
            f.write_str(" of large values")?;
        }
        if self.has_breakpoints {
            f.write_str(" with breakpoints")?;
        }
        if self.is_in_real_time {
            f.write_str(" in real time")?;
        }
        Ok(())
    }
}

impl RunsByKind {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &KindRuns> {
        self.0.iter()
    }

    pub(crate) fn entry(&mut self, kind: RunKind) -> &mut KindRuns {
        let place = self.0.partition_point(|runs| runs.kind < kind);
        if self.0.get(place).is_none_or(|runs| runs.kind != kind) {
            self.0.insert(
                place,
                KindRuns {
                    kind,
                    ..KindRuns::default()
                },
            );
        }
        &mut self.0[place]
    }

    pub(crate) fn add(&mut self, other: &RunsByKind) {
        for more in other.iter() {
            let sum = self.entry(more.kind);
            sum.judged = sum.judged.saturating_add(more.judged);
            sum.passed = sum.passed.saturating_add(more.passed);
            add_all(&mut sum.further_signatures, &more.further_signatures);
            for (signature, sighting) in &more.findings {
                let own = sum.findings.entry(signature.clone()).or_default();
                own.runs = own.runs.saturating_add(sighting.runs);
                add_all(&mut own.known, &sighting.known);
            }
        }
    }

    /// Takes the findings that only another attempt at the same seeds has had.
    pub(crate) fn adopt_findings(&mut self, attempt: &RunsByKind) {
        for other in attempt.iter() {
            let own = self.entry(other.kind);
            own.judged = own.judged.max(other.judged);
            for (signature, sighting) in &other.findings {
                if !own.findings.contains_key(signature) {
                    own.findings.insert(signature.clone(), sighting.clone());
                    own.passed = own.passed.saturating_sub(sighting.runs);
                }
            }
            for (signature, runs) in &other.further_signatures {
                own.further_signatures
                    .entry(signature.clone())
                    .or_insert(*runs);
            }
        }
    }

    /// The lengths that no run had, if the runs differ in length.
    pub(crate) fn missing_lengths(&self) -> Vec<Length> {
        let had = Vec::from_iter(self.iter().filter_map(|runs| runs.kind.length));
        if had.is_empty() {
            return Vec::new();
        }
        Vec::from_iter(
            Length::ALL
                .into_iter()
                .filter(|length| !had.contains(length)),
        )
    }
}
