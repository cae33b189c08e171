//! `testimony merge`: what the parts of a campaign came to together.

use std::fs;
use std::path::Path;

use anyhow::{Context, anyhow};
use testimony_report::RunOutcome;

use crate::running::campaign::{Campaign, Part};
use crate::shell::args::MergeArguments;
use crate::shell::failure::Failure;

/// Adds up what `simulate --json` wrote.
pub(crate) fn run(arguments: &MergeArguments) -> Result<RunOutcome, Failure> {
    let mut parts = Vec::new();
    for file in &arguments.files {
        parts.push(read(file)?);
    }
    let whole = parts.into_iter().try_fold(None, join)?;
    let whole = whole.ok_or_else(|| Failure::usage(anyhow!("there are no shards to merge")))?;
    check(&whole.parts).map_err(|why| Failure::usage(anyhow!(why)))?;
    whole.tell(arguments.json)?;
    Ok(whole.outcome())
}

fn read(path: &Path) -> Result<Campaign, Failure> {
    let name = path.display().to_string();
    let bytes = fs::read(path).with_context(|| format!("{name} cannot be read"));
    let campaign = serde_json::from_slice(&bytes.map_err(Failure::usage)?);
    let what = || format!("{name} is not the output of `testimony simulate --json`");
    campaign.with_context(what).map_err(Failure::usage)
}

/// Parts of different campaigns do not add up.
fn join(whole: Option<Campaign>, part: Campaign) -> Result<Option<Campaign>, Failure> {
    let Some(mut whole) = whole else {
        return Ok(Some(part));
    };
    let asked_for = |campaign: &Campaign| {
        let (target, bug) = (campaign.target.clone(), campaign.bug.clone());
        (target, bug, campaign.with.clone())
    };
    if asked_for(&whole) != asked_for(&part) {
        let named = |campaign: &Campaign| match (campaign.with.as_str(), &campaign.bug) {
            ("", None) => campaign.target.clone(),
            ("", Some(bug)) => format!("{} with {bug}", campaign.target),
            (with, _) => format!("{} ({with})", campaign.target),
        };
        let (one, other) = (named(&whole), named(&part));
        return Err(Failure::usage(anyhow!(
            "{one} and {other} are not parts of one campaign"
        )));
    }
    whole.parts.extend(part.parts);
    whole.parts.sort();
    whole.seeds += part.seeds;
    whole.operations += part.operations;
    whole.virtual_seconds += part.virtual_seconds;
    // The parts ran side by side, on machines of their own.
    whole.seconds = whole.seconds.max(part.seconds);
    whole.passed += part.passed;
    whole.undecided += part.undecided;
    whole.broken += part.broken;
    whole.findings.extend(part.findings);
    whole.findings.sort_by_key(|found| found.seed);
    whole.troubles.extend(part.troubles);
    Ok(Some(whole))
}

/// A part that is missing has tested nothing, and one that is there twice has not tested twice. The
/// parts are sorted.
fn check(parts: &[Part]) -> Result<(), String> {
    for pair in parts.windows(2) {
        let [one, other] = pair else { continue };
        if one == other {
            return Err(format!("{one} is there twice"));
        }
        let same = (one.first, one.end, one.of) == (other.first, other.end, other.of);
        if !same && other.first < one.end {
            return Err(format!("{one} and {other} have seeds in common"));
        }
    }
    for one in parts {
        // If each has its neighbours, all are there.
        for part in [
            one.part.saturating_sub(1).max(1),
            (one.part + 1).min(one.of),
        ] {
            let neighbour = Part { part, ..*one };
            if parts.binary_search(&neighbour).is_err() {
                return Err(format!("{neighbour} is missing"));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_must_be_there_and_once() {
        let part = |first, end, part, of| Part {
            first,
            end,
            of,
            part,
        };
        let whole = [part(0, 9, 1, 2), part(0, 9, 2, 2), part(9, 12, 1, 1)];
        assert_eq!(check(&whole), Ok(()));
        let wrong = [
            (
                vec![part(0, 9, 2, 2)],
                "part 1/2 of the seeds 0..9 is missing",
            ),
            (vec![part(0, 9, 1, 1); 2], "twice"),
            (vec![part(0, 9, 1, 1), part(5, 12, 1, 1)], "in common"),
        ];
        for (parts, why) in wrong {
            let told = check(&parts).unwrap_err();
            assert!(told.contains(why), "{told}");
        }
    }

    fn part(target: &str, seeds: u64) -> Campaign {
        Campaign {
            target: target.to_owned(),
            seeds,
            passed: seeds,
            ..Campaign::default()
        }
    }

    #[test]
    fn parts_add_up() {
        let whole = [part("raft", 3), part("raft", 4)];
        let whole = whole
            .into_iter()
            .try_fold(None, join)
            .ok()
            .flatten()
            .unwrap();
        assert_eq!((whole.seeds, whole.passed), (7, 7));
        assert_eq!(whole.outcome(), RunOutcome::Pass);
    }

    #[test]
    fn parts_of_other_campaigns_are_refused() {
        assert!(join(Some(part("raft", 3)), part("paxos", 3)).is_err());
        let mut quiet = part("raft", 3);
        quiet.with = "--nemesis none".to_owned();
        assert!(join(Some(part("raft", 3)), quiet.clone()).is_err());
        assert!(join(Some(quiet.clone()), quiet).is_ok());
    }

    #[test]
    fn no_seed_is_no_pass() {
        assert_eq!(part("raft", 0).outcome(), RunOutcome::Broken);
    }
}
