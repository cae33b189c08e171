//! `[workload]` and `[nemesis]`, as a scenario or the profile of a target gives them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::fault::{FaultKind, UnknownFaultKind};
use crate::units::span::SpanRange;
use crate::workload::{Mix, WorkloadKind, WorkloadParams};

/// The parameters of a workload, each of which may be left to its default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[expect(
    missing_docs,
    reason = "each field is that of the same name in WorkloadParams"
)]
pub struct WorkloadDraft {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<WorkloadKind>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keys: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations_per_key: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unknowns_per_key: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub roam: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contention: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub burst: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_back: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub final_reads: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offsets: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mix: Option<Mix>,
}

/// The parameters of a nemesis, each of which may be left to its default. In a file it may also be
/// one string, as on the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NemesisDraft {
    /// The kinds of faults to draw. `None` means all that the target supports, and an empty set
    /// means no faults.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kinds: Option<BTreeSet<FaultKind>>,
    /// The relative frequencies of single kinds of faults, which override their defaults.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub weights: BTreeMap<FaultKind, u32>,
    /// How long a fault lasts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration: Option<SpanRange>,
    /// The durations of single kinds of faults, which override `duration`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub durations: BTreeMap<FaultKind, SpanRange>,
    /// How long the cluster is left alone between two faults.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap: Option<SpanRange>,
    /// How often, in percent, the next fault begins while one is still in effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overlap: Option<u32>,
    /// Whether the seed switches some kinds off. By default only if no kinds are named.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub swarm: Option<bool>,
}

impl WorkloadDraft {
    /// This draft, with whatever `over` says in place of what this one says. If `over` names
    /// another kind, the mix of this one is dropped: it may have operations that the other lacks.
    #[must_use]
    pub fn overlay(&self, over: &WorkloadDraft) -> WorkloadDraft {
        let same = over.name.is_none() || over.name == self.name;
        WorkloadDraft {
            name: over.name.or(self.name),
            keys: over.keys.or(self.keys),
            operations_per_key: over.operations_per_key.or(self.operations_per_key),
            unknowns_per_key: over.unknowns_per_key.or(self.unknowns_per_key),
            roam: over.roam.or(self.roam),
            contention: over.contention.or(self.contention),
            burst: over.burst.or(self.burst),
            read_back: over.read_back.or(self.read_back),
            final_reads: over.final_reads.or(self.final_reads),
            offsets: over.offsets.or(self.offsets),
            mix: over.mix.or(if same { self.mix } else { None }),
        }
    }

    /// The workload, with the usual values in the gaps.
    pub fn resolve(&self) -> WorkloadParams {
        let usual = WorkloadParams::of(self.name.unwrap_or_default());
        WorkloadParams {
            name: usual.name,
            keys: self.keys.unwrap_or(usual.keys),
            operations_per_key: self.operations_per_key.unwrap_or(usual.operations_per_key),
            unknowns_per_key: self.unknowns_per_key.unwrap_or(usual.unknowns_per_key),
            roam: self.roam.unwrap_or(usual.roam),
            contention: self.contention.unwrap_or(usual.contention),
            burst: self.burst.unwrap_or(usual.burst),
            read_back: self.read_back.unwrap_or(usual.read_back),
            final_reads: self.final_reads.unwrap_or(usual.final_reads),
            offsets: self.offsets.unwrap_or(usual.offsets),
            mix: self.mix.unwrap_or(usual.mix),
        }
    }
}

impl NemesisDraft {
    /// A nemesis that draws only these kinds of faults.
    pub fn only(kinds: impl IntoIterator<Item = FaultKind>) -> Self {
        NemesisDraft {
            kinds: Some(kinds.into_iter().collect()),
            ..NemesisDraft::default()
        }
    }

    /// Reads `none`, `all`, or kinds with commas between them.
    ///
    /// # Errors
    /// If a word names no kind of fault.
    pub fn from_words(words: &str) -> Result<Self, UnknownFaultKind> {
        match words.trim() {
            "none" => Ok(NemesisDraft::only([])),
            "all" => Ok(NemesisDraft {
                swarm: Some(false),
                ..NemesisDraft::default()
            }),
            list => {
                let kinds: Result<Vec<_>, _> = list
                    .split(',')
                    .map(|word| in_our_words(word.trim()).parse())
                    .collect();
                kinds.map(NemesisDraft::only)
            }
        }
    }

    /// This draft, with whatever `over` says in place of what this one says. If `over` chooses
    /// kinds, those of this one are dropped; how long faults last and lie apart is kept.
    #[must_use]
    pub fn overlay(&self, over: &NemesisDraft) -> NemesisDraft {
        let chooses = over.kinds.is_some() || !over.weights.is_empty() || over.swarm.is_some();
        let choice = if chooses { over } else { self };
        let mut durations = self.durations.clone();
        durations.extend(over.durations.clone());
        NemesisDraft {
            kinds: choice.kinds.clone(),
            weights: choice.weights.clone(),
            duration: over.duration.or(self.duration),
            durations,
            gap: over.gap.or(self.gap),
            overlap: over.overlap.or(self.overlap),
            swarm: choice.swarm,
        }
    }

    /// Whether no faults are asked for.
    pub fn is_none(&self) -> bool {
        self.kinds.as_ref().is_some_and(BTreeSet::is_empty)
    }
}

/// Translates Jepsen's words to kinds that need no leader and no particular size.
fn in_our_words(word: &str) -> &str {
    match word {
        "partition" => FaultKind::Halves.name(),
        "kill" => FaultKind::KillOne.name(),
        "pause" => FaultKind::PauseOne.name(),
        ours => ours,
    }
}

/// The table form of a nemesis in a file.
#[derive(Deserialize)]
#[serde(
    remote = "NemesisDraft",
    deny_unknown_fields,
    default = "NemesisDraft::default"
)]
struct NemesisTable {
    kinds: Option<BTreeSet<FaultKind>>,
    weights: BTreeMap<FaultKind, u32>,
    duration: Option<SpanRange>,
    durations: BTreeMap<FaultKind, SpanRange>,
    gap: Option<SpanRange>,
    overlap: Option<u32>,
    swarm: Option<bool>,
}

impl<'de> Deserialize<'de> for NemesisDraft {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(WordsOrTable)
    }
}

struct WordsOrTable;

impl<'de> Visitor<'de> for WordsOrTable {
    type Value = NemesisDraft;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("`none`, `all`, kinds of faults with commas between them, or a table")
    }

    fn visit_str<E: serde::de::Error>(self, words: &str) -> Result<NemesisDraft, E> {
        NemesisDraft::from_words(words).map_err(E::custom)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<NemesisDraft, A::Error> {
        NemesisTable::deserialize(MapAccessDeserializer::new(map))
    }
}
