//! Turns a broken rule into a breach, unless the protocol has switched that rule off.

use crate::replica::Breach;
use crate::replica::guarantees::{Guarantees, Rule};

#[derive(Clone, Debug, Default)]
pub(super) struct EnabledRules {
    pub(super) guarantees: Guarantees,
}

impl EnabledRules {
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
