//! Writes the tables of the documentation from the results.

use std::collections::BTreeMap;

use anyhow::Result;

use super::results::{Hunt, Results};
use super::score::{NEWEST_LIMIT, Score, Sighting};
use super::table::{Bug, System};
use crate::region;

const FILE: &str = "targets/known-bugs/docs/known-bugs.md";

/// Rewrites the page from the saved results. Returns its tables, and one of the newest versions,
/// which are not hunted again for each release.
pub(super) fn write(systems: &[System]) -> Result<String> {
    let mut page = ResultsPage::default();
    for system in systems {
        let results = Results::read(system)?;
        for bug in &system.bugs {
            page.add_bug(bug, &results);
        }
        page.newest.extend(newest_rows(system, &results));
    }

    let tables = page.to_markdown();
    region::replace(FILE, "known-bugs", &tables)?;
    let head = "system | newest | Testimony | lab | judged runs | unjudged | findings | remark";
    Ok(format!("{tables}\n\n{}", table(head, &page.newest)))
}

/// The rows of the three tables, and the numbers of bugs for its headline.
#[derive(Default)]
struct ResultsPage {
    bugs: Vec<String>,
    obstacles: Vec<String>,
    newest: Vec<String>,
    found: usize,
    unmeasured: usize,
}

impl ResultsPage {
    /// Adds a bug's row. Unless it counts as found, also lists what makes it hard to find.
    fn add_bug(&mut self, bug: &Bug, results: &Results) {
        let score = Score::new(bug, results);
        self.bugs.push(known_row(bug, &score, results));

        let is_found = score.counts();
        if is_found.is_none() {
            self.unmeasured += 1;
        }
        if is_found == Some(true) {
            self.found += 1;
        } else if !bug.obstacle.is_empty() {
            self.obstacles.push(row(&[link(bug), bug.obstacle.clone()]));
        }
    }

    fn headline(&self) -> String {
        let found = self.found;
        let listed = self.bugs.len();
        let caveat = match self.unmeasured {
            0 => String::new(),
            1 => "; 1 is unmeasured".to_owned(),
            unmeasured => format!("; {unmeasured} are unmeasured"),
        };
        format!("**{found} of {listed} listed bugs count**{caveat}.")
    }

    fn to_markdown(&self) -> String {
        let bugs_head = "bug | buggy → fixed | symptom | Testimony | lab | runs to find | fixed version | counts";
        let parts = [
            self.headline(),
            table(bugs_head, &self.bugs),
            "## What makes the other bugs hard".to_owned(),
            table("bug | obstacle", &self.obstacles),
        ];
        parts.join("\n\n")
    }
}

/// Renders the table row that says whether a known bug was found, and how soon.
fn known_row(bug: &Bug, score: &Score, results: &Results) -> String {
    let counts_as_found = match score.counts() {
        Some(true) => "**yes**",
        Some(false) => "no",
        None => "unmeasured",
    };
    let first_attempt = results.hunt(&bug.buggy, 1);
    let control = results.hunt(&bug.fixed, 1);
    let mut releases = first_attempt.releases();
    releases.extend(control.releases());
    row(&[
        link(bug),
        versions(bug),
        bug.symptom.clone(),
        Vec::from_iter(releases).join(", "),
        first_attempt.lab().to_owned(),
        describe_attempts(score),
        describe_fixed_version(bug, score, results),
        counts_as_found.to_owned(),
    ])
}

/// Lists how many runs each attempt needed to find the bug, such as `12, not in 300, 45`.
fn describe_attempts(score: &Score) -> String {
    let is_decided = score.is_found_enough().is_some();
    let mut attempts = Vec::new();
    for sighting in &score.starts {
        match sighting {
            Sighting::Found(runs) => attempts.push(runs.to_string()),
            Sighting::Late(runs) => attempts.push(format!("{runs} (too late)")),
            Sighting::Missed(runs) => attempts.push(format!("not in {runs}")),
            // Leave out an attempt that the others have made unnecessary.
            Sighting::Unmeasured if is_decided => {}
            Sighting::Unmeasured => attempts.push("unmeasured".to_owned()),
        }
    }
    attempts.join(", ")
}

/// Describes the hunt of the fixed version, which should not show the bug.
fn describe_fixed_version(bug: &Bug, score: &Score, results: &Results) -> String {
    match score.control {
        Sighting::Found(runs) | Sighting::Late(runs) => format!("shows it in {runs} runs"),
        Sighting::Missed(runs) => match results.hunt(&bug.fixed, 1).findings().count() {
            0 => format!("no finding in {runs} runs"),
            others => format!("not in {runs} runs; other findings: {others}"),
        },
        Sighting::Unmeasured if score.counts().is_some() => "not needed".to_owned(),
        Sighting::Unmeasured => "unmeasured".to_owned(),
    }
}

/// A row for each lab in which the newest version was hunted. The first has the remark.
fn newest_rows(system: &System, results: &Results) -> Vec<String> {
    let Some(version) = &system.newest else {
        return Vec::new();
    };
    let mut hunts = results.by_lab(version);
    if hunts.is_empty() {
        hunts.push(results.hunt(version, 1));
    }
    let mut rows = Vec::new();
    for hunt in &hunts {
        let remark = if rows.is_empty() { &system.remark } else { "" };
        rows.push(newest_row(&system.title, version, hunt, remark));
    }
    rows
}

fn newest_row(title: &str, version: &str, hunt: &Hunt<'_>, remark: &str) -> String {
    let mut kinds = BTreeMap::<&str, u64>::new();
    for finding in hunt.findings() {
        *kinds.entry(&finding.kind).or_default() += 1;
    }
    let red = Vec::from_iter(kinds.iter().map(|(kind, runs)| format!("{runs} {kind}")));
    let red = if hunt.sum(|leg| leg.runs) == 0 {
        "unmeasured".to_owned()
    } else if red.is_empty() {
        "none".to_owned()
    } else {
        red.join(", ")
    };
    let judged = hunt.judged_runs();
    let judged = if hunt.seconds() < NEWEST_LIMIT {
        format!("{judged} so far")
    } else {
        judged.to_string()
    };
    row(&[
        title.to_owned(),
        version.to_owned(),
        Vec::from_iter(hunt.releases()).join(", "),
        hunt.lab().to_owned(),
        judged,
        hunt.sum(|leg| leg.unjudged).to_string(),
        red,
        remark.to_owned(),
    ])
}

fn link(bug: &Bug) -> String {
    format!("[{}]({})", bug.name, bug.report)
}

fn versions(bug: &Bug) -> String {
    format!("{} → {}", bug.buggy, bug.fixed)
}

/// A row of a Markdown table, with each cell joined into one line and its `|` escaped.
fn row(cells: &[String]) -> String {
    let cell = |text: &String| Vec::from_iter(text.split_whitespace()).join(" ");
    let cells = Vec::from_iter(cells.iter().map(|text| cell(text).replace('|', "\\|")));
    format!("| {} |", cells.join(" | "))
}

fn table(head: &str, rows: &[String]) -> String {
    let rule = "---|".repeat(head.split('|').count());
    format!("| {head} |\n|{rule}\n{}", rows.join("\n"))
}
