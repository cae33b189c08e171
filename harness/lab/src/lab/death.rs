//! Notices a node that ends by itself, and reads the end of its output.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use testimony_engine::NodeName;
use testimony_engine::finding::Exit;
use testimony_engine::finding::{CrashReader, in_sentences, printable};
use tokio::sync::mpsc;

use crate::os::process::Child;

/// How many bytes from the end of a dead node's standard error are reported.
const TAIL_BYTES: u64 = 2_000;
const LINES_MAX: usize = 6;
/// How many characters of each line of a crash are reported.
const LINE_CHARS_MAX: usize = 500;
/// How far from the end of the output the beginning of a crash is looked for.
const DUMP_BYTES_MAX: u64 = 1 << 20;

/// A node ended although the lab did not ask it to.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{node} ended by itself with {exit}; {}", quote_stderr(stderr))]
pub struct Death {
    /// The node.
    pub node: NodeName,
    /// How the node ended.
    pub exit: Exit,
    /// The last lines that the node wrote to its standard error.
    pub stderr: String,
}

impl Death {
    /// Describes which nodes ended, and the cause that their output gives. Nodes that ended in the
    /// same way share a sentence.
    pub(crate) fn in_sentences(deaths: &[Death]) -> Vec<String> {
        in_sentences(
            deaths
                .iter()
                .map(|death| (&death.node, death.exit, &*death.stderr)),
        )
    }

    /// Quotes the last lines of the `stdout` file in a node's folder. `None` if there are none.
    pub fn quote_stdout_in(folder: &Path) -> Option<String> {
        end_of("stdout", &last_lines(&folder.join("stdout"), 0).join("\n"))
    }

    /// Whether the end of a node's `stderr` or `stdout` has these `words` in small letters.
    pub fn is_said_in(folder: &Path, words: &str) -> bool {
        ["stderr", "stdout"]
            .into_iter()
            .filter_map(|stream| tail_within(&folder.join(stream), 0, 2 * TAIL_BYTES).ok())
            .any(|output| output.to_lowercase().contains(words))
    }
}

/// Quotes the end of a node's standard error for a message.
pub(crate) fn quote_stderr(stderr: &str) -> String {
    end_of("stderr", stderr).unwrap_or_else(|| "its stderr is empty".to_owned())
}

/// Quotes the ends of the files `stderr` and `stdout` in a folder. Either may have the cause of an
/// exit: Redis and Consul write their errors to stdout.
pub(crate) fn quote_output_in(folder: &Path) -> String {
    let stderr = tail(&folder.join("stderr")).unwrap_or_default();
    match (end_of("stderr", &stderr), Death::quote_stdout_in(folder)) {
        (Some(stderr), Some(stdout)) => format!("{stderr}\n{stdout}"),
        (Some(only), None) | (None, Some(only)) => only,
        (None, None) => quote_stderr(""),
    }
}

fn end_of(stream: &str, output: &str) -> Option<String> {
    let lines = output.lines().map(str::trim_end);
    let lines: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
    let lines = Vec::from_iter(lines.into_iter().map(printable));
    let said = match lines.len() {
        0 => return None,
        1 | 2 => format!(" {}", lines.join(" / ")),
        // A backtrace is unreadable in one line.
        _ => lines.iter().map(|line| format!("\n    | {line}")).collect(),
    };
    Some(format!("the end of its {stream}:{said}"))
}

/// Reports the end of a process that the lab did not ask to end, unless a fault that is at work
/// `takes` the exit and reports it.
pub(crate) async fn watch(
    node: NodeName,
    child: Arc<Child>,
    takes: impl FnOnce(Exit) -> bool,
    stderr: PathBuf,
    deaths: mpsc::UnboundedSender<Death>,
) {
    let Ok(exit) = child.ended().await else {
        return;
    };
    if takes(exit) {
        tracing::info!(%node, %exit, "exited, which the fault allows");
    } else if !child.expected_to_end() {
        let stderr = tail(&stderr).unwrap_or_else(|error| format!("(cannot be read: {error})"));
        // This is no warning, because the run reports the death itself.
        tracing::info!(%node, %exit, "ended by itself");
        // At the very end of a run the receiver is gone.
        let _ = deaths.send(Death { node, exit, stderr });
    }
}

