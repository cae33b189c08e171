//! The parameters of a fault schedule: weights per kind of fault, spans, overlap.

use std::collections::BTreeMap;

use crate::fault::FaultKind;
use crate::scenario::Aim;
use crate::units::span::SpanRange;

/// The parameters from which a schedule is drawn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NemesisParams {
    /// How often each kind is drawn, relative to the others. An absent kind, or one of weight 0, is
    /// not drawn. Empty: no faults.
    pub weights: BTreeMap<FaultKind, u32>,
    /// How long a fault lasts.
    pub duration: SpanRange,
    /// The durations of single kinds of faults, which override `duration`.
    pub durations: BTreeMap<FaultKind, SpanRange>,
    /// How long the cluster is left alone between two faults.
    pub gap: SpanRange,
    /// How often, in percent, the next fault begins while one is still in effect.
    pub overlap: u32,
    /// Whether the seed switches some kinds off and varies the weights of the others.
    pub swarm: bool,
    /// The user-defined faults, each with the node that it aims at.
    pub commands: Vec<(String, Aim)>,
}

impl NemesisParams {
    /// How often a kind is drawn, unless the scenario gives it a weight.
    pub fn default_weight(kind: FaultKind) -> u32 {
        kind.row().weight
    }

    /// These kinds with their usual weights and spans.
    pub fn of(kinds: impl IntoIterator<Item = FaultKind>) -> Self {
        NemesisParams {
            weights: kinds
                .into_iter()
                .map(|kind| (kind, Self::default_weight(kind)))
                .collect(),
            duration: SpanRange::millis(500, 3_000),
            durations: BTreeMap::new(),
            gap: SpanRange::millis(300, 1_200),
            overlap: 30,
            swarm: true,
            commands: Vec::new(),
        }
    }
}
