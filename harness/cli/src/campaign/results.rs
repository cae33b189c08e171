//! The ledger of many runs: an account for each shard, and the outcome that they come to.

pub(crate) mod controls;
mod counting;
mod estimated_kinds;
mod file;
mod known;
mod owing;
mod sums;

use std::collections::BTreeMap;

use testimony_report::{RunOutcome, counted};

use crate::answer::NextStep;
use crate::campaign::account::Account;
use crate::campaign::account::cause::Found;
use crate::campaign::account::record::HuntRecord;
use crate::campaign::decision::{Ruling, RunCounts};
use crate::campaign::schedule::{Part, RunId, Seeds};
use crate::campaign::subject::{Subject, Variety};

/// The most violations that are listed one by one. The causes count all, and have all their seeds.
const LISTED: usize = 100_000;
/// The most broken or undecided runs that are listed one by one.
const TROUBLES_TOLD: usize = 10;
/// The most different panics that are reported.
const PANICS_KEPT: usize = 10;

/// The results of all runs of one or more shards.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Results {
    pub(crate) subject: Subject,
    /// The wall-clock time that the runs took.
    pub(crate) seconds: f64,
    /// Each shard's run counts and causes of failure, in shard order.
    pub(crate) accounts: Vec<Account>,
    /// The runs with a violation, up to [`LISTED`] of them.
    pub(crate) findings: BTreeMap<RunId, Found>,
    /// Why the first broken or undecided runs did not pass, by seed.
    pub(crate) troubles: BTreeMap<u64, String>,
    /// Whether these results are meant to cover the whole campaign, so that an absent shard counts
    /// as missing.
    pub(crate) is_whole: bool,
    /// Further reasons against a pass, each with the outcome that it forces.
    pub(crate) doubts: Vec<ForcedOutcome>,
    /// What happened to shards and changes no outcome, such as an attempt that was killed.
    pub(crate) notes: Vec<String>,
    /// The hunts that this one is compared with, the oldest first. `None` if none were asked for.
    pub(crate) earlier: Option<Vec<HuntRecord>>,
    /// The command that goes on if the runs pass. Only the process that made them knows it.
    pub(crate) after_pass: Option<NextStep>,
}

/// A reason outside the accounts why a campaign's outcome is at least as bad as `outcome`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ForcedOutcome {
    pub(crate) outcome: RunOutcome,
    pub(crate) why: String,
}

impl Results {
    /// The empty results of a shard that has not begun.
    pub(crate) fn new(subject: Subject, seeds: &Seeds) -> Self {
        Results {
            subject,
            accounts: vec![Account::new(seeds.part(), seeds.planned())],
            ..Results::default()
        }
    }

    /// The account of the shard that this process runs.
    pub(crate) fn own(&mut self) -> &mut Account {
        self.accounts.first_mut().expect("`new` has made one")
    }

    /// Whether these results stand for the whole campaign, and not for a single shard of several.
    fn has_all_shards(&self) -> bool {
        self.is_whole || self.accounts.iter().all(|account| account.part.of == 1)
    }

    /// The reasons why a hunt covered too little to pass. Empty for a single shard of several,
    /// which does not see the whole coverage.
    pub(crate) fn gaps(&self) -> Vec<String> {
        let mut gaps = self.gaps_in_coverage();
        gaps.extend(self.shortfalls_in_words());
        gaps.extend(self.unpaid_in_words());
        gaps
    }

    fn gaps_in_coverage(&self) -> Vec<String> {
        if !self.has_all_shards() || self.subject.variety() == Variety::Seeds {
            return Vec::new();
        }
        let gaps = self.coverage().gaps().into_iter();
        gaps.chain(self.hidden_by_known()).collect()
    }

    /// Adds a violation to `findings`. Of two entries for the same run, the one with a recording is
    /// kept.
    pub(crate) fn list(&mut self, found: Found) {
        let id = found.id();
        let is_late = |(last, _): (&RunId, _)| id > *last;
        if self.findings.len() >= LISTED && self.findings.last_key_value().is_some_and(is_late) {
            return;
        }
        let known = self.findings.get(&id);
        if known.is_none_or(|known| (&known.folder, &known.what) < (&found.folder, &found.what)) {
            self.findings.insert(id, found);
        }
        if self.findings.len() > LISTED {
            self.findings.pop_last();
        }
    }

    /// Records why a seed was broken or undecided. Only the lowest seeds are kept.
    pub(crate) fn list_trouble(&mut self, seed: u64, why: String) {
        let known = self.troubles.entry(seed).or_default();
        *known = why.max(std::mem::take(known));
        if self.troubles.len() > TROUBLES_TOLD {
            self.troubles.pop_last();
        }
    }

    /// Applies `change` to every listed run and example. If it returns true, the run's command is
    /// rebuilt.
    fn change_runs(&mut self, change: &dyn Fn(&mut Found) -> bool) {
        let causes = self.accounts.iter_mut().flat_map(Account::all_causes_mut);
        let examples = causes.map(|cause| &mut cause.smallest);
        for found in examples.chain(self.findings.values_mut()) {
            if change(found) {
                found.command = self.subject.repeat_command(found);
            }
        }
    }

