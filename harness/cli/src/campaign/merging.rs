//! Adds up the results of shards, which may come in any order and more than once.

pub(crate) mod earlier;
pub(crate) mod files;

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use testimony_report::RunOutcome;

use crate::campaign::account::Account;
use crate::campaign::results::Results;
use crate::campaign::schedule::Part;
use crate::campaign::subject::Subject;

/// The shards that have been read so far.
#[derive(Default)]
pub(crate) struct Merger {
    /// The merged results so far, without their accounts.
    whole: Option<Results>,
    attempts: BTreeMap<Part, Vec<Account>>,
}

impl Merger {
    /// Merges the results of one or more shards into those of the whole test campaign.
    ///
    /// # Errors
    /// If the results are of another campaign than the earlier ones.
    pub(crate) fn add(&mut self, results: Results) -> Result<()> {
        let merged = self.whole.get_or_insert_with(|| Results {
            subject: results.subject.clone(),
            is_whole: true,
            ..Results::default()
        });
        ensure_same_campaign(&merged.subject, &results.subject)?;

        // The shards ran in parallel, so the slowest one gives the total time.
        merged.seconds = merged.seconds.max(results.seconds);
        for finding in results.findings.into_values() {
            merged.list(finding);
        }
        for (seed, reason) in results.troubles {
            merged.list_trouble(seed, reason);
        }
        if let Some(earlier_hunts) = results.earlier {
            merged.remember(earlier_hunts);
        }
        for attempt in results.accounts {
            self.add_attempt(attempt);
        }
        Ok(())
    }

    /// Stores an attempt at a shard. The same results may come twice, so a duplicate is ignored.
    fn add_attempt(&mut self, attempt: Account) {
        let attempts = self.attempts.entry(attempt.part).or_default();
        if !attempts.contains(&attempt) {
            attempts.push(attempt);
        }
    }

    /// # Errors
    /// If there are no shards, or if overlapping seeds were split into shards in two different
    /// ways, so that runs would count twice.
    pub(crate) fn finish(self) -> Result<Results> {
        let mut whole = self.whole.context("there are no shards to merge")?;
        let attempts = self.attempts.into_values();
        whole.accounts = Vec::from_iter(attempts.filter_map(Account::merge_attempts));
        // Filter the earlier hunts again: a shard may have mistaken another shard of this hunt for
        // an earlier hunt.
        if let Some(hunts) = whole.earlier.take() {
            whole.remember(hunts);
        }
        for pair in whole.accounts.windows(2) {
            let earlier = pair[0].part;
            let later = pair[1].part;
            ensure!(
                earlier.is_sibling_of(later) || earlier.end <= later.first,
                "{earlier} and {later} may have seeds in common; give the results of an earlier hunt \
                 with --earlier"
            );
        }
        let causes = whole.accounts.iter().flat_map(|account| &account.causes);
        let troubled =
            Vec::from_iter(causes.filter(|cause| cause.outcome != RunOutcome::Violation));
        // List a seed as broken or undecided only if it still is after merging the attempts.
        let is_troubled = |seed: &u64| troubled.iter().any(|cause| cause.seeds.contains(seed));
        whole.troubles.retain(|seed, _| is_troubled(seed));
        Ok(whole)
    }
}

/// Fails unless two shards have tested the same thing.
fn ensure_same_campaign(earlier: &Subject, later: &Subject) -> Result<()> {
    if earlier == later {
        return Ok(());
    }
    ensure!(
        earlier.to_string() != later.to_string(),
        "the shards of {earlier} had different scenarios or variables, so they are not parts of \
         one campaign"
    );
    bail!("{earlier} and {later} are not parts of one campaign");
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file as the first releases wrote it, whose runs passed but for these seeds.
    fn old(seeds: &str, part: u64, passed: u64, red: &[u64]) -> Results {
        let (first, end) = seeds.split_once("..").unwrap();
        let finding = |seed| {
            format!(
                r#"{{"seed":{seed},"finding":"linearizability","what":"k{seed} went back",
                     "command":"again","folder":""}}"#
            )
        };
        let findings = Vec::from_iter(red.iter().map(finding)).join(",");
        let json = format!(
            r#"{{"target":"raft","parts":[{{"first":{first},"end":{end},"of":4,"part":{part}}}],
                 "seeds":{},"operations":7,"virtual_seconds":1.5,"seconds":1.0,"passed":{passed},
                 "undecided":0,"broken":0,"findings":[{findings}]}}"#,
            passed + red.len() as u64
        );
        Results::from_json(json.as_bytes()).unwrap()
    }

    fn merged(shards: impl IntoIterator<Item = Results>) -> Result<Results> {
        let mut merger = Merger::default();
        shards.into_iter().try_for_each(|shard| merger.add(shard))?;
        merger.finish()
    }

    #[test]
    fn shards_count_once_in_any_order_and_merged_results_merge_again() {
        let passing = |parts: &[u64]| merged(parts.iter().map(|part| old("0..12", *part, 3, &[])));
        let whole = passing(&[1, 2, 3, 4]).unwrap();
        assert_eq!((whole.outcome(), whole.runs()), (RunOutcome::Pass, 12));
        assert_eq!(passing(&[4, 2, 2, 1, 3, 4]).unwrap(), whole);
        let halves = [&[1, 2, 3][..], &[3, 4]].map(|parts| passing(parts).unwrap().to_json());
        let halves = halves.map(|json| Results::from_json(json.as_bytes()).unwrap());
        assert_eq!(merged(halves).unwrap(), whole);
    }

    #[test]
    fn what_is_missing_is_named_and_is_no_pass() {
        let whole = merged([old("0..12", 2, 1, &[])]).unwrap();
        assert_eq!(whole.outcome(), RunOutcome::Broken);
        assert_eq!(
            whole.missing(),
            [
                "part 1/4 of the seeds 0..12 is missing",
                "the parts 3/4 to 4/4 of the seeds 0..12 are missing",
                "part 2/4 of the seeds 0..12: ended after 1 run of 3",
            ]
        );
    }

    #[test]
    fn a_finding_of_a_killed_attempt_outlives_a_retry_that_passes() {
        let killed = old("0..12", 2, 0, &[1]);
        let others = [1, 2, 4].map(|part| old("0..12", part, 3, &[]));
        let whole = merged(
            [killed, old("0..12", 3, 1, &[2, 6])]
                .into_iter()
                .chain(others),
        );
        let whole = whole.unwrap();
        assert_eq!((whole.runs(), whole.count(RunOutcome::Pass)), (12, 9));
        let causes = whole.causes();
        assert_eq!((causes.len(), &causes[0].seeds[..]), (1, &[1, 2, 6][..]));
        assert!(whole.missing().is_empty());
    }

    #[test]
    fn other_campaigns_and_seeds_that_were_dealt_twice_are_refused() {
        let mut quiet = old("0..12", 2, 3, &[]);
        quiet.subject.with = "--nemesis none".to_owned();
        for (later, why) in [(quiet, "one campaign"), (old("8..20", 1, 3, &[]), "common")] {
            let refusal = merged([old("0..12", 1, 3, &[]), later]).unwrap_err();
            assert!(refusal.to_string().contains(why), "{refusal}");
        }
    }
}
