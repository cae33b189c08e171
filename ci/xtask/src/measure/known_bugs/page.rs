//! Writes the tables of the documentation from the results.

use std::collections::BTreeMap;

use anyhow::Result;

use super::results::{Hunt, Results};
use super::score::{NEWEST_LIMIT, Score, Sighting};
use super::table::{Bug, System};
use crate::region;

const FILE: &str = "targets/known-bugs/docs/known-bugs.md";

/// Rewrites the page, and returns its tables.
pub(super) fn write(systems: &[System]) -> Result<String> {
    let tables = tables(systems)?;
    region::replace(FILE, "known-bugs", &tables)?;
    Ok(tables)
}

fn tables(systems: &[System]) -> Result<String> {
    let mut known = Vec::new();
    let mut obstacles = Vec::new();
    let mut newest = Vec::new();
    let mut plans = Vec::new();
    let mut counted = 0;
    let mut unmeasured = 0;
    for system in systems {
        let results = Results::read(system)?;
        for bug in &system.bugs {
            let score = Score::new(bug, &results);
            let counts = score.counts();
            match counts {
                Some(true) => counted += 1,
                Some(false) => {}
                None => unmeasured += 1,
            }

            known.push(known_row(bug, &score, &results));
            if counts != Some(true) && !bug.obstacle.is_empty() {
                obstacles.push(row(&[link(bug), bug.obstacle.clone()]));
            }
        }
        newest.extend(newest_rows(system, &results));
        plans.extend(plan_rows(system, &results));
    }

    let listed: usize = systems.iter().map(|system| system.bugs.len()).sum();
    let known_head = "bug | buggy → fixed | symptom | lab | runs to find | fixed version | counts";
    let newest_head = "system | version | lab | judged runs | unjudged | findings | remark";
    let open = match unmeasured {
        0 => String::new(),
        _ => format!("; {unmeasured} are unmeasured"),
    };
    let mut parts = vec![
        format!("**{counted} of {listed} listed bugs count**{open}."),
        table(known_head, &known),
        "## What makes the other bugs hard".to_owned(),
        table("bug | obstacle", &obstacles),
        "## The newest tested releases".to_owned(),
        table(newest_head, &newest),
    ];

    if !plans.is_empty() {
        parts.push("## Findings without a row".to_owned());
        parts.push("Each plan is shrunk, and begins with the command that replays it.".to_owned());
        parts.push(table("system | version | finding | plan", &plans));
    }
    Ok(parts.join("\n\n"))
}

fn plan_rows(system: &System, results: &Results) -> Vec<String> {
    let mut rows = Vec::new();
    for leg in &results.legs {
        for finding in &leg.findings {
            if let Some(plan) = finding.kept_plan() {
                let link = format!("[{}](../{}/{plan})", finding.kind, system.name);
                rows.push(row(&[
                    system.title.clone(),
                    leg.version.clone(),
                    finding.what.clone(),
                    link,
                ]));
            }
        }
    }
    rows
}

fn known_row(bug: &Bug, score: &Score, results: &Results) -> String {
    // An unmeasured start is left out once the others have decided the bug.
    let is_open = score.is_found_enough().is_none();
    let mut starts = Vec::new();
    for sighting in &score.starts {
        match sighting {
            Sighting::Found(runs) => starts.push(runs.to_string()),
            Sighting::Late(runs) => starts.push(format!("{runs} (too late)")),
            Sighting::Missed(runs) => starts.push(format!("not in {runs}")),
            Sighting::Unmeasured if is_open => starts.push("unmeasured".to_owned()),
            Sighting::Unmeasured => {}
        }
    }

    // The control is the hunt of the fixed version, which should not show the bug.
    let control = match score.control {
        Sighting::Found(runs) | Sighting::Late(runs) => format!("shows it in {runs} runs"),
        Sighting::Missed(runs) => match results.hunt(&bug.fixed, 1).findings().count() {
            0 => format!("no finding in {runs} runs"),
            red => format!("not in {runs} runs; other findings: {red}"),
        },
        Sighting::Unmeasured if score.counts().is_some() => "not needed".to_owned(),
        Sighting::Unmeasured => "unmeasured".to_owned(),
    };
    let counts = match score.counts() {
        Some(true) => "**yes**",
        Some(false) => "no",
        None => "unmeasured",
    };

    row(&[
        link(bug),
        versions(bug),
        bug.symptom.clone(),
        results.hunt(&bug.buggy, 1).lab().to_owned(),
        starts.join(", "),
        control,
        counts.to_owned(),
    ])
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
