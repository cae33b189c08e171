//! What the shards of a hunt still owe together.

use testimony_engine::hunt::Debt;
use testimony_report::RunOutcome;

use super::Results;
use crate::campaign::account::counts::total;
use crate::campaign::account::debts::Debts;
use crate::campaign::subject::Variety;

/// Before 0.1.7, a hunt did not pass if more than one in this many runs tested too little.
const OLDER_THIN_SHARE: u64 = 5;

impl Results {
    /// The debts of all shards. `None` if none has recorded any.
    fn debts(&self) -> Option<Debts> {
        let mut shards = self.accounts.iter().flat_map(|account| &account.debts);
        let mut all = shards.next()?.clone();
        for debts in shards {
            all.add(debts);
        }
        Some(all)
    }

    /// The debts that no judged run has paid. A single shard of several has none, since another may
    /// pay them.
    pub(super) fn unpaid(&self) -> Vec<Debt> {
        if !self.has_all_shards() {
            return Vec::new();
        }
        if let Some(debts) = self.debts() {
            return debts.unpaid().cloned().collect();
        }

        // An older release has recorded only whether its seeds had faults.
        let accounts = || self.accounts.iter();
        let had_none = accounts().any(|account| account.lacks_faults)
            && accounts().all(|account| account.lacks_faults || account.runs == 0);
        Vec::from_iter(had_none.then_some(Debt::SomeFault))
    }

    /// Names the unpaid debts, if there are any.
    pub(super) fn unpaid_in_words(&self) -> Option<String> {
        let debts = Vec::from_iter(self.unpaid().iter().map(ToString::to_string));
        (!debts.is_empty()).then(|| {
            format!(
                "no judged run had {}; hunt with more seeds or more time, unless the runs that \
                 had that tested too little",
                debts.join(" or ")
            )
        })
    }

    /// How many of the `thin` runs keep the command from passing. Those of a hunt count for
    /// nothing, but an older release's results have no debts to decide by, and keep their outcome.
    pub(super) fn decisive_of(&self, thin: u64) -> u64 {
        if self.subject.variety() == Variety::Seeds {
            return thin;
        }
        if self.debts().is_some() {
            return 0;
        }
        let runs = [
            self.count(RunOutcome::Pass),
            self.first_runs_that(true),
            thin,
        ];
        thin.saturating_sub(total(runs) / OLDER_THIN_SHARE)
    }
}
