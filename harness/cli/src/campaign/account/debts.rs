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
    /// Whether no node took over while the hunt measured the failover. No other run makes up for
    /// that: a system that never suspects a silent leader may still replace a killed one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_waited_in_vain: bool,
    /// The judged seeds that a pass needs if the time ends the runs, unless `at_least` has those.
    pub(crate) floor: u64,
    /// The table `hunt.at_least`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) at_least: BTreeMap<HuntCount, u64>,
    /// If present, a pass allows only one thin run in this many.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) thin_share: Option<u64>,
}

impl Debts {
    /// Adds the debts and the payments of another shard, or of another attempt at this one.
    pub(crate) fn add(&mut self, other: &Debts) {
        self.owed.extend(other.owed.iter().cloned());
        self.paid.extend(other.paid.iter().cloned());
        self.has_waited_in_vain |= other.has_waited_in_vain;
        self.floor = self.floor.max(other.floor);
        self.at_least.extend(other.at_least.clone());
        self.thin_share = self.thin_share.and(other.thin_share);
    }

    pub(crate) fn unpaid(&self) -> impl Iterator<Item = &Debt> {
        self.owed.iter().filter(|debt| {
            !self.paid.contains(debt) || (**debt == Debt::Failover && self.has_waited_in_vain)
        })
    }
}
