//! The kinds of lines in a run's logs, by which the runs of a hunt are compared.

use std::collections::BTreeSet;

use crate::units::pattern::without_colours;

/// Stands for the part of a line that differs from one run to the next.
const GAP: char = '…';
/// Only this many bytes of a log line are used to classify it.
const LINE_MAX: usize = 240;
/// The most kinds of lines that are kept. A log with random words has arbitrarily many.
const KINDS_MAX: usize = 2_000;

/// The different lines of a log, with `…` in place of counts, times, addresses and nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogKinds {
    /// The distinct log lines, with their varying parts masked.
    pub kinds: BTreeSet<String>,
    /// Whether lines were dropped because the limit on distinct lines was reached.
    pub is_incomplete: bool,
}

impl LogKinds {
    /// Notes a line, unless it belongs to a stack trace. That follows from a crash, and says
    /// nothing about what led to it.
    pub fn add(&mut self, line: &str) {
        if is_of_stack_trace(line) {
            return;
        }
        let kind = LogKinds::kind_of(line);
        if kind.is_empty() || self.kinds.contains(&kind) {
            return;
        }
        if self.kinds.len() < KINDS_MAX {
            self.kinds.insert(kind);
        } else {
            self.is_incomplete = true;
        }
    }

    /// Normalizes a log line, so that lines which differ only in numbers are equal. It keeps the
    /// text from the first word without a digit to the last, with one `…` for each run of words
    /// with digits.
    pub fn kind_of(line: &str) -> String {
        let line = without_colours(line);
        let is_separator = |letter: char| !letter.is_alphanumeric();
        let mut kind = String::new();
        let mut last_end = 0;
        let mut start = 0;
        for part in line.split_inclusive(is_separator) {
            let word = part.trim_end_matches(is_separator);
            if start + word.len() > LINE_MAX {
                break;
            }
            if !word.is_empty() && !word.contains(char::is_numeric) {
                if !kind.is_empty() {
                    push_between(&mut kind, &line[last_end..start]);
                }
                kind.push_str(word);
                last_end = start + word.len();
            }
            start += part.len();
        }
        let closes = |letter: &char| ")]}>\"'".contains(*letter);
        if !kind.is_empty() {
            kind.extend(line[last_end..].chars().take(LINE_MAX).take_while(closes));
        }
        kind
    }

    /// A regular expression that matches every line of a kind.
    pub fn pattern_of(kind: &str) -> String {
        Vec::from_iter(kind.split(GAP).map(regex::escape)).join(".*")
    }
}

/// Whether the line belongs to a stack trace. Most languages indent their frames. Go writes the
/// call unindented, and indents only its location.
fn is_of_stack_trace(line: &str) -> bool {
    const STARTS: [&str; 7] = [
        "\t",
        "  ",
        "goroutine ",
        "created by ",
        "Traceback (",
        "stack backtrace:",
        "note: run with",
    ];
    let callee = line.split_once('(').map(|(callee, _)| callee);
    let is_call = callee.is_some_and(|name| name.contains('.') && !name.contains(' '));
    (is_call && line.ends_with(')')) || STARTS.iter().any(|start| line.starts_with(start))
}

/// Appends the text between two words, with a gap from its first varying letter to its last.
fn push_between(kind: &mut String, text: &str) {
    let varies = |letter: char| letter.is_alphanumeric() || letter.is_control();
    let mut pieces = text.split(varies);
    kind.extend(pieces.next());
    if let Some(last) = pieces.next_back() {
        kind.push(GAP);
        kind.push_str(last);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chance::Chance;

    #[test]
    fn lines_that_differ_in_times_nodes_and_lists_are_one_kind() {
        let mut log = LogKinds::default();
        log.add("12:00:01.5 \x1b[1mINFO\x1b[0m n1 sent [1, 2] to 10.0.0.1:80");
        log.add("13:10:00.0 INFO n2 sent [7] to 10.0.0.2:80");
        log.add("  at Server.main");
        log.add("goroutine 1 [running]:");
        log.add("main.(*Store).load(0xc0, {0x1, 0x2})");
        log.add("42");
        assert_eq!(Vec::from_iter(log.kinds), ["INFO … sent […] to"]);
    }

    #[test]
    fn the_pattern_of_a_kind_matches_its_line() {
        let letters = Vec::from_iter("abé日7 .*[(\\…\t-#".chars());
        let mut chance = Chance::new(1, "lines");
        for _ in 0..200 {
            let length = chance.index(200);
            let line = String::from_iter((0..length).map(|_| chance.one_of(&letters)));
            let pattern = LogKinds::pattern_of(&LogKinds::kind_of(&line));
            let pattern = regex::Regex::new(&pattern).unwrap();
            assert!(pattern.is_match(&line), "{line:?}");
        }
    }
}
