//! `[[findings.excuses]]`: what a system does not promise under some kinds of faults.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use super::record::FindingKind;
use crate::fault::FaultKind;
use crate::proof::Excuse;
use crate::units::nanos::Nanos;
use crate::units::span;

/// Says that some kinds of faults excuse some kinds of findings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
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
    /// The word for findings of this kind about nodes, if a scenario can excuse them.
    pub fn for_nodes(kind: FindingKind) -> Option<Self> {
        match kind {
            FindingKind::Crash => Some(Excusable::Crash),
            FindingKind::Panic => Some(Excusable::Panic),
            FindingKind::Log => Some(Excusable::Log),
            FindingKind::Stall => Some(Excusable::Stall),
            FindingKind::Divergence => Some(Excusable::Divergence),
            FindingKind::TwoLeaders => Some(Excusable::TwoLeaders),
            _ => None,
        }
    }

    /// Whether the finding is a wrong answer in the history.
    pub fn is_of_history(self) -> bool {
        matches!(self, Excusable::LostWrites | Excusable::StaleReads)
    }
}

impl FaultExcuse {
    /// Whether a fault of this kind brings the excuse into force.
    pub fn applies_to(&self, kind: FaultKind) -> bool {
        kind.is_among(&self.faults)
    }
}

/// When a fault was asked for, and when it was healed or given up.
#[derive(Clone, Copy, Debug)]
pub struct FaultTime {
    /// The kind of the fault.
    pub kind: FaultKind,
    /// When it was asked for.
    pub from: Nanos,
    /// When it ended, if it has.
    pub until: Option<Nanos>,
}

/// The end of an excuse whose fault has not ended.
const NEVER: Nanos = Nanos(u64::MAX);

/// The times in which these faults excuse a finding, in order and apart. It serves the nodes while
/// the run goes on, and the history afterwards.
pub fn excused_times(
    finding: Excusable,
    excuses: &[FaultExcuse],
    faults: &[FaultTime],
) -> Vec<Range<Nanos>> {
    let mut times = Vec::new();
    for excuse in excuses
        .iter()
        .filter(|excuse| excuse.findings.contains(&finding))
    {
        for fault in faults.iter().filter(|fault| excuse.applies_to(fault.kind)) {
            times.push(fault.from..fault.until.map_or(NEVER, |end| end + excuse.aftermath));
        }
    }
    times.sort_by_key(|time| time.start);

    let mut joined: Vec<Range<Nanos>> = Vec::new();
    for time in times {
        match joined.last_mut() {
            Some(last) if time.start <= last.end => last.end = last.end.max(time.end),
            _ => joined.push(time),
        }
    }
    joined
}

/// What the faults of a run excuse, as the run goes on.
#[derive(Clone, Debug, Default)]
pub(super) struct ExcusesInForce {
    excuses: Vec<FaultExcuse>,
    /// The faults that may still matter, by their injection.
    faults: BTreeMap<u64, FaultTime>,
    /// The latest time in which each finding was excused.
    latest: BTreeMap<Excusable, Range<Nanos>>,
}

impl ExcusesInForce {
    pub(super) fn new(excuses: Vec<FaultExcuse>) -> Self {
        ExcusesInForce {
            excuses,
            ..ExcusesInForce::default()
        }
    }

    pub(super) fn begin(&mut self, now: Nanos, injection: u64, kind: FaultKind) {
        if !self.excuses.iter().any(|excuse| excuse.applies_to(kind)) {
            return;
        }
        if self.latest.values().all(|time| time.end < now) {
            self.faults.clear();
        }
        self.faults.insert(
            injection,
            FaultTime {
                kind,
                from: now,
                until: None,
            },
        );
        self.derive_times();
    }

    /// The injections that have an excuse, and have not ended.
    pub(super) fn unended(&self) -> Vec<u64> {
        self.faults
            .iter()
            .filter(|(_, fault)| fault.until.is_none())
            .map(|(injection, _)| *injection)
            .collect()
    }

    pub(super) fn end(&mut self, now: Nanos, injection: u64) {
        if let Some(fault) = self.faults.get_mut(&injection) {
            fault.until = Some(now);
            self.derive_times();
        }
    }

    fn derive_times(&mut self) {
        let faults: Vec<FaultTime> = self.faults.values().copied().collect();
        for &finding in self.excuses.iter().flat_map(|excuse| &excuse.findings) {
            if let Some(time) = excused_times(finding, &self.excuses, &faults).pop() {
                self.latest.insert(finding, time);
            }
        }
    }

    /// Whether a fault that is in effect excuses the finding.
    pub(super) fn is_open(&self, finding: Excusable) -> bool {
        self.until(finding) == NEVER
    }

    /// Until when the finding is excused.
    pub(super) fn until(&self, finding: Excusable) -> Nanos {
        self.latest
            .get(&finding)
            .map_or(Nanos::ZERO, |time| time.end)
    }

    pub(super) fn cover(&self, finding: Excusable, now: Nanos) -> bool {
        now < self.until(finding)
    }

    /// The excuse for the finding at this time, if there is one.
    pub(super) fn excuse(&self, finding: Excusable, now: Nanos) -> Option<Excuse> {
        self.cover(finding, now).then_some(Excuse::ExcusingFault)
    }

    /// The kinds of faults whose last excuse has not been followed by enough time to judge: its own
    /// `for`, and at least half of the time that it covered. While such a fault is still in effect,
    /// another may join it.
    pub(super) fn too_soon(&self, now: Nanos) -> Vec<FaultKind> {
        let mut kinds = Vec::new();
        for excuse in &self.excuses {
            for time in excuse
                .findings
                .iter()
                .filter_map(|finding| self.latest.get(finding))
            {
                let rest = excuse.aftermath.max(time.end.since(time.start) / 2);
                if time.end != NEVER && now < time.end + rest {
                    kinds.extend(&excuse.faults);
                }
            }
        }
        kinds
    }
}
