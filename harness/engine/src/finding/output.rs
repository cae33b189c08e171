//! Reads the nodes' logs: their last lines, their panics, and the reason why a node ended.

mod crash;
mod go_crash;
mod uncaught;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::record::{Finding, FindingKind, signature};
use crate::units::nanos::Nanos;
use crash::CAUSED_BY;
pub use crash::CrashReader;

/// How many lines of each stream are kept.
const LINES_MAX: usize = 8;
/// How many letters of a line are kept, and of a cause. The node's folder has all of them.
pub(super) const LINE_MAX: usize = 500;
const CAUSE_MAX: usize = 120;
/// The most characters in the reason for an exit: enough for a long path and a message.
const REASON_MAX: usize = 320;

/// The messages that runtimes and sanitizers print when a program detects a bug in itself. Python's
/// `Traceback` is absent, because servers print one for every client that hangs up.
const PANICS: [&str; 15] = [
    " panicked at ",
    "http: panic serving",
    "PANIC: ",
    "AssertionError",
    "assertion failed",
    "Assertion failed",
    "ASSERTION FAILED",
    "TRAP: ",
    "Sanitizer: ",
    "WARNING: DATA RACE",
    // Go's text for a panic of its runtime, which a server may catch and log in its own format.
    "runtime error: ",
    // A shell, a master process or a handler reports the crash of a process that is then replaced.
    "Segmentation fault",
    "on signal 11",
    "by signal 11",
    "by signal: 11",
];

/// The messages of Go, Java and Python that count only at the start of a line.
const PANIC_STARTS: [&str; 3] = ["panic: ", "fatal error: ", THREAD_EXCEPTION];
const THREAD_EXCEPTION: &str = "Exception in thread ";

/// One of a node's two output files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    /// The node's standard output.
    Stdout,
    /// The node's standard error.
    Stderr,
}

/// The end of what a node has written since its start.
#[derive(Clone, Debug, Default)]
pub(super) struct Tail {
    stdout: VecDeque<String>,
    stderr: VecDeque<String>,
    /// The latest panic with its message. A stack trace pushes both out of the last lines.
    panic: Option<LoggedPanic>,
    crash: CrashReader,
    /// When the last line was kept, and whether the node has served a request since.
    last_line_at: Nanos,
    has_served_since: bool,
    /// When the node last logged each of the texts that can explain an exit.
    exit_texts: BTreeMap<String, Nanos>,
}

#[derive(Clone, Debug)]
struct LoggedPanic {
    time: Nanos,
    stream: Stream,
    lines: Vec<String>,
}

impl LoggedPanic {
    /// Whether `line` is the message that is still to come. Python prints a traceback before it,
    /// and those of several threads may be mixed.
    fn has_message_in(&self, line: &str) -> bool {
        let may_be_message = !is_of_python(&self.lines[0]) || uncaught::is_python_exception(line);
        is_unfinished(&self.lines) && may_be_message
    }
}

impl Tail {
    /// Adds a line, which was the `original` before it was redacted. Returns the lines of a panic
    /// if this line belongs to one.
    pub(super) fn push(
        &mut self,
        now: Nanos,
        stream: Stream,
        line: &str,
        original: &str,
    ) -> Option<&[String]> {
        let original = shortened(original.trim_end(), LINE_MAX);
        let line = shortened(line.trim_end(), LINE_MAX);
        if line.is_empty() {
            return None;
        }

        // A server that logs each request would push its last words out of the tail. The message
        // of a panic may read like a request too.
        let is_message = self
            .panic
            .as_ref()
            .is_some_and(|panic| panic.stream == stream && panic.has_message_in(&original));
        self.has_served_since = is_request_line(&original) && !is_message && !is_panic(&original);
        if self.has_served_since {
            return None;
        }

        self.last_line_at = now;
        if stream == Stream::Stderr {
            self.crash.push(&line);
        }
        let lines = match stream {
            Stream::Stdout => &mut self.stdout,
            Stream::Stderr => &mut self.stderr,
        };
        lines.push_back(line.clone());
        if lines.len() > LINES_MAX {
            lines.pop_front();
        }

        match &mut self.panic {
            Some(panic) if is_message => panic.lines.push(line),
            _ if is_panic(&original) => {
                self.panic = Some(LoggedPanic {
                    time: now,
                    stream,
                    lines: vec![line],
                });
            }
            _ => return None,
        }
        self.panic.as_ref().map(|panic| &panic.lines[..])
    }

