//! A node that ended by itself, and what a person has to know of that.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use testimony_engine::NodeName;
use tokio::sync::mpsc;

use crate::os::process::{Child, Exit};

/// How much of a reason is told; all of it is in the node's folder.
const REASON_MAX: usize = 120;
/// How much of a dead node's standard error is told.
const TAIL_BYTES: u64 = 2_000;
const LINES_MAX: usize = 6;

/// A node ended although nobody asked it to.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{node} ended by itself with {exit}; {}", last_words(stderr))]
pub struct Death {
    /// The node.
    pub node: NodeName,
    /// How it ended.
    pub exit: Exit,
    /// The last lines that it wrote to its standard error.
    pub stderr: String,
}

impl Death {
    /// Who ended, and why by their own account: one sentence for all that ended alike, in the order
    /// of the first of them.
    pub fn in_sentences(deaths: &[Death]) -> Vec<String> {
        let mut groups: Vec<Vec<&Death>> = Vec::new();
        for death in deaths {
            let is_alike = |group: &&mut Vec<&Death>| group[0].is_like(death);
            match groups.iter_mut().find(is_alike) {
                Some(group) => group.push(death),
                None => groups.push(vec![death]),
            }
        }
        groups.iter().map(|group| sentence(group)).collect()
    }

    /// Whether it ended for the same reason, but for a number: that of a message, or an address.
    fn is_like(&self, other: &Death) -> bool {
        let reason = |death: &Death| reason(&death.stderr).map(|reason| without_numbers(&reason));
        self.exit == other.exit && reason(self) == reason(other)
    }
}

/// The end of what a node wrote, in one line.
pub(crate) fn last_words(stderr: &str) -> String {
    let lines = stderr.lines().map(str::trim_end);
    let lines: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
    match lines[..] {
        [] => "its stderr is empty".to_owned(),
        _ => format!("the end of its stderr: {}", printable(&lines.join(" / "))),
    }
}

/// The text without anything that a terminal obeys: control characters, and the marks that turn
/// the direction of writing.
pub(crate) fn printable(text: &str) -> String {
    let shown = |letter: char| match letter {
        '\t' => ' ',
        '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => '\u{fffd}',
        _ if letter.is_control() => '\u{fffd}',
        _ => letter,
    };
    text.chars().map(shown).collect()
}

fn sentence(alike: &[&Death]) -> String {
    let names: BTreeSet<&NodeName> = alike.iter().map(|death| &death.node).collect();
    let names: Vec<&str> = names.into_iter().map(NodeName::as_str).collect();
    let who = match &names[..] {
        [one] => format!("{one} ended by itself"),
        [others @ .., last] => format!("{} and {last} ended by themselves", others.join(", ")),
        [] => String::new(),
    };
    let exit = alike[0].exit;
    let mut reasons = alike.iter().filter_map(|death| reason(&death.stderr));
    match reasons.next() {
        None => format!("{who} with {exit} and said nothing on standard error."),
        Some(first) if reasons.all(|other| other == first) => format!("{who}: {first} ({exit})."),
        Some(first) => format!("{who}: {} ({exit}).", without_numbers(&first)),
    }
}

/// The line of a node's standard error that says why it ended. Most languages say that last, or
/// last before an indented list of calls; Go and Rust list the calls less neatly, but begin with a
/// word of their own.
fn reason(stderr: &str) -> Option<String> {
    let lines = stderr.lines().map(str::trim_end);
    let lines: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
    let is_panic = |line: &&str| {
        line.starts_with("panic: ")
            || line.starts_with("fatal error: ")
            || (line.starts_with("thread '") && line.contains(" panicked at "))
    };
    let is_remark = |line: &&str| {
        line.starts_with(char::is_whitespace)
            || line.starts_with("note: ")
            || line.starts_with("Node.js v")
    };
    let panic = lines.iter().rposition(is_panic);
    let said = match panic.map(|at| &lines[at..]) {
        // Rust says where, and why in the next line.
        Some([place, why, ..]) if place.ends_with(':') => format!("{place} {why}"),
        Some([why, ..]) => (*why).to_owned(),
        _ => {
            let telling = lines.iter().rfind(|line| !is_remark(line));
            telling.or(lines.last())?.trim().to_owned()
        }
    };
    let said = printable(&said);
    let short: String = said.chars().take(REASON_MAX).collect();
    Some(if short == said { said } else { short + "..." })
}

/// The text with `...` in place of each number.
fn without_numbers(text: &str) -> String {
    let mut without = String::new();
    for letter in text.chars() {
        match letter.is_ascii_digit() {
            true if without.ends_with("...") => {}
            true => without.push_str("..."),
            false => without.push(letter),
        }
    }
    without
}

