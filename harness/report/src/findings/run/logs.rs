//! The steps that led to a violation, and the lines of the nodes' output that they quote.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::Serialize;
use testimony_engine::finding::without_numbers;

use crate::words::phrase;

/// The most log lines that one step quotes.
const LINES_MAX: usize = 3;
/// The most characters of a quoted line.
const LINE_MAX: usize = 400;
/// Where a node writes more than can be quoted, lines with these words come first.
const KEYWORDS: [&str; 14] = [
    "leader", "primary", "master", "elect", "vote", "step", "rollback", "truncat", "recover",
    "quorum", "error", "warn", "fatal", "panic",
];

/// A file of a node's output.
#[derive(Clone, Debug, Serialize)]
pub struct LogFile {
    /// The node that wrote the file.
    pub node: String,
    /// The file's path within the run's folder.
    pub path: String,
}

/// A line that a node wrote.
#[derive(Clone, Debug, Serialize)]
pub struct LogLine {
    /// When the line was first seen in its file.
    pub time_ns: u64,
    /// The line, without colours and control characters.
    pub text: String,
}

/// One step on the way to a violation.
#[derive(Clone, Debug, Serialize)]
pub struct Step {
    /// When the step happened.
    pub time_ns: u64,
    /// The node that the step is about, if that is known.
    pub node: Option<String>,
    /// Whether the violation can be understood without this step.
    #[serde(skip)]
    pub(crate) is_aside: bool,
    /// A description of the event.
    pub text: String,
    /// The lines that the node logged around the time of the step.
    pub log: Vec<LogLine>,
    /// The number of the injection that begins with this step, if the story has chosen it as a
    /// likely cause, and not only because it was in effect.
    #[serde(skip)]
    pub injection: Option<u64>,
}

impl Step {
    pub(crate) fn new(time_ns: u64, node: Option<&str>, text: &str) -> Self {
        Step {
            time_ns,
            node: node.map(str::to_owned),
            is_aside: false,
            text: phrase::printable(text),
            log: Vec::new(),
            injection: None,
        }
    }

    /// The step's time in seconds, such as `1.903 s`.
    pub(crate) fn at(&self) -> String {
        seconds(self.time_ns)
    }

    /// The step's log lines, each with its own time, since a line may be from before or after the
    /// step.
    pub(crate) fn quotes(&self) -> impl Iterator<Item = String> {
        let node = self.node.as_deref().unwrap_or_default();
        let lines = self.log.iter();
        lines.map(move |line| format!("{} {node}| {}", seconds(line.time_ns), line.text))
    }
}

fn seconds(time_ns: u64) -> String {
    phrase::Instants::telling_apart([]).say(time_ns) + " s"
}

impl LogFile {
    /// The file `stream` of a node.
    pub fn new(node: &str, stream: &str) -> Self {
        LogFile {
            node: node.to_owned(),
            path: format!("nodes/{node}/{stream}"),
        }
    }
}

impl LogLine {
    /// Cleans a line of a node's output: removes its colour codes, and shortens it.
    pub fn new(time_ns: u64, raw: &str) -> Self {
        let mut parts = raw.split("\u{1b}[");
        let first = parts.next();
        let is_code = |c: char| c.is_ascii_digit() || c == ';';
        let rest = parts.map(|part| {
            part.trim_start_matches(is_code)
                .strip_prefix('m')
                .unwrap_or(part)
        });
        let text = String::from_iter(first.into_iter().chain(rest));
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        LogLine {
            time_ns,
            text: phrase::printable(&phrase::shorten(&text, LINE_MAX)),
        }
    }
}

/// Chooses the lines to quote of those `around` a step, within the times `nearest` to it: those
/// with a keyword first, and then those nearest to `moment`. Returns them in the order in which
/// they were written.
///
/// A node that logs each request has such lines around every step, and they would read as the
/// answer to the step's call. So a kind of line that recurs is quoted only if it has a keyword, and
/// then once.
pub(crate) fn choose(
    around: &[LogLine],
    nearest: &RangeInclusive<u64>,
    moment: u64,
) -> Vec<LogLine> {
    let kinds = Vec::from_iter(around.iter().map(|line| without_numbers(&line.text)));
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for kind in &kinds {
        *counts.entry(kind).or_default() += 1;
    }

    let mut candidates = Vec::new();
    for (number, line) in around.iter().enumerate() {
        let text = line.text.to_lowercase();
        let is_plain = !KEYWORDS.iter().any(|word| text.contains(word));
        let is_routine = is_plain && counts[kinds[number].as_str()] > LINES_MAX;
        if !text.is_empty() && !is_routine && nearest.contains(&line.time_ns) {
            candidates.push((is_plain, line.time_ns.abs_diff(moment), number));
        }
    }
    candidates.sort_unstable();

    let mut chosen = Vec::from_iter(candidates.into_iter().map(|(.., number)| number));
    let mut quoted_kinds = BTreeSet::new();
    let mut quoted_texts = BTreeSet::new();
    chosen.retain(|&number| {
        let kind = kinds[number].as_str();
        let is_new_text = quoted_texts.insert(&around[number].text);
        is_new_text && (counts[kind] <= LINES_MAX || quoted_kinds.insert(kind))
    });
    chosen.truncate(LINES_MAX);
    chosen.sort_by_key(|&number| (around[number].time_ns, number));
    Vec::from_iter(chosen.into_iter().map(|number| around[number].clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_recurs_is_quoted_only_with_a_keyword_and_then_once() {
        let mut around = vec![LogLine::new(3, "snapshot saved"); 2];
        for time in 0..10 {
            around.push(LogLine::new(time, &format!("GET /k{time} 200")));
            around.push(LogLine::new(time, &format!("no quorum for entry {time}")));
        }
        let quoted = choose(&around, &(2..=8), 6);
        let texts = Vec::from_iter(quoted.iter().map(|line| line.text.as_str()));
        assert_eq!(texts, ["snapshot saved", "no quorum for entry 6"]);
    }
}