    /// Whether the latest panic begins with one of these lines.
    pub(super) fn has_panic_among(&self, lines: &[String]) -> bool {
        let panic = self.panic.as_ref();
        panic.is_some_and(|panic| lines.contains(&panic.lines[0]))
    }

    pub(super) fn note_exit_text(&mut self, now: Nanos, text: &str) {
        self.exit_texts.insert(text.to_owned(), now);
    }

    /// The texts that can explain an exit, and that the node has logged at `since` or later.
    pub(super) fn exit_texts_since(&self, since: Nanos) -> Vec<String> {
        let recent = self.exit_texts.iter().filter(|(_, time)| **time >= since);
        recent.map(|(text, _)| text.clone()).collect()
    }

    pub(super) fn forget_exit_texts(&mut self) {
        self.exit_texts.clear();
    }

    /// Dates the logged texts later by the length of a `pause`, in which the node could not carry
    /// out an exit that it had announced.
    pub(super) fn postpone_exit_texts(&mut self, pause: Duration) {
        for time in self.exit_texts.values_mut() {
            *time = *time + pause;
        }
    }

    /// The last lines of standard output, then those of standard error, or the beginning of a long
    /// crash in their place. A panic from `since` or later comes first if it is not among them.
    pub(super) fn last_lines(&self, since: Nanos) -> Vec<String> {
        // Old lines after which the node went on serving do not say why it ended.
        if self.has_served_since && self.last_line_at < since {
            return Vec::new();
        }
        let stderr = match self.crash.lines() {
            Some(lines) => Vec::from_iter(lines),
            None => Vec::from_iter(&self.stderr),
        };
        let last = || self.stdout.iter().chain(stderr.iter().copied());
        let panic = self.panic.iter().filter(|panic| panic.time >= since);
        let panic = panic.flat_map(|panic| &panic.lines);
        let pushed_out = panic.filter(|line| !last().any(|kept| kept == *line));
        let mut lines = Vec::from_iter(pushed_out.cloned());
        // Indented, the cause does not take the place of the reason.
        let cause = self.crash.last_cause();
        let cause = cause.filter(|line| !stderr.contains(line));
        lines.extend(cause.map(|line| format!("  {line}")));
        lines.extend(last().cloned());
        lines
    }
}

/// Whether a panic's message is still to come. Rust prints the location first, and Python the
/// thread.
pub(super) fn is_unfinished(panic: &[String]) -> bool {
    matches!(panic, [place] if place.ends_with(':') || is_of_python(place))
}

/// Whether the line begins the exception of a Python thread. Java puts the thread's name in quotes.
fn is_of_python(line: &str) -> bool {
    let thread = line.strip_prefix(THREAD_EXCEPTION);
    thread.is_some_and(|thread| !thread.starts_with('"'))
}

/// Regular expressions that match every line for which [`is_panic`] holds.
pub(super) fn panic_patterns() -> Vec<String> {
    let mut patterns = Vec::from(PANIC_STARTS.map(|start| format!("^{}", regex::escape(start))));
    patterns.push(r"Assertion `.*failed\.".to_owned());
    patterns.extend(PANICS.map(regex::escape));
    patterns
}

/// Whether a line reports a panic or a failed assertion. A simulation calls this, so it uses no
/// regular expression: the first use of one would shift the seeds of the nodes' hash maps.
pub(super) fn is_panic(line: &str) -> bool {
    PANIC_STARTS.iter().any(|start| line.starts_with(start))
        || (line.contains("Assertion `") && line.ends_with("failed."))
        || PANICS.iter().any(|words| line.contains(words))
}

