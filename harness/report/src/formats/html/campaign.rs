//! The page of a campaign: one row for each cause, with links to the reports of its runs.
//!
//! Like every page it has no script. Its filter is a row of radio buttons, and rules of style.

use std::fmt::Write;

use maud::{Markup, PreEscaped, html};
use testimony_engine::scenario::secrets::percent_encoded;

use super::page::{self, Banner, command, section, tiles};
use crate::decision::outcome::RunOutcome;
use crate::words::phrase::{self, counted};

/// Only the page of a campaign has this.
const MARK: &str = "<!-- testimony campaign -->";
/// So many missing shards are named in the banner. The rest follow below it.
const WARNINGS_MAX: usize = 3;
const STYLE: &str = "\
    .filter > input { margin: 0 4px 12px 0; } .filter > label { margin-right: 16px; }\n\
    .causes pre.command { margin: 6px 0; } .causes summary { margin: 2px 0; }\n";

/// The combined results of a campaign's shards.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CampaignPage {
    /// The outcome of the whole campaign.
    pub outcome: RunOutcome,
    /// A description of the system under test.
    pub what: String,
    /// The runs that were not made, in sentences.
    pub missing: Vec<String>,
    /// Further remarks on shards, in sentences.
    pub notes: Vec<String>,
    /// Why runs did not pass, the worst first.
    pub causes: Vec<CauseEntry>,
    /// The shards that are there.
    pub shards: Vec<ShardEntry>,
}

/// The runs that did not pass for one reason.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct CauseEntry {
    /// The outcome of these runs.
    pub outcome: RunOutcome,
    /// Their kind, such as `linearizability` or `crash`.
    pub kind: String,
    /// How many they are.
    pub count: u64,
    /// The one with the fewest operations.
    pub smallest: RunEntry,
    /// Some of the others.
    pub others: Vec<RunEntry>,
}

/// A run that did not pass.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RunEntry {
    /// Its seed.
    pub seed: u64,
    /// Its name, if it is none of the seeds but comes before them.
    pub name: Option<String>,
    /// How many operations it completed, if that is known.
    pub operations: Option<u64>,
    /// A description of the result.
    pub what: String,
    /// The command that repeats it.
    pub command: String,
    /// The path of its report, from the folder of the campaign's page.
    pub page: Option<String>,
    /// The same of its shrunk run.
    pub shrunk_page: Option<String>,
}

/// The counts of one shard.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ShardEntry {
    /// Which shard it is.
    pub name: String,
    /// Whether it made all of its runs.
    pub is_finished: bool,
    /// How many it made.
    pub runs: u64,
    /// How many passed, had a finding, were undecided and were broken.
    pub outcomes: [u64; 4],
    /// How many operations they completed.
    pub operations: u64,
    /// How many faults took effect in them.
    pub faults: u64,
}

impl CauseEntry {
    /// A cause that lists only its smallest run so far.
    pub fn new(outcome: RunOutcome, kind: String, count: u64, smallest: RunEntry) -> Self {
        CauseEntry {
            outcome,
            kind,
            count,
            smallest,
            others: Vec::new(),
        }
    }
}

impl CampaignPage {
    /// A page without shards.
    pub fn new(outcome: RunOutcome, what: String) -> Self {
        CampaignPage {
            outcome,
            what,
            missing: Vec::new(),
            notes: Vec::new(),
            causes: Vec::new(),
            shards: Vec::new(),
        }
    }

    /// Whether [`CampaignPage::to_html`] has written this.
    pub fn is_one(html: &str) -> bool {
        html.contains(MARK)
    }

    /// The page. Its size grows with the causes and the shards, and not with the runs.
    pub fn to_html(&self) -> String {
        let remarks = self.missing.iter().skip(WARNINGS_MAX).chain(&self.notes);
        let remarks = Vec::from_iter(remarks.map(|it| phrase::sentence(it)));
        let content = html! {
            (PreEscaped(MARK))
            (tiles(&self.counts()))
            @if !self.causes.is_empty() { (section("Runs that did not pass", &self.cause_table())) }
            (section("Shards", &html! {
                @if !remarks.is_empty() { ul { @for remark in &remarks { li { (remark) } } } }
                (self.shard_table())
            }))
        };
        page::page(&self.banner(), &content)
    }

    fn sum(&self, of: impl Fn(&ShardEntry) -> u64) -> u64 {
        self.shards.iter().map(of).fold(0, u64::saturating_add)
    }

    fn banner(&self) -> Banner {
        let (runs, red) = (
            counted(self.sum(|it| it.runs), "run"),
            self.sum(|it| it.outcomes[1]),
        );
        let causes = self
            .causes
            .iter()
            .filter(|it| it.outcome == RunOutcome::Violation);
        let title = match self.outcome {
            RunOutcome::Pass => format!("Nothing found in {runs}"),
            RunOutcome::Violation => {
                let causes = counted(causes.count() as u64, "cause");
                format!("{} in {runs}, with {causes}", counted(red, "finding"))
            }
            RunOutcome::Undecided => "No pass: the checker could not decide some runs".to_owned(),
            RunOutcome::Broken if self.missing.is_empty() => "No pass: runs were broken".to_owned(),
            RunOutcome::Broken => "No pass: runs are missing".to_owned(),
        };
        let warnings = self.missing.iter().take(WARNINGS_MAX);
        Banner {
            outcome: self.outcome,
            what: self.what.clone(),
            title,
            meaning: Vec::new(),
            warnings: Vec::from_iter(warnings.map(|it| format!("{it}."))),
        }
    }

