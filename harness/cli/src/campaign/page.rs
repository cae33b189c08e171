//! Finds the recordings of a campaign on this machine, and writes the page that links to them.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::{Component, Path, PathBuf};

use anyhow::anyhow;
use testimony_report::campaign::{CampaignPage, CauseEntry, RunEntry, ShardEntry};
use testimony_report::{RunOutcome, counted};

use crate::campaign::account::{Account, Cause, Found};
use crate::campaign::results::Results;
use crate::files::disk::write_to;
use crate::files::run_folder::PAGE;
use crate::shell::failure::Failure;

const INDEX: &str = "index.html";
/// The page lists so many runs of a cause, those with a recording first, and so many causes.
const RUNS_SHOWN: usize = 100;
const CAUSES_SHOWN: usize = 300;

/// The run in `runs` that has the name of this folder of another machine.
pub(crate) fn by_its_name(folder: &str, runs: &Path) -> Option<String> {
    let path = runs.join(Path::new(folder).file_name()?);
    let is_run = path.join("plan.toml").is_file();
    is_run.then(|| path.display().to_string())
}

/// Writes the page into `out`, and returns its path. It replaces no page but one of ours.
pub(crate) fn write(results: &Results, out: &Path) -> Result<PathBuf, Failure> {
    let path = out.join(INDEX);
    let earlier = fs::read(&path).ok();
    if earlier.is_some_and(|it| !CampaignPage::is_one(&String::from_utf8_lossy(&it))) {
        let why = anyhow!("{} is not a campaign's page, so it stays", path.display());
        return Err(Failure::usage_with_hint(
            why,
            Some("name another folder with --out"),
        ));
    }
    // If it cannot be made, the next error names the path.
    let _ = fs::create_dir_all(out);
    let html = page(results, out).to_html();
    write_to(&path, |file| file.write_all(html.as_bytes()))?;
    Ok(path)
}

fn page(results: &Results, out: &Path) -> CampaignPage {
    let causes = results.causes();
    let mut page = CampaignPage::new(results.outcome(), results.subject.to_string());
    page.missing = results.missing();
    page.notes = [results.notes.clone(), results.panics()].concat();
    if causes.len() > CAUSES_SHOWN {
        let more = counted((causes.len() - CAUSES_SHOWN) as u64, "more cause");
        page.notes.push(format!("`testimony merge` lists {more}"));
    }
    page.shards = Vec::from_iter(results.accounts.iter().map(shard_entry));
    let listed = results
        .findings
        .values()
        .filter(|found| found.first_run.is_none());
    let listed = BTreeMap::from_iter(listed.map(|it| (it.seed, it)));
    let entry = |cause| cause_entry(cause, &listed, out);
    page.causes = Vec::from_iter(causes.iter().take(CAUSES_SHOWN).map(entry));
    page
}

fn shard_entry(account: &Account) -> ShardEntry {
    use RunOutcome::{Broken, Pass, Undecided, Violation};
    let mut entry = ShardEntry::default();
    entry.name = account.part.to_string();
    entry.runs = account.runs + account.first_runs_that(false);
    entry.is_finished = account.finished;
    (entry.operations, entry.faults) = (account.operations, account.faults);
    entry.outcomes = [Pass, Violation, Undecided, Broken].map(|it| account.count(it));
    entry
}

fn cause_entry(cause: &Cause, listed: &BTreeMap<u64, &Found>, out: &Path) -> CauseEntry {
    let run_entry = |found: &Found| {
        let mut entry = RunEntry::default();
        (entry.seed, entry.operations) = (found.seed, found.operations);
        entry.name = found.first_run.map(|name| name.to_string());
        (entry.what, entry.command) = (found.what.clone(), found.command.clone());
        entry.page = link(out, &found.folder);
        entry.shrunk_page = found.shrunk.as_ref().and_then(|it| link(out, it));
        entry
    };
    let kind = cause.smallest.finding.clone();
    let mut entry = CauseEntry::new(cause.outcome, kind, cause.count, run_entry(&cause.smallest));
    let is_smallest = |seed: u64| cause.smallest.first_run.is_none() && seed == cause.smallest.seed;
    let others = cause.seeds.iter().filter(|seed| !is_smallest(**seed));
    let is_recorded = |seed: &&u64| listed.get(seed).is_some_and(|it| !it.folder.is_empty());
    let recorded = others.clone().filter(is_recorded);
    for seed in recorded
        .chain(others.filter(|it| !is_recorded(it)))
        .take(RUNS_SHOWN)
    {
        let unlisted = Found {
            seed: *seed,
            ..Found::default()
        };
        entry
            .others
            .push(run_entry(listed.get(seed).unwrap_or(&&unlisted)));
    }
    entry
}

/// The way from the page's folder to the report of a run, if it has one.
fn link(out: &Path, run: &str) -> Option<String> {
    if run.is_empty() {
        return None;
    }
    let (from, to) = (
        out.canonicalize().ok()?,
        Path::new(run).join(PAGE).canonicalize().ok()?,
    );
    let shared = from.components().zip(to.components());
    let shared = shared.take_while(|(a, b)| a == b).count();
    let up = from.components().skip(shared).map(|_| Component::ParentDir);
    Some(
        PathBuf::from_iter(up.chain(to.components().skip(shared)))
            .display()
            .to_string(),
    )
}