    /// Applies `change` to every entry for this run, and rebuilds its command.
    pub(crate) fn change_run(&mut self, id: RunId, change: &dyn Fn(&mut Found)) {
        let causes = self.accounts.iter_mut().flat_map(Account::all_causes_mut);
        let examples = causes.map(|cause| &mut cause.smallest);
        let listed = self.findings.get_mut(&id);
        for found in examples.filter(|found| found.id() == id).chain(listed) {
            change(found);
            found.command = self.subject.repeat_command(found);
        }
    }

    /// Updates the paths of recordings that have moved. `find` maps an old path to the new one, or
    /// to `None` if the recording is gone.
    pub(crate) fn relocate(&mut self, find: &dyn Fn(&str) -> Option<String>) {
        self.change_runs(&|found| {
            if found.folder.is_empty() {
                return false;
            }
            found.shrunk = found.shrunk.as_deref().and_then(find);
            found.folder = find(&found.folder).unwrap_or_default();
            true
        });
    }

    /// Replaces the campaign's command-line options, also in the commands that repeat its runs.
    pub(crate) fn rename(&mut self, with: String) {
        self.subject.with = with;
        self.change_runs(&|_| true);
    }

    /// Adds hunts to compare this one with. Those that did not begin before it are left out.
    pub(crate) fn remember(&mut self, mut hunts: Vec<HuntRecord>) {
        hunts.extend(self.earlier.take().into_iter().flatten());
        let shards = self.accounts.iter().flat_map(|account| &account.hunt);
        if let Some(started) = shards.map(|facts| &facts.started).min() {
            hunts.retain(|hunt| hunt.started < *started);
        }
        self.earlier = Some(HuntRecord::in_order(hunts));
    }

    /// The decision on all runs together. Runs that are missing are never a pass.
    pub(crate) fn ruling(&self) -> Ruling {
        let open = self.open_runs();
        let thin = self.count(RunOutcome::Broken).saturating_sub(open);
        Ruling::of(RunCounts {
            passed: self.count(RunOutcome::Pass),
            violations: self.count(RunOutcome::Violation),
            failed_controls: self.failed_controls().len() as u64,
            undecided: self.count(RunOutcome::Undecided),
            open,
            thin: self.decisive_of(thin),
            lacks_runs: self.why_incomplete().is_some(),
            shortfalls: self.shortfalls().len() as u64,
            unpaid: self.unpaid().len() as u64,
        })
    }

    /// The combined outcome of all runs, or a worse one that an entry of `doubts` forces.
    pub(crate) fn outcome(&self) -> RunOutcome {
        let doubts = self.doubts.iter().map(|doubt| doubt.outcome);
        doubts.fold(self.ruling().outcome(), RunOutcome::worse)
    }

    /// Lists the reasons why these results are incomplete, such as an absent or unfinished shard.
    pub(crate) fn missing(&self) -> Vec<String> {
        [self.failed_controls(), self.missing_runs(), self.gaps()].concat()
    }

    /// The first reason why runs or coverage are missing. Results are complete in spite of a debt.
    pub(crate) fn why_incomplete(&self) -> Option<String> {
        let mut reasons = self
            .missing_runs()
            .into_iter()
            .chain(self.gaps_in_coverage());
        reasons.next()
    }

    fn missing_runs(&self) -> Vec<String> {
        let mut reasons = Vec::new();
        if self.is_whole {
            for siblings in self.accounts.chunk_by(|a, b| a.part.is_sibling_of(b.part)) {
                reasons.extend(describe_absent_shards(siblings));
            }
        }

        let unfinished = self.accounts.iter().filter(|account| !account.finished);
        reasons.extend(unfinished.map(describe_unfinished_shard));
        reasons.extend(self.doubts.iter().map(|doubt| doubt.why.clone()));
        reasons
    }
}

/// A sentence for each gap in the numbers of the `present` shards. They are sorted, share one range
/// of seeds, and are at least one.
fn describe_absent_shards(present: &[Account]) -> Vec<String> {
    let first_part = present[0].part;
    let shard_count = first_part.of;
    let mut sentences = Vec::new();
    let mut previous_number = 0;
    for account in present {
        let number = account.part.part;
        sentences.extend(absence(first_part, previous_number, number - 1));
        previous_number = number;
    }
    sentences.extend(absence(first_part, previous_number, shard_count));
    sentences
}

/// Says how far a shard got before it ended.
fn describe_unfinished_shard(account: &Account) -> String {
    let part = account.part;
    let is_only_shard = part.of == 1;
    let name = if is_only_shard {
        part.seeds()
    } else {
        part.to_string()
    };
    let runs = counted(account.runs, "run");
    match account.planned {
        Some(planned) => format!("{name}: ended after {runs} of {planned}"),
        None => format!("{name}: ended after {runs}, before the time was up"),
    }
}

