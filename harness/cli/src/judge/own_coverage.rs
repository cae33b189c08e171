//! Which of the user's own assertions and faults some runs have exercised.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_engine::finding::own::Assertions;
use testimony_engine::{InjectionRecord, RunSpec};
use testimony_report::own_fault_name;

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
            if let Some(name) = own_fault_name(plan, &record.action) {
                *faults.entry(name).or_default() += u64::from(record.verified);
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