/// Tells the end of a process that nobody asked to end.
pub(crate) async fn watch(
    node: NodeName,
    child: Arc<Child>,
    may_end: Arc<AtomicBool>,
    stderr: PathBuf,
    deaths: mpsc::UnboundedSender<Death>,
) {
    let Ok(exit) = child.ended().await else {
        return;
    };
    if may_end.load(Ordering::SeqCst) {
        tracing::info!(%node, %exit, "exited, which the fault allows");
    } else if !child.expected_to_end() {
        let stderr = tail(&stderr).unwrap_or_else(|error| format!("(cannot be read: {error})"));
        // The run reports it in a sentence of its own.
        tracing::info!(%node, %exit, "ended by itself");
        // Nobody listens any more at the very end of a run.
        let _ = deaths.send(Death { node, exit, stderr });
    }
}

/// The last lines that a file has got since it had `from` bytes, without Go's list of calls.
pub(crate) fn last_lines(path: &Path, from: u64) -> Vec<String> {
    let text = tail_within(path, from, 32 * TAIL_BYTES).unwrap_or_default();
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let lines: Vec<&str> = lines
        .take_while(|line| !line.starts_with("goroutine "))
        .collect();
    let last = &lines[lines.len().saturating_sub(LINES_MAX)..];
    last.iter().map(|line| (*line).to_owned()).collect()
}

pub(crate) fn tail(path: &Path) -> io::Result<String> {
    tail_within(path, 0, TAIL_BYTES)
}

fn tail_within(path: &Path, from: u64, bytes: u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(length.saturating_sub(bytes).max(from)))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn death(node: &str, stderr: &str) -> Death {
        let exit = Exit {
            code: Some(1),
            signal: None,
        };
        let (node, stderr) = (node.into(), stderr.to_owned());
        Death { node, exit, stderr }
    }

    #[test]
    fn nodes_that_ended_alike_share_a_sentence() {
        let traceback = |number: u32| {
            format!(
                "got write\ngot read\nTraceback (most recent call last):\n  File \"node.py\", \
                 line 17, in <module>\n    waiting.pop(number)\nKeyError: {number}"
            )
        };
        let deaths = [
            death("n3", &traceback(71)),
            death("n1", ""),
            death("n2", &traceback(8)),
            death("n3", &traceback(9)),
        ];
        let told = Death::in_sentences(&deaths);
        assert_eq!(
            told,
            [
                "n2 and n3 ended by themselves: KeyError: ... (exit code 1).",
                "n1 ended by itself with exit code 1 and said nothing on standard error."
            ]
        );
        let one = Death::in_sentences(&deaths[..1]);
        assert_eq!(one, ["n3 ended by itself: KeyError: 71 (exit code 1)."]);
    }

    #[test]
    fn what_a_node_wrote_cannot_command_a_terminal() {
        let death = death(
            "n1",
            "starting\r\n\u{1b}]0;title\u{7}disk\rfull\u{9b}1A\u{202e}",
        );
        let shown = "\u{fffd}]0;title\u{fffd}disk\u{fffd}full\u{fffd}1A\u{fffd}";
        assert!(death.to_string().ends_with(&format!("starting / {shown}")));
        let told = format!("n1 ended by itself: {shown} (exit code 1).");
        assert_eq!(Death::in_sentences(&[death]), [told]);
    }

    #[test]
    fn the_reason_is_found_where_each_language_says_it() {
        let go = "listening\npanic: no leader\n\ngoroutine 1 [running]:\nmain.main()\n\t/x.go:4\n\
                  exit status 2";
        let rust = "\nthread 'main' (7) panicked at src/main.rs:2:5:\nno leader\nnote: run with \
                    `RUST_BACKTRACE=1` environment variable to display a backtrace";
        let ruby = "x.rb:3:in `go': no leader (RuntimeError)\n\tfrom x.rb:9:in `<main>'";
        let java = "Exception in thread \"main\" Oops: no leader\n\tat Main.main(Main.java:3)";
        let node =
            "/x.js:3\n  throw e\n  ^\n\nError: no leader\n    at x.js:3:9\n\nNode.js v18.1.0";
        let found = [go, rust, ruby, java, node].map(|stderr| reason(stderr).unwrap());
        assert_eq!(
            found,
            [
                "panic: no leader",
                "thread 'main' (7) panicked at src/main.rs:2:5: no leader",
                "x.rb:3:in `go': no leader (RuntimeError)",
                "Exception in thread \"main\" Oops: no leader",
                "Error: no leader"
            ]
        );
        assert_eq!(reason("  one\n  two").unwrap(), "two");
        assert_eq!(reason("\n \n"), None);
    }
}