/// Whether a panic only says that a connection broke, as faults and impatient clients make them do.
/// The thread that served it ends, and many servers are right to let it.
pub(super) fn is_about_connection(panic: &[String]) -> bool {
    // The names in the C library, and in the errors of Rust, Go, Java, Python and Node.js, without
    // their spaces and capitals.
    const ERRORS: [&str; 17] = [
        "brokenpipe",
        "epipe",
        "connectionreset",
        "econnreset",
        "connectionrefused",
        "econnrefused",
        "connectionaborted",
        "connectionclosed",
        "connectiontimedout",
        "closednetworkconnection",
        "notconnected",
        "noroutetohost",
        "hostunreachable",
        "socketexception",
        "sockettimeoutexception",
        "connectexception",
        "closedchannelexception",
    ];

    // Rust's first line only names a place, such as a file `pipe.rs`.
    let said = panic.last().map_or("", String::as_str).to_lowercase();
    let words = said.split(|letter: char| !letter.is_ascii_alphabetic());
    let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
    (0..words.len()).any(|first| {
        let rest = words[first..].concat();
        ERRORS.iter().any(|error| rest.starts_with(error))
    })
}

/// Whether a panic is an error that has ended one thread, and no failed assertion. A thread that
/// parses half a request may end like that, whatever the error is called.
pub(super) fn is_uncaught_error(panic: &[String]) -> bool {
    let ends_thread = [THREAD_EXCEPTION, " panicked at ", "http: panic serving"];
    let is_assertion = |line: &String| line.to_lowercase().contains("assert");
    ends_thread.iter().any(|words| panic[0].contains(words)) && !panic.iter().any(is_assertion)
}

/// Whether a line only records an HTTP request, as a server's access log does: it has a method and
/// a path, and no word of trouble.
pub fn is_request_line(line: &str) -> bool {
    const METHODS: [&str; 6] = ["GET", "PUT", "POST", "DELETE", "HEAD", "PATCH"];
    const TROUBLE: [&str; 7] = [
        "err",
        "fatal",
        "panic",
        "warn",
        "fail",
        "exception",
        "assert",
    ];

    let words = || line.split(|letter: char| letter.is_whitespace() || "\"'=,:[]".contains(letter));
    if !words().any(|word| METHODS.contains(&word)) || !words().any(|word| word.starts_with('/')) {
        return false;
    }
    let line = line.to_lowercase();
    !TROUBLE.iter().any(|word| line.contains(word))
}

/// Whether the line begins a panic of Go or Rust. Both print the reason before the stack trace.
fn is_fatal(line: &str) -> bool {
    line.starts_with("panic: ")
        || line.starts_with("fatal error: ")
        || (line.starts_with("thread '") && line.contains(" panicked at "))
}

/// The line that says why a node ended. Most languages print it last, or last before an indented
/// stack trace.
pub(super) fn reason(lines: &[String]) -> Option<String> {
    let is_remark = |line: &&String| {
        line.starts_with(char::is_whitespace)
            || line.starts_with("note: ")
            || line.starts_with("Node.js v")
            || line.starts_with("Crash dump is being written to: ")
    };
    let fatal = lines.iter().rposition(|line| is_fatal(line));
    // Go's report of a signal goes on with the program counter. A failed assertion before it says
    // more than the signal.
    let signal = lines
        .windows(2)
        .rposition(|pair| go_crash::is_signal(&pair[0]) && pair[1].starts_with("PC="));
    let assertion = signal
        .and_then(|at| at.checked_sub(1))
        .filter(|&at| is_panic(&lines[at]));
    let said = match fatal.or(assertion).or(signal).map(|at| &lines[at..]) {
        Some([place, why, ..]) if place.ends_with(':') => format!("{place} {why}"),
        Some([why, ..]) => why.clone(),
        _ => {
            let last_message = lines.iter().rfind(|line| !is_remark(line));
            last_message.or(lines.last())?.trim().to_owned()
        }
    };
    Some(shortened(&said, REASON_MAX))
}

/// The message of the error that has caused the others, or the message of a panic of Rust.
fn innermost_message(lines: &[String]) -> Option<&str> {
    let is_cause = |line: &String| line.trim_start().starts_with(CAUSED_BY);
    if let Some(at) = lines.iter().rposition(is_cause) {
        let message = lines[at].trim_start()[CAUSED_BY.len()..].trim();
        if !message.is_empty() {
            return Some(message);
        }
        let causes = lines[at + 1..].iter();
        return Some(
            causes
                .take_while(|line| line.starts_with(' '))
                .last()?
                .trim(),
        );
    }

    // Python prints the first exception of a chain first.
    let mut pairs = lines.windows(2);
    if let Some(pair) = pairs.find(|pair| uncaught::is_link_of_chain(&pair[1])) {
        return Some(&pair[0]);
    }
    let mut pairs = lines.windows(2);
    Some(&pairs.rfind(|pair| is_fatal(&pair[0]) && pair[0].ends_with(':'))?[1])
}

