//! Which of the user's own assertions and faults some runs have exercised.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_engine::finding::own::Assertions;
use testimony_engine::{InjectionRecord, Plan};
use testimony_report::own_fault_name;

/// The coverage of one run, or of all runs of a shard or a campaign.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct OwnCoverage {
    pub(crate) assertions: Assertions,
    /// Whether a hunt passes only if it meets every assertion.
    requires_assertions: bool,
    /// Whether the system has reported anything through an SDK for assertions.
    pub(crate) has_sdk: bool,
    /// The declared faults that were never tried.
    pub(crate) untried: BTreeSet<String>,
    /// How often each declared fault that was tried has taken effect.
    pub(crate) faults: BTreeMap<String, u64>,
}

impl OwnCoverage {
    pub(super) fn of(
        plan: &Plan,
        injections: &[InjectionRecord],
        assertions: Option<Assertions>,
    ) -> Self {
        let declared = plan.declared_faults();
        let mut faults = BTreeMap::new();
        for record in injections {
            if let Some(name) = own_fault_name(plan, &record.action) {
                *faults.entry(name).or_default() += u64::from(record.verified);
            }
        }
        let names = declared.iter().map(|(name, _)| name.clone());
        OwnCoverage {
            untried: names.filter(|name| !faults.contains_key(name)).collect(),
            has_sdk: assertions.is_some(),
            assertions: assertions.unwrap_or_default(),
            requires_assertions: plan.keys.findings.require_assertions,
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
        self.untried.retain(|name| !self.faults.contains_key(name));
    }

    fn faults_without_effect(&self) -> impl Iterator<Item = &String> {
        self.faults
            .iter()
            .filter(|(_, count)| **count == 0)
            .map(|(name, _)| name)
    }

    /// Why a whole hunt with this coverage is no pass.
    pub(crate) fn gaps(&self) -> Vec<String> {
        let mut gaps = Vec::from_iter(
            self.faults_without_effect()
                .map(|name| format!("the fault `{name}` never took effect")),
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
