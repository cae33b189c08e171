//! The ledger of many runs: an account for each shard, and the outcome that they come to.

mod counting;
mod file;
mod known;
mod sums;

use std::collections::BTreeMap;

use testimony_report::{RunOutcome, counted};

use crate::campaign::account::Account;
use crate::campaign::account::cause::Found;
use crate::campaign::account::record::HuntRecord;
use crate::campaign::decision::{Ruling, RunCounts};
use crate::campaign::schedule::{Part, RunId, Seeds};
use crate::campaign::subject::{Method, Subject};

/// So many violations are listed one by one. The causes count all, and have all their seeds.
const LISTED: usize = 100_000;
/// So many runs that were broken or undecided are told one by one.
const TROUBLES_TOLD: usize = 10;
/// So many different panics are told.
const PANICS_KEPT: usize = 10;

/// The runs of some shards.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Results {
    pub(crate) subject: Subject,
    /// Of the wall clock.
    pub(crate) seconds: f64,
    /// One for each shard, in their order.
    pub(crate) accounts: Vec<Account>,
    /// The first violations.
    pub(crate) findings: BTreeMap<RunId, Found>,
    /// Why the first other runs did not pass, by seed.
    pub(crate) troubles: BTreeMap<u64, String>,
    /// Whether it stands for the whole campaign, so that a shard which it lacks is missing.
    pub(crate) is_whole: bool,
    /// What else keeps it from passing, each with the outcome that it forces.
    pub(crate) doubts: Vec<(RunOutcome, String)>,
    /// What happened to shards and changes no outcome, such as an attempt that was killed.
    pub(crate) notes: Vec<String>,
    /// The hunts that this one is compared with, the oldest first. `None` if none were asked for.
    pub(crate) earlier: Option<Vec<HuntRecord>>,
}

impl Results {
    /// Those of a shard that has not begun.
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

    /// Why the coverage of a hunt is too small for a pass. One shard of several cannot tell.
    pub(crate) fn gaps(&self) -> Vec<String> {
        let is_whole = self.is_whole || self.accounts.iter().all(|it| it.part.of == 1);
        match is_whole && self.subject.method == Method::Hunt {
            true => self
                .coverage()
                .gaps()
                .into_iter()
                .chain(self.hidden_by_known())
                .chain(self.lack_of_faults())
                .collect(),
            false => Vec::new(),
        }
    }

    /// A few seeds have no faults, and a short hunt may have had no other.
    fn lack_of_faults(&self) -> Option<String> {
        let accounts = || self.accounts.iter();
        let had_none = accounts().any(|it| it.lacks_faults)
            && accounts().all(|it| it.lacks_faults || it.runs == 0);
        had_none.then(|| "no run had a fault; hunt with more seeds or more time".to_owned())
    }

    /// Lists a violation. Of two with one seed, that with a recording stays.
    pub(crate) fn list(&mut self, found: Found) {
        let id = found.id();
        let is_late = |(last, _): (&RunId, _)| id > *last;
        if self.findings.len() >= LISTED && self.findings.last_key_value().is_some_and(is_late) {
            return;
        }
        let known = self.findings.get(&id);
        if known.is_none_or(|it| (&it.folder, &it.what) < (&found.folder, &found.what)) {
            self.findings.insert(id, found);
        }
        if self.findings.len() > LISTED {
            self.findings.pop_last();
        }
    }

    pub(crate) fn list_trouble(&mut self, seed: u64, why: String) {
        let known = self.troubles.entry(seed).or_default();
        *known = why.max(std::mem::take(known));
        if self.troubles.len() > TROUBLES_TOLD {
            self.troubles.pop_last();
        }
    }

    /// Offers every run that it keeps for a change, which returns whether it has changed the run.
    fn change_runs(&mut self, change: &dyn Fn(&mut Found) -> bool) {
        let causes = self.accounts.iter_mut().flat_map(Account::all_causes_mut);
        let examples = causes.map(|cause| &mut cause.smallest);
        for found in examples.chain(self.findings.values_mut()) {
            if change(found) {
                found.command = self.subject.again(found);
            }
        }
    }

    /// Changes what is kept of a run.
    pub(crate) fn change_run(&mut self, id: RunId, change: &dyn Fn(&mut Found)) {
        let causes = self.accounts.iter_mut().flat_map(Account::all_causes_mut);
        let examples = causes.map(|cause| &mut cause.smallest);
        let listed = self.findings.get_mut(&id);
        for found in examples.filter(|found| found.id() == id).chain(listed) {
            change(found);
            found.command = self.subject.again(found);
        }
    }

    /// Points to where the recordings are now. `find` returns nothing for one that is gone.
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

    /// Changes what was typed, also in the commands that repeat its runs.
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

    /// What its runs come to. Runs that are missing are never a pass.
    pub(crate) fn ruling(&self) -> Ruling {
        let open = self.open_runs();
        Ruling::of(RunCounts {
            passed: self.count(RunOutcome::Pass),
            first_passed: self.first_runs_that(true),
            violations: self.count(RunOutcome::Violation),
            undecided: self.count(RunOutcome::Undecided),
            open,
            thin: self.count(RunOutcome::Broken).saturating_sub(open),
            lacks_runs: !self.missing().is_empty(),
            forgives: self.subject.method == Method::Hunt,
        })
    }

    /// The same with the outcomes of shards that left no results.
    pub(crate) fn outcome(&self) -> RunOutcome {
        let doubts = self.doubts.iter().map(|(outcome, _)| *outcome);
        doubts.fold(self.ruling().outcome(), RunOutcome::worse)
    }

    /// The shards that are absent or unfinished, in sentences.
    pub(crate) fn missing(&self) -> Vec<String> {
        let mut missing = Vec::new();
        let campaigns = self.accounts.chunk_by(|a, b| a.part.is_sibling_of(b.part));
        for siblings in campaigns.filter(|_| self.is_whole) {
            let (any, mut before) = (siblings[0].part, 0);
            let present = siblings.iter().map(|it| (it.part.part - 1, it.part.part));
            for (last_absent, next) in present.chain([(any.of, any.of)]) {
                missing.extend(absence(any, before, last_absent));
                before = next;
            }
        }
        for account in self.accounts.iter().filter(|it| !it.finished) {
            let (part, runs) = (account.part, counted(account.runs, "run"));
            let name = if part.of == 1 {
                part.seeds()
            } else {
                part.to_string()
            };
            missing.push(match account.planned {
                Some(planned) => format!("{name}: ended after {runs} of {planned}"),
                None => format!("{name}: ended after {runs}, before the time was up"),
            });
        }
        missing.extend(self.gaps());
        missing.extend(self.doubts.iter().map(|it| it.1.clone()));
        missing
    }
}

/// Says that the siblings of `any` after the part `before`, up to the part `last`, are missing.
fn absence(any: Part, before: u64, last: u64) -> Option<String> {
    let (of, seeds) = (any.of, any.seeds());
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
    use super::*;

    #[test]
    fn merged_shards_of_a_hunt_pass_only_if_one_had_a_fault() {
        let shard = |runs, lacks_faults| Account {
            runs,
            lacks_faults,
            ..Account::new(Seeds::of(&(0..2), None).part(), None)
        };
        let has_gap = |accounts| {
            let mut merged = Results {
                accounts,
                is_whole: true,
                ..Results::default()
            };
            merged.subject.method = Method::Hunt;
            !merged.gaps().is_empty()
        };
        assert!(has_gap(vec![shard(1, true), shard(0, false)]));
        assert!(!has_gap(vec![shard(1, true), shard(1, false)]));
    }
}