/// The innermost message in these log lines, if their [`reason`] lacks it.
pub(super) fn cause_behind_reason(lines: &[String]) -> Option<String> {
    let inner = shortened(innermost_message(lines)?, CAUSE_MAX);
    let is_told = reason(lines)?.contains(inner.trim_end_matches('.'));
    (!is_told).then_some(inner)
}

/// The reason for an exit in these log lines, shortened and without numbers, which vary between
/// runs. Stored runs depend on its length. The innermost message follows if the reason lacks it.
pub(super) fn gist(lines: &[String]) -> Option<String> {
    let outer = without_numbers(&shortened(&reason(lines)?, CAUSE_MAX));
    let inner = innermost_message(lines).unwrap_or_default();
    let inner = without_numbers(&shortened(inner, CAUSE_MAX));
    if outer.contains(&inner) {
        return Some(outer);
    }
    Some(signature::narrowed(&outer, &inner))
}

impl Finding {
    /// Whether this is a crash or a panic whose output has no words. Its cause fits many bugs.
    pub fn is_wordless(&self) -> bool {
        let has_words = gist(&self.lines).is_some_and(|gist| gist.contains(char::is_alphabetic));
        matches!(self.kind, FindingKind::Crash | FindingKind::Panic) && !has_words
    }
}

/// The text with `...` in place of each word that has a digit: a count, an address or a node.
pub fn without_numbers(text: &str) -> String {
    let mut without = String::new();
    for part in text.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric()) {
        let word = part.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric());
        if word.contains(|letter: char| letter.is_ascii_digit()) {
            without.extend(["...", &part[word.len()..]]);
        } else {
            without.push_str(part);
        }
    }
    without
}

/// The text without anything that a terminal obeys: control characters, and the marks that turn
/// the direction of writing.
pub fn printable(text: &str) -> String {
    let shown = |letter: char| match letter {
        '\t' => ' ',
        '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => '\u{fffd}',
        _ if letter.is_control() => '\u{fffd}',
        _ => letter,
    };
    text.chars().map(shown).collect()
}

