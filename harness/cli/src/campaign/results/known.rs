//! The runs of a hunt that showed a cause which its scenario knows already.

use std::collections::BTreeMap;

use testimony_report::{RunOutcome, counted};

use super::Results;

impl Results {
    /// How many runs of all shards had each known cause.
    pub(crate) fn known(&self) -> BTreeMap<&str, u64> {
        let mut all = BTreeMap::<&str, u64>::new();
        for (cause, runs) in self.accounts.iter().flat_map(|it| &it.known) {
            let sum = all.entry(cause).or_default();
            *sum = sum.saturating_add(*runs);
        }
        all
    }

    pub(crate) fn known_in_words(&self) -> impl Iterator<Item = String> {
        self.known().into_iter().map(|(cause, runs)| {
            format!(
                "`{cause}` showed in {}, where it may hide other bugs",
                counted(runs, "run")
            )
        })
    }

    /// Says so if the known causes have left no run to pass.
    pub(super) fn hidden_by_known(&self) -> Option<String> {
        let is_hidden = self.count(RunOutcome::Pass) == 0 && !self.known().is_empty();
        is_hidden
            .then(|| "no run passed without a known cause, so nothing else was tested".to_owned())
    }
}
