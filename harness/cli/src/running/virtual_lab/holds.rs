//! Records the threads that the box has held at breakpoints, and finds the function of the one that
//! the report names.

use testimony_box::{Account, Hold};
use testimony_engine::{CodeSample, Nanos, ThreadHold};

use super::breakpoints::node_on;
use super::{VirtualRun, backtrace};
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::shell::console;
use crate::shell::failure::Failure;

/// How many frames of a held thread are kept.
const FRAMES_MAX: usize = 3;
/// How the names of functions begin that belong to libc, or to the runtimes of Go, Rust and C++.
/// A race is rarely their fault, so the report begins with their caller.
const RUNTIME_FUNCTIONS: [&str; 11] = [
    "__",
    "pthread_",
    "lll_",
    "runtime.",
    "runtime/",
    "sync.",
    "sync/",
    "internal/",
    "alloc::",
    "core::",
    "std::",
];
/// Parts of the paths at which compilers keep the sources of standard libraries and dependencies.
const RUNTIME_SOURCES: [&str; 4] = ["/rustc/", "/.cargo/", "/usr/", "/pkg/mod/"];

/// Writes the run's holds and its sample into its folder, if it has any.
pub(super) fn record(account: &Account, folder: &RunFolder) -> Result<(), Failure> {
    let in_run = |hold: &Hold| {
        let from = Nanos::from(hold.point.time);
        ThreadHold::new(
            from,
            from + hold.duration,
            node_on(hold.host),
            hold.at.clone(),
        )
    };
    folder.write_holds(&Vec::from_iter(account.holds.iter().map(in_run)))?;
    if let Some(sample) = &account.sample {
        let json = serde_json::to_vec(sample).map_err(std::io::Error::from)?;
        folder.write(CodeSample::FILE, &json)?;
    }
    Ok(())
}

impl VirtualRun {
    /// Has gdb look at the hold that the report names, in a replay that stops there.
    pub(super) fn add_backtrace_of_paused_thread(
        &self,
        decided: &mut DecidedRun,
        account: &Account,
    ) {
        let Some(index) = decided.report().named_hold() else {
            return;
        };
        let Some(hold) = account.holds.get(index) else {
            return;
        };
        if !account.preempted.is_empty() || !backtrace::is_installed("gdb") {
            return;
        }
        console::progress("running it again, to see where a thread was held");
        let frames = self
            .stopped_at(hold.point, account)
            .and_then(|run| self.native_frames(&run));
        match frames {
            Ok(frames) => decided.add_frames(index, own_frames(&frames)),
            Err(failure) => {
                console::warn(&format!("the held thread has no backtrace: {failure}"));
            }
        }
    }
}

/// A frame of gdb's backtrace, such as `#1  put (key=..., value=...) at src/store.c:40`.
struct StackFrame<'a> {
    function: &'a str,
    /// The file and the line.
    source: Option<&'a str>,
}

impl<'a> StackFrame<'a> {
    /// `None` for a frame without a symbol.
    fn parse(line: &'a str) -> Option<Self> {
        let (_, rest) = line.split_once(' ')?;
        let (function, _) = rest.trim_start().split_once(" (")?;
        // Rust's names end in the types of their generic arguments.
        let (function, _) = function.split_once('<').unwrap_or((function, ""));
        let source = rest.rsplit_once(") at ").map(|(_, source)| source);
        (function != "??").then_some(StackFrame { function, source })
    }

    fn is_of_a_runtime(&self) -> bool {
        let source = self.source.unwrap_or_default();
        let mut prefixes = RUNTIME_FUNCTIONS.iter();
        self.function.is_empty()
            || prefixes.any(|prefix| self.function.starts_with(prefix))
            || RUNTIME_SOURCES.iter().any(|part| source.contains(part))
    }

    fn in_words(&self) -> String {
        match self.source.and_then(|source| source.rsplit('/').next()) {
            Some(line) => format!("{} ({line})", self.function),
            None => self.function.to_owned(),
        }
    }
}

/// The innermost frames of the user's own code, or else the innermost of all.
fn own_frames(backtrace: &[String]) -> Vec<String> {
    let mut frames = Vec::from_iter(backtrace.iter().filter_map(|line| StackFrame::parse(line)));
    if !frames.iter().all(StackFrame::is_of_a_runtime) {
        frames.retain(|frame| !frame.is_of_a_runtime());
    }
    frames
        .iter()
        .take(FRAMES_MAX)
        .map(StackFrame::in_words)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frames_of(backtrace: &str) -> Vec<String> {
        own_frames(&Vec::from_iter(backtrace.lines().map(str::to_owned)))
    }

    #[test]
    fn a_hold_inside_a_lock_is_named_by_the_function_that_takes_it() {
        let with_lines = "#0  pthread_mutex_lock () from /lib/libc.so.6\n\
            #1  put (key=..., value=...) at src/store.c:40\n#2  serve (socket=...) at store.c:61";
        assert_eq!(
            frames_of(with_lines),
            ["put (store.c:40)", "serve (store.c:61)"]
        );
        let go = "#0  sync.(*Mutex).Lock (m=...) at /opt/go/src/sync/mutex.go:83\n\
            #1  main.(*Store).put (s=...) at /src/main.go:19";
        assert_eq!(frames_of(go), ["main.(*Store).put (main.go:19)"]);
        let stripped = "#0  pthread_mutex_lock () from /lib/libc.so.6\n#1  ?? ()";
        assert_eq!(frames_of(stripped), ["pthread_mutex_lock"]);
    }
}
