//! The steps that led to a violation, and the lines of the nodes' output that they quote.

use serde::Serialize;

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
#[non_exhaustive]
pub struct LogFile {
    /// The node that wrote the file.
    pub node: String,
    /// The file's path within the run's folder.
    pub path: String,
}

/// A line that a node wrote.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct LogLine {
    /// When the line was first seen in its file.
    pub time_ns: u64,
    /// The line, without colours and control characters.
    pub text: String,
}

/// One step on the way to a violation.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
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
    /// The number of the injection that begins with this step.
    #[doc(hidden)]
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

/// Chooses the lines to quote: those with a keyword first, and then those nearest to `moment`.
/// Returns them in the order in which they were written.
pub(crate) fn choose(lines: Vec<LogLine>, moment: u64) -> Vec<LogLine> {
    let mut lines = Vec::from_iter(lines.into_iter().enumerate());
    lines.retain(|(_, line)| !line.text.is_empty());
    lines.sort_by_cached_key(|(_, line)| {
        let text = line.text.to_lowercase();
        let is_plain = !KEYWORDS.iter().any(|word| text.contains(word));
        (is_plain, line.time_ns.abs_diff(moment))
    });
    lines.truncate(LINES_MAX);
    lines.sort_by_key(|(number, line)| (line.time_ns, *number));
    lines.into_iter().map(|(_, line)| line).collect()
}