/// A sentence saying that the shards `before + 1..=last` of the campaign of `any` are missing.
/// `None` if that range is empty.
fn absence(any: Part, before: u64, last: u64) -> Option<String> {
    let of = any.of;
    let seeds = any.seeds();
    match last.checked_sub(before)? {
        0 => None,
        1 => Some(format!("part {last}/{of} of {seeds} is missing")),
        _ => Some(format!(
            "the parts {}/{of} to {last}/{of} of {seeds} are missing",
            before + 1
        )),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value as Json;
    use testimony_engine::FaultKind;
    use testimony_engine::hunt::Debt;

    use super::*;
    use crate::campaign::account::cause::Cause;
    use crate::campaign::account::debts::Debts;
    use crate::campaign::subject::Method;

    /// A finished shard of two, with these numbers of passes and thin runs.
    fn shard(part: u64, passed: u64, thin: u64) -> Account {
        let part = Part {
            first: 0,
            end: 20,
            of: 2,
            part,
        };
        let mut account = Account {
            runs: passed + thin,
            passed,
            finished: true,
            ..Account::new(part, Some(passed + thin))
        };
        for _ in 0..thin {
            account.note(Cause::of(RunOutcome::Broken, None, Found::default()));
        }
        account
    }

    fn hunt(accounts: &[Account]) -> Results {
        let mut results = Results {
            accounts: accounts.to_vec(),
            is_whole: accounts.len() > 1,
            ..Results::default()
        };
        results.subject.method = Method::Hunt;
        results
    }

    #[test]
    fn shards_pay_their_debts_together_and_thin_runs_count_for_nothing() {
        let weighted = Debt::Fault(FaultKind::KillAll);
        let paying = |part, paid: &Debt| Account {
            debts: Some(Debts {
                owed: [Debt::SomeFault, weighted.clone()].into(),
                paid: [paid.clone()].into(),
                ..Debts::default()
            }),
            ..shard(part, 1, 9)
        };
        let first = paying(1, &Debt::SomeFault);
        assert_eq!(hunt(std::slice::from_ref(&first)).ruling(), Ruling::Pass);
        let paid = hunt(&[first.clone(), paying(2, &weighted)]);
        assert_eq!(paid.ruling(), Ruling::Pass);

        let owing = hunt(&[first, paying(2, &Debt::SomeFault)]);
        assert_eq!(owing.ruling(), Ruling::Owing);
        assert!(owing.missing()[0].starts_with("no judged run had `kill-all`;"));
    }

    #[test]
    fn no_failover_makes_up_for_one_that_a_shard_has_awaited_in_vain() {
        let measuring = |part, has_waited_in_vain| Account {
            debts: Some(Debts {
                owed: [Debt::Failover].into(),
                paid: [Debt::Failover].into(),
                has_waited_in_vain,
                ..Debts::default()
            }),
            ..shard(part, 1, 9)
        };
        let paid = hunt(&[measuring(1, false), measuring(2, false)]);
        assert_eq!(paid.ruling(), Ruling::Pass);

        let owing = hunt(&[measuring(1, false), measuring(2, true)]);
        assert_eq!(owing.ruling(), Ruling::Owing);
        assert!(owing.missing()[0].ends_with("give its time as `hunt.failover`"));
    }

    #[test]
    fn shards_that_their_time_has_ended_meet_the_floor_together() {
        let timed = |part, passed| Account {
            planned: None,
            debts: Some(Debts {
                floor: 10,
                ..Debts::default()
            }),
            ..shard(part, passed, 3)
        };
        assert_eq!(hunt(&[timed(1, 4)]).ruling(), Ruling::Pass);
        assert_eq!(hunt(&[timed(1, 4), timed(2, 6)]).ruling(), Ruling::Pass);

        let mut short = hunt(&[timed(1, 1), timed(2, 3)]);
        short.seconds = 70.0;
        assert_eq!(short.outcome(), RunOutcome::Undecided);
        assert_eq!(
            short.missing(),
            ["it had 4 judged seeds, and a pass needs 10: at this pace, that takes --for 3m"]
        );
    }

    #[test]
    fn the_shards_of_an_older_release_keep_their_outcome() {
        // No account here has debts, and those of the `calm` shards say that they had no fault.
        let ruling = |accounts: &[Account], calm: &[usize]| {
            let mut file: Json = serde_json::from_str(&hunt(accounts).to_json()).unwrap();
            for shard in calm {
                file["shards"][shard]["lacks_faults"] = true.into();
            }
            let loaded = Results::from_json(file.to_string().as_bytes()).unwrap();
            let mut again = Results::from_json(loaded.to_json().as_bytes()).unwrap();
            assert_eq!(again.accounts, loaded.accounts);
            again.is_whole = true;
            again.ruling()
        };
        let with_thin = |thin| [shard(1, 10, 0), shard(2, 10 - thin, thin)];
        assert_eq!(ruling(&with_thin(4), &[]), Ruling::Pass);
        assert_eq!(ruling(&with_thin(5), &[]), Ruling::Thin);

        assert_eq!(
            ruling(&[shard(1, 1, 0), shard(2, 0, 0)], &[0]),
            Ruling::Owing
        );
        assert_eq!(
            ruling(&[shard(1, 1, 0), shard(2, 1, 0)], &[0]),
            Ruling::Pass
        );
    }
}
