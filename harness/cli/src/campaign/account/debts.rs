//! What a hunt owes, and what the judged runs of one shard have paid.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use testimony_engine::hunt::Debt;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Debts {
    pub(crate) owed: BTreeSet<Debt>,
    pub(crate) paid: BTreeSet<Debt>,
}

impl Debts {
    /// Adds the debts and the payments of another shard, or of another attempt at this one.
    pub(crate) fn add(&mut self, other: &Debts) {
        self.owed.extend(other.owed.iter().cloned());
        self.paid.extend(other.paid.iter().cloned());
    }

    pub(crate) fn unpaid(&self) -> impl Iterator<Item = &Debt> {
        self.owed.difference(&self.paid)
    }
}