    fn counts(&self) -> Vec<(String, String)> {
        let outcomes = ["passed", "with a finding", "undecided", "broken"];
        let outcomes = (0..)
            .zip(outcomes)
            .map(|(at, word)| (self.sum(|it| it.outcomes[at]), word));
        let work = [
            (self.sum(|it| it.operations), "operations"),
            (self.sum(|it| it.faults), "faults"),
        ];
        // Older files do not count their faults.
        let counts = outcomes.chain(work.into_iter().filter(|it| it.0 > 0));
        Vec::from_iter(counts.map(|(count, word)| (count.to_string(), word.to_owned())))
    }

    fn cause_table(&self) -> Markup {
        let mut kinds: Vec<&str> = Vec::new();
        let mut number_of = |kind| {
            kinds.iter().position(|it| *it == kind).unwrap_or_else(|| {
                kinds.push(kind);
                kinds.len() - 1
            })
        };
        let rows = Vec::from_iter(
            self.causes
                .iter()
                .map(|it| (number_of(it.kind.as_str()), it)),
        );
        let mut style = STYLE.to_owned();
        for at in 0..kinds.len() {
            let others = format!("#kind-{at}:checked ~ div .cause:not(.kind-{at})");
            let _ = writeln!(style, "{others} {{ display: none; }}");
        }
        html! {
            style { (PreEscaped(style)) }
            div.filter {
                input #kinds type="radio" name="kind" checked;
                label for="kinds" { "all kinds" }
                @for (at, kind) in kinds.iter().enumerate() {
                    input id={ "kind-" (at) } type="radio" name="kind";
                    label for={ "kind-" (at) } { (kind) }
                }
                div.scroll { table.causes {
                    thead { tr { th { "kind" } th.number { "runs" } th { "smallest run" } } }
                    tbody { @for (at, cause) in rows { (cause_row(at, cause)) } }
                } }
            }
        }
    }

    fn shard_table(&self) -> Markup {
        let heads = [
            "runs",
            "passed",
            "with a finding",
            "undecided",
            "broken",
            "operations",
        ];
        html! {
            div.scroll { table {
                thead { tr { th { "shard" } @for head in heads { th.number { (head) } } } }
                tbody { @for shard in &self.shards {
                    tr.marked[!shard.is_finished] {
                        td { (shard.name) @if !shard.is_finished { ", unfinished" } }
                        td.number { (shard.runs) }
                        @for count in shard.outcomes { td.number { (count) } }
                        td.number { (shard.operations) }
                    }
                } }
            } }
        }
    }
}

fn cause_row(kind: usize, cause: &CauseEntry) -> Markup {
    let (shown, others) = (cause.others.len() as u64, cause.count.saturating_sub(1));
    html! {
        tr class={ "cause kind-" (kind) } {
            td.bad[cause.outcome == RunOutcome::Violation] { (cause.kind) }
            td.number { (cause.count) }
            td.words {
                (run_line(&cause.smallest))
                (command(&cause.smallest.command))
                @if shown > 0 { details {
                    summary { @if shown < others { (shown) " of " } (counted(others, "other run")) }
                    ul { @for run in &cause.others { li { (run_line(run)) } } }
                } }
            }
        }
    }
}

fn run_line(run: &RunEntry) -> Markup {
    let seed = run.name.clone();
    let seed = seed.unwrap_or_else(|| format!("seed {}", run.seed));
    html! {
        @if let Some(page) = &run.page { a href=(address(page)) { (seed) } } @else { (seed) }
        @if let Some(operations) = run.operations { ", " (counted(operations, "operation")) }
        @if let Some(page) = &run.shrunk_page { ", " a href=(address(page)) { "shrunk" } }
        @if !run.what.is_empty() { ": " (run.what) }
    }
}

/// A relative address, in which no name of a folder can be a scheme, a host or a query.
fn address(path: &str) -> String {
    let names = path.split('/').filter(|it| !it.is_empty());
    Vec::from_iter(names.map(percent_encoded)).join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text_and_a_link_stays_relative() {
        let evil = "</style><script>alert(1)</script>";
        let run = RunEntry {
            what: evil.to_owned(),
            command: evil.to_owned(),
            page: Some("javascript:x #1/../report.html".to_owned()),
            ..RunEntry::default()
        };
        let mut page = CampaignPage::new(RunOutcome::Violation, evil.to_owned());
        page.causes = vec![CauseEntry::new(page.outcome, evil.to_owned(), 1, run)];
        (page.missing, page.notes) = (vec![evil.to_owned()], vec![evil.to_owned()]);
        let html = page.to_html();
        assert!(!html.contains("<script") && CampaignPage::is_one(&html));
        assert!(
            html.contains(r#"href="javascript%3Ax%20%231/../report.html""#),
            "{html}"
        );
    }
}