/// The last lines of a file after its first `from` bytes, without Go's goroutine dump.
pub(crate) fn last_lines(path: &Path, from: u64) -> Vec<String> {
    let text = tail_within(path, from, 32 * TAIL_BYTES).unwrap_or_default();
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let lines: Vec<&str> = lines
        .take_while(|line| !line.starts_with("goroutine "))
        .collect();
    let last = &lines[lines.len().saturating_sub(LINES_MAX)..];
    last.iter().map(|line| (*line).to_owned()).collect()
}

/// The end of a program's output. If that is a long crash, such as Go's dump of all goroutines, it
/// is the part that tells the cause instead.
pub(crate) fn tail(path: &Path) -> io::Result<String> {
    let mut crash = CrashReader::default();
    for line in tail_within(path, 0, DUMP_BYTES_MAX)?.lines() {
        if !line.trim().is_empty() {
            crash.push(line.trim_end());
        }
    }
    let Some(lines) = crash.lines() else {
        return tail_within(path, 0, TAIL_BYTES);
    };
    // Python tells the cause last, so cut each line and not the whole.
    let lines = lines.iter().map(|line| format!("{line:.LINE_CHARS_MAX$}"));
    Ok(Vec::from_iter(lines).join("\n"))
}

/// The last `bytes` of a file as trimmed text, but nothing before the offset `from`.
pub(crate) fn tail_within(path: &Path, from: u64, bytes: u64) -> io::Result<String> {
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

    fn quoted(output: &str) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, output).unwrap();
        tail(file.path()).unwrap()
    }

    #[test]
    fn a_long_crash_of_python_or_node_js_is_quoted_with_its_cause() {
        let head = "Traceback (most recent call last):";
        let frames = "  File \"kv.py\", line 2, in f\n    g()\n".repeat(100);
        let link = "During handling of the above exception, another exception occurred:";
        let python = quoted(&format!(
            "{head}\n{frames}KeyError: 'port'\n\n{link}\n\n{head}\n{frames}SystemExit: 1\n"
        ));
        assert!(python.contains("KeyError: 'port'") && python.ends_with("SystemExit: 1"));

        let frames = "    at Module.load (node:internal/modules/cjs/loader:1266:32)\n".repeat(50);
        let node_js = quoted(&format!("Error: no port\n{frames}\nNode.js v20.1.0\n"));
        assert!(node_js.starts_with("Error: no port\n"), "{node_js}");
    }

    #[test]
    fn a_crash_of_go_is_quoted_from_its_beginning_unless_other_output_follows() {
        let idle = "goroutine 7 [sleep]:\nmain.wait()\n\t/app/main.go:9 +0x1d\n\n".repeat(300);
        let panic = format!("listening\npanic: no leader\n\n{idle}");
        assert!(quoted(&panic).starts_with("panic: no leader\ngoroutine 7"));
        assert_eq!(quoted(&panic).lines().count(), 8);

        let abort = format!("{panic}log.c:3: Assertion failed\nSIGABRT: abort\n{idle}gs     0x0\n");
        assert!(quoted(&abort).starts_with("log.c:3: Assertion failed\nSIGABRT"));
        assert!(quoted(&format!("{panic}the port is taken\n")).ends_with("is taken"));
    }

    fn death(node: &str, stderr: &str) -> Death {
        let exit = Exit {
            code: Some(1),
            signal: None,
        };
        Death {
            node: node.into(),
            exit,
            stderr: stderr.to_owned(),
        }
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
                "n1 ended by itself with exit code 1 and logged no reason."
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
}
