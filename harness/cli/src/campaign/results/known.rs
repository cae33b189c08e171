//! Counts the runs of a hunt that hit a bug which the scenario lists in `hunt.known`.

use std::collections::BTreeMap;

use testimony_report::{RunOutcome, counted};

use super::Results;
use crate::campaign::account::cause::Cause;
use crate::campaign::account::counts::{Counts, add_all, total};

impl Results {
    pub(crate) fn known_causes(&self) -> Vec<Cause> {
        Cause::grouped(
            self.accounts
                .iter()
                .flat_map(|account| &account.known_causes),
        )
    }

    /// How many runs of all shards each entry of `hunt.known` has covered.
    pub(crate) fn known(&self) -> Counts {
        let mut counts = Counts::new();
        let mut causes_by_entry: BTreeMap<&str, Vec<&Cause>> = BTreeMap::new();
        for account in &self.accounts {
            add_all(&mut counts, &account.known);
            for cause in &account.known_causes {
                if let Some(known) = &cause.known {
                    causes_by_entry.entry(&known.entry).or_default().push(cause);
                }
            }
        }

        // Every shard makes the same first runs, which count only once.
        for (entry, causes) in causes_by_entry {
            let with_repeats = total(causes.iter().map(|cause| cause.count));
            let repeats = with_repeats.saturating_sub(Cause::count_all(causes));
            if let Some(runs) = counts.get_mut(entry) {
                *runs = runs.saturating_sub(repeats);
            }
        }
        counts
    }

    pub(crate) fn known_runs(&self) -> u64 {
        total(self.known().into_values())
    }

    pub(crate) fn known_in_words(&self) -> impl Iterator<Item = String> {
        self.known().into_iter().map(|(cause, runs)| {
            format!(
                "`{cause}` showed in {}, where it may hide other bugs",
                counted(runs, "run")
            )
        })
    }

    /// A reason against a pass, if runs had known causes and no run passed.
    pub(super) fn hidden_by_known(&self) -> Option<String> {
        let is_hidden = self.count(RunOutcome::Pass) == 0 && !self.known().is_empty();
        is_hidden
            .then(|| "no run passed without a known cause, so nothing else was tested".to_owned())
    }
}
