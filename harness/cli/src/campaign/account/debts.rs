//! What a hunt owes, and what the judged runs of one shard have paid.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use testimony_engine::hunt::Debt;
use testimony_engine::plan::HuntCount;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Debts {
    pub(crate) owed: BTreeSet<Debt>,
    pub(crate) paid: BTreeSet<Debt>,
    /// Whether a failover is owed once a run has missed one.
    pub(crate) requires_failover: bool,
    /// The judged seeds that a pass needs if the time ends the runs, unless `at_least` has those.
    pub(crate) floor: u64,
    /// The table `hunt.at_least`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) at_least: BTreeMap<HuntCount, u64>,
}

impl Debts {
    /// Adds the debts and the payments of another shard, or of another attempt at this one. The
    /// minimums follow from the scenario, and so are equal in both.
    pub(crate) fn add(&mut self, other: &Debts) {
        self.owed.extend(other.owed.iter().cloned());
        self.paid.extend(other.paid.iter().cloned());
    }

    pub(crate) fn unpaid(&self) -> impl Iterator<Item = &Debt> {
        self.owed.difference(&self.paid)
    }
}
