//! The page of a hunt or a campaign: its findings and its coverage, with links to its runs.
//!
//! Like every page it has no script. Its filter is a row of radio buttons, and rules of style.

use std::fmt::Write;

use maud::{Html, html};
use testimony_engine::scenario::secrets::percent_encoded;

use super::page::{self, Banner, command, section, tiles};
use crate::decision::outcome::RunOutcome;
use crate::overview::campaign::{
    CampaignPage, CauseEntry, KnownEntry, PageTable, RunEntry, ShardEntry,
};
use crate::words::phrase::{self, counted};

/// The marker by which the page of a campaign is recognised.
const MARK: &str = "<!-- testimony campaign -->";
/// At most this many missing shards are named in the banner. The rest follow below it.
const WARNINGS_MAX: usize = 3;
/// With more shards than this, their table is folded.
const SHARDS_UNFOLDED: usize = 20;

impl CampaignPage {
    /// Whether [`CampaignPage::to_html`] has written this.
    pub fn is_one(html: &str) -> bool {
        html.contains(MARK)
    }

    /// The page. Its size grows with the causes and the shards, and not with the runs.
    pub fn to_html(&self) -> String {
        let remarks = self.missing.iter().skip(WARNINGS_MAX).chain(&self.notes);
        let remarks = Vec::from_iter(remarks.map(|remark| phrase::sentence(remark)));
        let causes =
            |wanted: fn(&&CauseEntry) -> bool| Vec::from_iter(self.causes.iter().filter(wanted));
        let findings = causes(|cause| cause.is_red());
        let known = causes(|cause| cause.known_as.is_some());
        let troubles = causes(|cause| cause.outcome != RunOutcome::Violation);
        let content = html! {
            (Html::from_already_escaped_const(MARK))
            style { (Html::from_already_escaped_const(include_str!("campaign.css"))) }
            @if !findings.is_empty() { (section("Findings", &filterable_cards(&findings))) }
            (tiles(&self.tiles()))
            @if !remarks.is_empty() { ul { @for remark in &remarks { li { (remark) } } } }
            (cause_section("Known findings", &known))
            (table_section(&self.earlier))
            (cause_section("Open and untested runs", &troubles))
            @for table in &self.tables { (table_section(table)) }
            @if self.shards.len() > 1 { (section("Shards", &self.shard_table())) }
        };
        page::page(&self.banner(), &content)
    }

    fn banner(&self) -> Banner {
        let warnings = self.missing.iter().take(WARNINGS_MAX);
        Banner {
            outcome: self.outcome,
            what: self.what.clone(),
            title: self.title(),
            meaning: self
                .sentences
                .iter()
                .map(|words| phrase::sentence(words) + ".")
                .collect(),
            warnings: warnings.map(|warning| format!("{warning}.")).collect(),
        }
    }

    fn tiles(&self) -> Vec<(String, String)> {
        let counts = self.counts();
        let mut numbers =
            Vec::from_iter(counts.outcomes.into_iter().zip(ShardEntry::OUTCOME_WORDS));
        numbers.extend([
            (counts.known, "with a known finding"),
            (counts.operations, "operations"),
            (counts.faults, "faults"),
        ]);
        numbers.retain(|(count, _)| *count > 0);
        let texts = numbers
            .into_iter()
            .map(|(count, words)| (phrase::count(count), words.to_owned()));
        let mut tiles = Vec::from_iter(texts);
        if let Some(percent) = self.availability {
            tiles.push((format!("{percent} %"), "availability".to_owned()));
        }
        tiles
    }

