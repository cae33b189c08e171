//! Decides which passes count against a finding: those of the kinds of runs that have shown it.

use std::collections::BTreeMap;

use crate::campaign::account::counts::total;
use crate::campaign::account::kinds::{RunKind, RunsByKind};
use crate::judge::rate::{RUNS_MAX, Rate};

/// A finding's rate in each kind of run that has shown it.
pub(super) struct KindRates(pub(super) BTreeMap<RunKind, Rate>);

impl KindRates {
    pub(super) fn pooled(&self) -> Rate {
        self.0.values().copied().fold(Rate::default(), Rate::and)
    }

    /// How many passes at the pooled rate these runs are worth. A kind with a lower rate counts in
    /// proportion. Otherwise one hit in a short run would let short runs refute a bug of long ones.
    pub(super) fn passes_in(&self, kinds: &RunsByKind) -> u64 {
        let pooled = self.pooled();
        let mut worth = Vec::new();
        for runs in kinds.iter() {
            let Some(rate) = self.rate_for(runs.kind) else {
                continue;
            };
            let weighted = u128::from(runs.passed) * u128::from(rate.hits * pooled.runs)
                / u128::from(rate.runs * pooled.hits).max(1);
            worth.push(runs.passed.min(weighted.try_into().unwrap_or(u64::MAX)));
        }
        total(worth).min(RUNS_MAX)
    }

    /// Says which kinds count, if a hunt has had only others.
    pub(super) fn lack_in(&self, kinds: &RunsByKind) -> Option<String> {
        let has_one = kinds.iter().any(|runs| self.rate_for(runs.kind).is_some());
        if has_one || kinds.is_empty() || self.0.is_empty() {
            return None;
        }
        let counted = Vec::from_iter(self.0.keys().map(RunKind::to_string));
        Some(format!(
            "its kinds of runs: it had no {}",
            counted.join(" or ")
        ))
    }

    fn rate_for(&self, kind: RunKind) -> Option<Rate> {
        if let Some(rate) = self.0.get(&kind) {
            return Some(*rate);
        }
        let (_, rate) = self.0.iter().find(|(shown, _)| kind.stands_for(**shown))?;
        Some(*rate)
    }
}
