//! What the shards of a hunt still owe together.

use std::time::Duration;

use testimony_engine::hunt::Debt;
use testimony_engine::plan::HuntCount;
use testimony_report::{RunOutcome, counted};

use super::Results;
use crate::campaign::account::counts::total;
use crate::campaign::account::debts::Debts;
use crate::campaign::subject::Variety;

/// A count that is below its minimum.
pub(super) struct Shortfall {
    what: HuntCount,
    count: u64,
    needed: u64,
}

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
        let (true, Some(debts)) = (self.has_all_shards(), self.debts()) else {
            return Vec::new();
        };
        let mut unpaid = Vec::from_iter(debts.unpaid().cloned());
        unpaid.retain(|debt| !matches!(debt, Debt::Fault(kind) if self.leaves_out(*kind)));
        unpaid
    }

    /// Names the unpaid debts, if there are any. A finding ends the runs, which then owe nothing.
    pub(super) fn unpaid_in_words(&self) -> Option<String> {
        if self.count(RunOutcome::Violation) > 0 {
            return None;
        }
        let unpaid = self.unpaid();
        if unpaid.contains(&Debt::Failover) {
            let advice = if self.debts().is_some_and(|debts| debts.has_waited_in_vain) {
                "if an election takes longer than the hunt has waited, give its time as \
                 `hunt.failover`"
            } else {
                "otherwise allow faults that last longer than an election"
            };
            return Some(format!(
                "no other node took over from a leader that a fault had taken away; if the leader \
                 is fixed, set `require_failover = false`, and {advice}"
            ));
        }

        let debts = Vec::from_iter(unpaid.iter().map(ToString::to_string));
        (!debts.is_empty()).then(|| {
            format!(
                "no judged run had {}; hunt with more seeds or more time, unless the runs that \
                 had that tested too little",
                debts.join(" or ")
            )
        })
    }

    /// The counts that are too low for a pass. A single shard of several has none, since the others
    /// add to them.
    pub(super) fn shortfalls(&self) -> Vec<Shortfall> {
        let (true, Some(debts)) = (self.has_all_shards(), self.debts()) else {
            return Vec::new();
        };
        let mut minimums = debts.at_least;
        if self.has_ended_by_time() {
            let planned = self.sum(|account| account.planned.unwrap_or(u64::MAX));
            minimums
                .entry(HuntCount::Runs)
                .or_insert(debts.floor.min(planned));
        }

        let mut shortfalls = Vec::new();
        for (what, needed) in minimums {
            let count = match what {
                HuntCount::Runs => self.judged(),
                HuntCount::Operations => self.operations(),
                HuntCount::Faults => self.faults(),
                HuntCount::FaultKinds => self.activity().faults.len() as u64,
                HuntCount::Elections => self.activity().failovers,
            };
            if count < needed {
                shortfalls.push(Shortfall {
                    what,
                    count,
                    needed,
                });
            }
        }
        shortfalls
    }

    /// Whether a shard has used up its time before its seeds.
    fn has_ended_by_time(&self) -> bool {
        let mut finished = self.accounts.iter().filter(|account| account.finished);
        finished.any(|account| account.planned.is_none_or(|planned| account.runs < planned))
    }

    /// Names the counts that are too low, and the time in which this pace would reach them. A
    /// finding ends the runs, so that they miss nothing.
    pub(super) fn shortfalls_in_words(&self) -> Option<String> {
        let shortfalls = self.shortfalls();
        if shortfalls.is_empty() || self.count(RunOutcome::Violation) > 0 {
            return None;
        }

        let mut sentences = Vec::new();
        let mut seconds_needed = 0.0;
        for Shortfall {
            what,
            count,
            needed,
        } in shortfalls
        {
            let had = match what {
                HuntCount::Runs => counted(count, "judged seed"),
                HuntCount::Operations => counted(count, "operation"),
                HuntCount::Faults => counted(count, "fault"),
                HuntCount::FaultKinds => counted(count, "kind") + " of faults",
                HuntCount::Elections => counted(count, "election"),
            };
            sentences.push(format!("it had {had}, and a pass needs {needed}"));
            let seconds = self.seconds * needed as f64 / count.max(1) as f64;
            seconds_needed = seconds.max(seconds_needed);
        }

        let advice = if self.has_ended_by_time() {
            let minutes = (seconds_needed / 60.0).ceil().max(1.0);
            let time = Duration::try_from_secs_f64(minutes * 60.0).unwrap_or_default();
            self.subject.caller.how_to_run_for(time)
        } else {
            "give it more seeds".to_owned()
        };
        Some(format!("{}: {advice}", sentences.join("; ")))
    }

    /// How many of the `thin` runs keep the command from passing. Those of a hunt count for
    /// nothing, unless its debts limit their share.
    pub(super) fn decisive_of(&self, thin: u64) -> u64 {
        if self.subject.variety() == Variety::Seeds {
            return thin;
        }
        let Some(share) = self.debts().and_then(|debts| debts.thin_share) else {
            return 0;
        };
        let runs = [
            self.count(RunOutcome::Pass),
            self.first_runs_that(true),
            thin,
        ];
        thin.saturating_sub(total(runs) / share.max(1))
    }
}
