//! Turns a broken rule into a breach, unless the protocol has switched that rule off.

use crate::replica::Breach;
use crate::replica::guarantees::{Guarantees, Rule};

#[derive(Clone, Debug, Default)]
pub(super) struct Verdicts {
    pub(super) guarantees: Guarantees,
}

impl Verdicts {
    /// `what` is the observation that breaks the rule.
    pub(super) fn fail_if_enabled(&self, rule: Rule, what: String) -> Result<(), Breach> {
        if !self.guarantees.keeps(rule) {
            return Ok(());
        }
        Err(Breach {
            invariant: rule.name(),
            what,
        })
    }
}
