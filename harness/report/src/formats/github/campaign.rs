//! The findings of a hunt or a campaign, with their marks, as a step summary.

use std::fmt::Write;

use super::heading;
use super::markdown::plain;
use crate::overview::campaign::{CampaignPage, CauseEntry, PageTable};
use crate::words::phrase;

/// A table or a list has at most this many rows. The page has the rest.
const ROWS_MAX: usize = 50;

impl CampaignPage {
    /// A summary of the campaign in GitHub's Markdown. It omits the circumstances that failing runs
    /// share, because those quote the nodes' logs, and more people can read a step's summary.
    pub fn to_markdown(&self) -> String {
        let mut out = heading(self.outcome, &self.title());
        let _ = writeln!(out, "{}\n", plain(&self.what));
        let sentences = self
            .sentences
            .iter()
            .chain(&self.missing)
            .chain(&self.notes);
        for sentence in sentences.take(ROWS_MAX) {
            let _ = writeln!(out, "- {}.", plain(&phrase::sentence(sentence)));
        }
        let heads = ["mark", "finding", "runs", "history", "smallest run"];
        let mut causes = PageTable::new("Runs that did not pass", &heads);
        causes.rows = self.causes.iter().map(cells).collect();
        write_table(&mut out, &causes);
        write_table(&mut out, &self.earlier);
        out + "\n"
    }
}

fn cells(cause: &CauseEntry) -> Vec<String> {
    let mut marks = cause.marks.clone();
    if cause.known_as.is_some() {
        marks.push("known".to_owned());
    }
    let mut name = cause.name().to_owned();
    name.extend(cause.issue_link().map(|link| format!(" {link}")));
    vec![
        marks.join(", "),
        name,
        cause.count.to_string(),
        cause.history.clone().unwrap_or_default(),
        cause.smallest.what.lines().take(1).collect(),
    ]
}

fn write_table(out: &mut String, table: &PageTable) {
    if table.rows.is_empty() {
        return;
    }
    let line = |cells: &[String]| Vec::from_iter(cells.iter().map(|cell| plain(cell))).join(" | ");
    let _ = writeln!(out, "\n### {}\n", plain(&table.title));
    let _ = writeln!(out, "| {} |", line(&table.heads));
    let _ = writeln!(out, "|{}", "---|".repeat(table.heads.len()));
    for row in table.rows.iter().take(ROWS_MAX) {
        let _ = writeln!(out, "| {} |", line(row));
    }
    if table.rows.len() > ROWS_MAX {
        let _ = writeln!(out, "\nThe page has {} more.", table.rows.len() - ROWS_MAX);
    }
}