    fn shard_table(&self) -> Html {
        html! {
            details open[self.shards.len() <= SHARDS_UNFOLDED] {
                summary { (counted(self.shards.len() as u64, "shard")) }
                div.scroll { table {
                    thead { tr {
                        th { "shard" }
                        th.number { "runs" }
                        @for head in ShardEntry::OUTCOME_WORDS { th.number { (head) } }
                        th.number { "operations" }
                    } }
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
}

/// Renders a card for each finding, below radio buttons that filter the cards by kind.
fn filterable_cards(findings: &[&CauseEntry]) -> Html {
    let mut kinds: Vec<&str> = findings.iter().map(|entry| entry.kind.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();

    html! {
        style { (Html::from_already_escaped(filter_css(kinds.len()))) }
        div.filter {
            @if kinds.len() > 1 { (filter_buttons(&kinds)) }
            @for index in display_order(findings) {
                @let finding = findings[index];
                @let kind_number = kinds.partition_point(|kind| *kind < finding.kind.as_str());
                @let has_parent = finding.parent_among(findings).is_some();
                div.{ "kind-" (kind_number) }.follows[has_parent] { (cause_card(finding)) }
            }
        }
        p.note {
            "Runs are grouped by what went wrong. One finding may hold several bugs, and several "
            "findings may be one bug."
        }
    }
}

/// Returns CSS that hides the other kinds while a button is checked, since the page has no script.
fn filter_css(kind_count: usize) -> String {
    let mut css = String::new();
    for number in 0..kind_count {
        let other_cards = format!("#kind-{number}:checked ~ div:not(.kind-{number})");
        let _ = writeln!(css, "{other_cards} {{ display: none; }}");
    }
    css
}

/// Renders a radio button for all kinds, and one for each kind.
fn filter_buttons(kinds: &[&str]) -> Html {
    html! {
        input #kinds type="radio" name="kind" checked;
        label for="kinds" { "all kinds" }
        @for (number, kind) in kinds.iter().enumerate() {
            input id={ "kind-" (number) } type="radio" name="kind";
            label for={ "kind-" (number) } { (kind) }
        }
    }
}

/// Orders the indices of `findings` so that each stands right under its *parent*: the finding that
/// came before it in each of its runs.
fn display_order(findings: &[&CauseEntry]) -> Vec<usize> {
    let mut order = Vec::from_iter(0..findings.len());
    order.sort_by_cached_key(|&index| {
        let parent = findings[index].parent_among(findings);
        let group = parent.unwrap_or(index);
        let is_child = parent.is_some();
        (group, is_child)
    });
    order
}

fn cause_section(title: &str, causes: &[&CauseEntry]) -> Html {
    let cards = html! { @for cause in causes { (cause_card(cause)) } };
    html! { @if !causes.is_empty() { (section(title, &cards)) } }
}

/// Renders the card for a group of runs that went wrong in the same way: what happened and how
/// often, the smallest such run with the command that repeats it, and a list of the others.
fn cause_card(cause: &CauseEntry) -> Html {
    html! {
        article.cause.red[cause.is_red()] {
            h3 {
                @for mark in &cause.marks { span.mark data-mark=(mark) { (mark) } " " }
                (cause.heading())
            }
            @if let Some(faults) = &cause.faults { p.faults { (faults) } }
            (cause_facts(cause))
            @if !cause.shared.rows.is_empty() { (table(&cause.shared)) }
            @if !cause.others.is_empty() { (other_runs(cause)) }
            @if let Some(entry) = &cause.suggestion { (suggestion(entry, cause.count)) }
        }
    }
}

/// Renders the labelled facts of a card as a description list.
fn cause_facts(cause: &CauseEntry) -> Html {
    html! {
        dl {
            dt { "kind" } dd.kind { (cause.name()) }
            @if !cause.preceded_by.is_empty() {
                dt { "always after" } dd { (cause.preceded_by.join("; ")) }
            }
            dt { "runs" }
            dd { (cause.rate.clone().unwrap_or_else(|| phrase::count(cause.count))) }
            @if let Some(history) = &cause.history { dt { "history" } dd { (history) } }
            @if let Some(entry) = &cause.known_as { dt { "known as" } dd { code { (entry) } } }
            @if let Some(link) = cause.issue_link() {
                dt { "issue" } dd { a href=(link) rel="noreferrer" { (link) } }
            }
            dt { "smallest run" } dd { (smallest_run(cause)) }
            dt { "repeat it" } dd { (command(&cause.smallest.command)) }
            @if let Some(next) = &cause.next { dt { "next" } dd { (command(next)) } }
        }
    }
}

/// Links to the smallest run of a card, and describes it without repeating the card's heading.
fn smallest_run(cause: &CauseEntry) -> Html {
    let description = &cause.smallest.what;
    let after_heading = description
        .strip_prefix(cause.heading())
        .unwrap_or(description)
        .trim();
    html! {
        (run_links(&cause.smallest))
        @if let Some(lab) = &cause.lab { ", in the " (lab) " lab" }
        // Several lines are a node's output, which cannot be read once they run together.
        @if after_heading.contains('\n') {
            pre.log { (after_heading) }
        } @else if !after_heading.is_empty() { ": " (after_heading) }
        @if let Some(drawn) = &cause.drawn { div.note { (drawn) } }
    }
}

/// Renders a folded list of a card's runs besides the smallest. It may hold only some of them.
fn other_runs(cause: &CauseEntry) -> Html {
    let listed = cause.others.len() as u64;
    let total = cause.count.saturating_sub(1);
    html! {
        details {
            summary { @if listed < total { (listed) " of " } (counted(total, "other run")) }
            ul { @for run in &cause.others { li { (run_line(run)) } } }
        }
    }
}

fn suggestion(entry: &KnownEntry, runs: u64) -> Html {
    html! {
        details {
            summary {
                "How to mark it as known: this entry of " code { "hunt.known" } " would cover "
                @if entry.covers < runs { "at least " }
                (phrase::count(entry.covers)) " of " (counted(runs, "run"))
            }
            @for warning in &entry.warnings { p { (warning) } }
            p { "Append this to the scenario:" }
            (command(&entry.table))
            p { "If the scenario has a list " code { "known = [...]" } ", add this to it instead:" }
            (command(&entry.inline))
        }
    }
}

fn table_section(content: &PageTable) -> Html {
    html! { @if !content.rows.is_empty() { (section(&content.title, &table(content))) } }
}

fn table(content: &PageTable) -> Html {
    html! {
        div.scroll { table.texts.counts[content.has_counts] {
            @if !content.heads.is_empty() {
                thead { tr { @for head in &content.heads { th { (head) } } } }
            }
            tbody { @for (name, cells) in content.rows.iter().filter_map(|row| row.split_first()) {
                tr {
                    th scope="row" { (name) }
                    @for cell in cells { td.never[content.has_counts && cell == "0"] { (cell) } }
                }
            } }
        } }
    }
}

fn run_line(run: &RunEntry) -> Html {
    html! { (run_links(run)) @if !run.what.is_empty() { ": " (run.what) } }
}

fn run_links(run: &RunEntry) -> Html {
    let seed = run.name.clone();
    let seed = seed.unwrap_or_else(|| format!("seed {}", run.seed));
    html! {
        @if let Some(page) = &run.page { a href=(address(page)) { (seed) } } @else { (seed) }
        @if let Some(operations) = run.operations { ", " (counted(operations, "operation")) }
        @if let Some(page) = &run.shrunk_page {
            " (see also " a href=(address(page)) { "its shrunk run" } ")"
        }
    }
}

/// A relative address, in which no name of a folder can be a scheme, a host or a query.
fn address(path: &str) -> String {
    let names = path.split('/').filter(|name| !name.is_empty());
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
        page.missing = vec![evil.to_owned()];
        page.notes = vec![evil.to_owned()];
        let mut table = PageTable::new(evil, &[evil]);
        table.rows.push(vec![evil.to_owned(); 2]);
        page.earlier = table;
        page.causes[0].marks.push(format!("\">{evil}"));
        page.causes[0].issue = Some("javascript:alert(1)".to_owned());
        let html = page.to_html();
        assert!(!html.contains("javascript:") && !page.to_markdown().contains("<script"));
        assert!(!html.contains("<script") && CampaignPage::is_one(&html));
        assert!(
            html.contains(r#"href="javascript%3Ax%20%231/../report.html""#),
            "{html}"
        );
    }
}
