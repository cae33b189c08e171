//! `[[findings.excuses]]`: what a system does not promise under some kinds of faults.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use crate::fault::FaultKind;
use crate::units::nanos::Nanos;
use crate::units::span;

/// Says that some kinds of faults excuse some kinds of findings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FaultExcuse {
    /// The kinds of faults. Each stands for all kinds that do the same to a node.
    #[serde(deserialize_with = "not_empty")]
    pub faults: Vec<FaultKind>,
    /// The kinds of findings that they excuse.
    #[serde(deserialize_with = "not_empty")]
    pub findings: Vec<Excusable>,
    /// How long after its heal a fault still excuses them.
    #[serde(rename = "for", with = "span::text", default = "usual_aftermath")]
    pub aftermath: Duration,
}

/// The kinds of findings that a fault can excuse. Later releases may add more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Excusable {
    /// Any update from before the end of the excuse may be lost.
    LostWrites,
    /// Reads are not judged.
    StaleReads,
    /// A node may end by itself, and is started again.
    Crash,
    /// A node may log a panic.
    Panic,
    /// A node may log a line of `findings.log`.
    Log,
    /// A connected majority need not serve.
    Stall,
    /// Replicas may differ.
    Divergence,
    /// Two nodes may lead in one term.
    TwoLeaders,
}

fn usual_aftermath() -> Duration {
    Duration::from_secs(1)
}

fn not_empty<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Vec<T>, D::Error> {
    let list = Vec::deserialize(from)?;
    if list.is_empty() {
        let why = "an excuse needs at least one of `faults` and one of `findings`";
        return Err(D::Error::custom(why));
    }
    Ok(list)
}

impl Excusable {
    /// Whether the finding is a wrong answer in the history.
    #[doc(hidden)]
    pub fn is_of_history(self) -> bool {
        matches!(self, Excusable::LostWrites | Excusable::StaleReads)
    }
}

impl FaultExcuse {
    /// Whether a fault of this kind brings the excuse into force. Related kinds do too, since a
    /// hunt records its strikes under kinds that the user has not named.
    #[doc(hidden)]
    pub fn applies_to(&self, kind: FaultKind) -> bool {
        let is_named = |kind: &FaultKind| self.faults.contains(kind);
        is_named(&kind) || kind.alike().iter().any(is_named)
    }
}

/// What the faults of a run excuse, as the run goes on.
#[derive(Clone, Debug, Default)]
pub(super) struct ExcusesInForce {
    /// The excuses of each fault that is in effect, by its injection.
    open: BTreeMap<u64, Vec<FaultExcuse>>,
    /// Until when the healed faults excuse each finding.
    until: BTreeMap<Excusable, Nanos>,
}

impl ExcusesInForce {
    pub(super) fn begin(&mut self, injection: u64, kind: FaultKind, all: &[FaultExcuse]) {
        let own = Vec::from_iter(all.iter().filter(|excuse| excuse.applies_to(kind)).cloned());
        if !own.is_empty() {
            self.open.insert(injection, own);
        }
    }

    pub(super) fn end(&mut self, now: Nanos, injection: u64) {
        for excuse in self.open.remove(&injection).unwrap_or_default() {
            for finding in BTreeSet::from_iter(excuse.findings) {
                let until = self.until.entry(finding).or_default();
                *until = (*until).max(now + excuse.aftermath);
            }
        }
    }

    /// Whether a fault that is in effect excuses the finding.
    pub(super) fn is_open(&self, finding: Excusable) -> bool {
        let mut open = self.open.values().flatten();
        open.any(|excuse| excuse.findings.contains(&finding))
    }

    /// Until when the healed faults excuse the finding.
    pub(super) fn until(&self, finding: Excusable) -> Nanos {
        self.until.get(&finding).copied().unwrap_or_default()
    }

    pub(super) fn cover(&self, finding: Excusable, now: Nanos) -> bool {
        self.is_open(finding) || now < self.until(finding)
    }
}
