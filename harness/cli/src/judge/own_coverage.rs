//! Which of the user's own assertions and faults some runs have exercised.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_engine::finding::own::Assertions;
use testimony_engine::{Action, InjectionRecord, RunSpec};

/// The coverage of one run, or of all runs of a shard or a campaign.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct OwnCoverage {
    pub(crate) assertions: Assertions,
    /// Whether a hunt has to meet them all.
    requires_assertions: bool,
    /// Whether an SDK has written anything.
    pub(crate) has_sdk: bool,
    /// The declared faults that were never tried.
    pub(crate) untried: BTreeSet<String>,
    /// How often each declared fault that was tried has taken effect.
    pub(crate) faults: BTreeMap<String, u64>,
}

impl OwnCoverage {
    pub(super) fn of(
        plan: &RunSpec,
        injections: &[InjectionRecord],
        assertions: Option<Assertions>,
    ) -> Self {
        let (declared, mut faults) = (plan.declared_faults(), BTreeMap::new());
        for record in injections {
            if let Some((name, ..)) = declared.of(&record.action) {
                *faults.entry(name.to_owned()).or_default() += u64::from(record.verified);
            }
        }
        let names = declared.iter().map(|it| it.0.clone());
        OwnCoverage {
            untried: names.filter(|it| !faults.contains_key(it)).collect(),
            has_sdk: assertions.is_some(),
            assertions: assertions.unwrap_or_default(),
            requires_assertions: plan.keys().findings.require_assertions,
            faults,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == OwnCoverage::default()
    }

    pub(crate) fn extend(&mut self, other: &OwnCoverage) {
        self.assertions.extend(&other.assertions);
        self.requires_assertions |= other.requires_assertions;
        for (name, count) in &other.faults {
            let sum = self.faults.entry(name.clone()).or_default();
            *sum = sum.saturating_add(*count);
        }
        self.has_sdk |= other.has_sdk;
        self.untried.extend(other.untried.iter().cloned());
        self.untried.retain(|it| !self.faults.contains_key(it));
    }

    fn futile_faults(&self) -> impl Iterator<Item = &String> {
        self.faults.iter().filter(|it| *it.1 == 0).map(|it| it.0)
    }

    /// A sentence for each declared fault that keeps its run from passing. A single try under
    /// another fault shows nothing, since that may have cut the node off. Nor do several
    /// transfers under other faults, because a hunt asks for those on purpose behind a cut.
    pub(super) fn faults_in_vain(&self, plan: &RunSpec, all: &[InjectionRecord]) -> Vec<String> {
        // Under the chains of a hunt every try may fail, so only the whole hunt can tell.
        if plan.keys().triggers.iter().any(|it| it.episode.is_some()) {
            return Vec::new();
        }
        let declared = plan.declared_faults();
        let sentence = |name: &String| {
            let is_try =
                |it: &&InjectionRecord| declared.of(&it.action).is_some_and(|it| it.0 == name);
            let tries = Vec::from_iter(all.iter().filter(is_try));
            let first = tries.first()?;
            let is_hindered = |tried: &&InjectionRecord| {
                all.iter().any(|it| {
                    it.verified
                        && it.requested_at <= tried.requested_at
                        && it.ended_at.is_none_or(|end| end > tried.requested_at)
                })
            };
            let may_be_excused =
                tries.len() == 1 || matches!(first.action, Action::Transfer { .. });
            let why = first
                .note
                .as_deref()
                .unwrap_or("the run ended first")
                .trim_end_matches([':', ' ']);
            (!may_be_excused || !tries.iter().all(is_hindered))
                .then(|| format!("The fault `{name}` never took effect: {why}."))
        };
        self.futile_faults().filter_map(sentence).collect()
    }

    /// Why a whole hunt with this coverage is no pass.
    pub(crate) fn gaps(&self) -> Vec<String> {
        let mut gaps = Vec::from_iter(
            self.futile_faults()
                .map(|it| format!("the fault `{it}` never took effect")),
        );
        let assertions = &self.assertions;
        if self.requires_assertions && (assertions.is_empty() || !assertions.unmet().is_empty()) {
            gaps.push(format!(
                "the scenario requires its assertions, and {assertions}"
            ));
        }
        gaps
    }
}