/// At most `letters` of the text, printable.
pub(super) fn shortened(text: &str, letters: usize) -> String {
    printable(&testimony_core::words::shortened(text, letters, "..."))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn last_lines(stderr: &str) -> Vec<String> {
        let mut tail = Tail::default();
        for line in stderr.lines() {
            tail.push(Nanos::ZERO, Stream::Stderr, line, line);
        }
        tail.last_lines(Nanos::ZERO)
    }

    #[test]
    fn the_reason_of_an_exception_group_is_its_innermost_exception() {
        let group = r#"  + Exception Group Traceback (most recent call last):
  |   File "server.py", line 44, in <module>
  |     asyncio.run(main())
  | ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception)
  +-+---------------- 1 ----------------
    | Traceback (most recent call last):
    |   File "server.py", line 33, in compact
    |     raise KeyError("no such snapshot")
    | KeyError: 'no such snapshot'
    +------------------------------------"#;
        assert_eq!(
            reason(&last_lines(group)).unwrap(),
            "KeyError: 'no such snapshot'"
        );
    }

    #[test]
    fn the_reason_of_a_full_heap_of_node_js_is_its_fatal_error() {
        let error = "FATAL ERROR: Reached heap limit";
        let frames = (1..=12).map(|number| format!("{number:2}: 0x195e476 [node]\n"));
        let output = format!(
            "{error}\n----- Native stack trace -----\n{}",
            String::from_iter(frames)
        );
        assert_eq!(reason(&last_lines(&output)).unwrap(), error);
    }

    #[test]
    fn the_reason_is_found_where_each_language_says_it() {
        let trace = "main.main()\n\t/x.go:4\n".repeat(50);
        let go = format!("listening\npanic: no leader\n\ngoroutine 1 [running]:\n{trace}");
        let rust = format!("\nthread 'main' (7) panicked at src/main.rs:2:5:\nno leader\n{trace}");
        let ruby = "x.rb:3:in `go': no leader (RuntimeError)\n\tfrom x.rb:9:in `<main>'";
        let java = "Exception in thread \"main\" Oops: no leader\n\tat Main.main(Main.java:3)";
        let node =
            "/x.js:3\n  throw e\n  ^\n\nError: no leader\n    at x.js:3:9\n\nNode.js v18.1.0";
        let found =
            [&go, &rust, ruby, java, node].map(|stderr| reason(&last_lines(stderr)).unwrap());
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
        assert_eq!(reason(&last_lines("  one\n  two")).unwrap(), "two");
        assert_eq!(reason(&last_lines("\n \n")), None);
    }

    #[test]
    fn a_crash_of_go_is_quoted_from_its_beginning() {
        let idle = "goroutine 7 [sleep]:\nmain.wait()\n\t/app/main.go:9 +0x1d\n\n".repeat(300);
        let panic = last_lines(&format!(
            "listening\npanic: no leader\n\ngoroutine 1 [running]:\nmain.vote()\n{idle}"
        ));
        assert_eq!(
            panic[..3],
            ["panic: no leader", "goroutine 1 [running]:", "main.vote()"]
        );

        let abort = format!("SIGABRT: abort\nPC=0x7f m=3\n{idle}gs     0x0\n");
        assert_eq!(reason(&last_lines(&abort)).unwrap(), "SIGABRT: abort");
        let asserted = last_lines(&format!("log.c:3: Assertion failed\n{abort}"));
        assert_eq!(reason(&asserted).unwrap(), "log.c:3: Assertion failed");
    }

    #[test]
    fn a_crash_of_python_is_quoted_from_its_first_exception() {
        let head = "Traceback (most recent call last):";
        let frame = |number| format!("  File \"kv.py\", line {number}, in f\n    g()\n    ^^^\n");
        let frames = String::from_iter((2..40).map(frame));
        let link = "The above exception was the direct cause of the following exception:";
        let crash = format!(
            "listening\n{head}\n{}KeyError: 41\n\n{link}\n\n{head}\n{frames}RuntimeError: no term\n",
            frame(1)
        );
        let lines = last_lines(&crash);
        let expected = [
            head,
            "  File \"kv.py\", line 1, in f",
            "    g()",
            "KeyError: 41",
            link,
            head,
            "  ...",
            "  File \"kv.py\", line 38, in f",
            "    g()",
            "  File \"kv.py\", line 39, in f",
            "    g()",
            "RuntimeError: no term",
        ];
        assert_eq!(lines, expected);
        assert_eq!(reason(&lines).unwrap(), "RuntimeError: no term");

        // A server that has gone on after a traceback did not end with it.
        let lines = last_lines(&format!("{crash}FATAL lease expired\n"));
        assert_eq!(reason(&lines).unwrap(), "FATAL lease expired");

        // A loop of retries chains all of its exceptions.
        let retries = format!("{head}\n{frames}OSError: again\n{link}\n").repeat(500);
        let lines = last_lines(&format!("{retries}{head}\n{frames}SystemExit: 1\n"));
        assert!(lines[0] == head && lines.len() < 50, "{lines:?}");
        assert_eq!(reason(&lines).unwrap(), "SystemExit: 1");
    }

    #[test]
    fn a_crash_of_node_js_is_quoted_from_its_error() {
        let frames = "    at Module.load (node:internal/modules/cjs/loader:1266:32)\n".repeat(10);
        for properties in ["", "  errno: -2,\n  code: 'ENOENT'\n}\n"] {
            let lines = last_lines(&format!(
                "/x.js:3\n  throw e\n  ^\n\nError: no leader\n{frames}{properties}\nNode.js v20.1.0"
            ));
            assert_eq!(lines[0], "Error: no leader");
            assert_eq!(reason(&lines).unwrap(), "Error: no leader");
        }
    }

    #[test]
    fn a_panic_keeps_a_message_that_reads_like_a_request() {
        let place = "thread 'main' panicked at src/main.rs:9:5:";
        let message = "no route for GET /kv/a";
        let lines = last_lines(&format!("{place}\n{message}\nGET /health 200\n"));
        assert_eq!(lines, [place, message]);
    }

    #[test]
    fn lines_of_requests_neither_hide_the_last_words_nor_stand_for_them() {
        let requests = "12:00:01 127.0.0.1:5578 \"GET /health\" 200 5µs\n".repeat(20);
        let lines = last_lines(&format!("FATAL checksum mismatch\n{requests}"));
        assert_eq!(lines, ["FATAL checksum mismatch"]);
        assert!(!is_request_line("PUT /kv/a failed: the disk is full"));
        assert!(is_request_line(
            r#"{"method":"PUT","url":"http://n1/kv/a"}"#
        ));

        let mut tail = Tail::default();
        tail.push(Nanos(1), Stream::Stderr, "listening", "listening");
        assert_eq!(tail.last_lines(Nanos(5)), ["listening"]);
        tail.push(Nanos(9), Stream::Stdout, "GET /kv/a 200", "GET /kv/a 200");
        assert!(tail.last_lines(Nanos(5)).is_empty());
    }

    #[test]
    fn the_cause_of_an_erlang_crash_is_its_error_and_not_the_path_of_its_dump() {
        let cause = |error: &str, folder: &str| {
            gist(&last_lines(&format!(
                "Kernel pid terminated (application_controller) ({error})\r\n\r\n\
                 Crash dump is being written to: {folder}/erl_crash.dump...done"
            )))
        };
        assert_eq!(cause("timeout", "hunt"), cause("timeout", "replay"));
        assert_ne!(cause("timeout", "hunt"), cause("badarg", "hunt"));
    }

    #[test]
    fn crashes_with_different_innermost_messages_have_different_causes() {
        let head = "Traceback (most recent call last):\n  File \"kv.py\", line 1, in f";
        let link = "The above exception was the direct cause of the following exception:";
        let frames = "\tat Main.main(Main.java:3)\n".repeat(20);
        let far = "very-long-folder/".repeat(9);
        for output in [
            format!("{head}\nKeyError: INNER\n\n{link}\n\n{head}\nRuntimeError: no term"),
            format!("Exception in thread \"main\" Oops\n{frames}Caused by: Bad: INNER\n{frames}"),
            "Error: no start\n\nCaused by:\n    0: no log\n    1: INNER".to_owned(),
            format!("thread 'main' panicked at {far}log.rs:2:5:\nINNER {far}"),
        ] {
            let [one, other] = ["no leader", "torn entry"]
                .map(|message| gist(&last_lines(&output.replace("INNER", message))).unwrap());
            assert!(
                one.contains("no leader") && other.contains("torn entry"),
                "{one}"
            );

            let (outer, _) = one.split_once(" > ").unwrap();
            assert!(signature::is_within(&other, outer), "{other}");
        }
    }

    #[test]
    fn a_long_message_of_a_panic_is_not_told_again_as_its_cause() {
        let message = "no leader ".repeat(50);
        let lines = last_lines(&format!("thread 'main' panicked at log.rs:2:5:\n{message}"));
        assert_eq!(cause_behind_reason(&lines), None);
    }

    #[test]
    fn a_cause_has_no_counts_addresses_or_nodes() {
        let cause = without_numbers("n2 lost entry 17 at 0xc000a4f0 (état)");
        assert_eq!(cause, "... lost entry ... at ... (état)");
    }

    #[test]
    fn ordinary_errors_are_no_panics() {
        let lines = [
            "Traceback (most recent call last):",
            "BrokenPipeError: [Errno 32] Broken pipe",
            "config: panic-on-error=false",
        ];
        assert_eq!(lines.map(is_panic), [false; 3]);
        assert!(is_panic("node: x.c:4: main: Assertion `n > 0' failed."));
    }

    #[test]
    fn a_crash_that_the_node_outlives_is_a_panic() {
        let lines = [
            r#"{"msg":"recovered","error":"runtime error: index out of range [3] with length 3"}"#,
            "start.sh: line 3: 71 Segmentation fault ./server",
            "[alert] 1#1: worker process 7 exited on signal 11",
        ];
        assert_eq!(lines.map(is_panic), [true; 3]);
        assert!(!is_panic("worker process 7 exited on signal 15"));
    }
}
