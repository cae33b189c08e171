//! Prints the library's warnings and progress. The command line installs a terminal. Without one,
//! lines go to stderr in the way that `cargo test` captures.

pub(crate) mod activity;
pub(crate) mod waiting;
pub(crate) mod warnings;

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::sync::{Mutex, OnceLock, PoisonError};

use testimony_engine::finding::without_numbers;
use testimony_report::RunOutcome;
use testimony_report::text::Layout;

use crate::shell::escaping::{Destination, escaped};
use crate::shell::failure::Failure;
use warnings::Warning;

/// The seconds between two lines of progress, where no bar can be shown.
pub(crate) const PROGRESS_SECONDS: f64 = 15.0;

pub(crate) const WARNING_PREFIX: &str = "warning: ";

static CONSOLE: OnceLock<&dyn Console> = OnceLock::new();

/// The log level of a line.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Importance {
    Detail,
    Progress,
    Warning,
}

/// Shows warnings and progress.
pub(crate) trait Console: Sync {
    fn say(&self, importance: Importance, line: &str);

    /// Whether reports may have colours.
    fn has_colours(&self) -> bool {
        false
    }

    fn layout(&self) -> Layout {
        Layout::new(false)
    }

    /// Starts a progress bar, and returns whether it is shown. There is at most one, since those of
    /// runs that go on side by side would overwrite each other.
    fn begin_bar(&self, _length: u64) -> bool {
        false
    }

    fn move_bar(&self, _position: u64, _words: String) {}

    fn end_bar(&self) {}
}

struct TestOutput;

impl Console for TestOutput {
    #[expect(
        clippy::print_stderr,
        reason = "a test captures only this macro's output"
    )]
    fn say(&self, importance: Importance, line: &str) {
        if importance != Importance::Detail {
            eprintln!("{}", escaped(line, Destination::here(false)));
        }
    }
}

/// A progress bar, which is removed when this is dropped.
pub(crate) struct Bar(());

impl Bar {
    /// Starts a bar. `None` if the console shows no bars, or already shows one.
    pub(crate) fn of(length: u64) -> Option<Self> {
        installed().begin_bar(length).then(|| Bar(()))
    }

    pub(crate) fn show(&self, position: u64, words: String) {
        installed().move_bar(position, words);
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        installed().end_bar();
    }
}

pub(crate) fn install(console: &'static dyn Console) {
    CONSOLE.get_or_init(|| console);
}

pub(crate) fn installed() -> &'static dyn Console {
    CONSOLE.get().copied().unwrap_or(&TestOutput)
}

/// Prints a line to stderr, even with `--quiet`.
pub(crate) fn tell(line: &str) {
    installed().say(Importance::Warning, line);
}

/// Prints a warning to stderr. The command's JSON and its results list it too.
pub(crate) fn warn(sentence: &str) {
    print_warning(Warning::new(sentence.to_owned()));
}

/// Prints a reader's warning about the history with this name.
pub(crate) fn warn_about_history(name: &str, sentence: String) {
    print_warning(Warning {
        history: Some(name.to_owned()),
        sentence,
    });
}

pub(crate) fn print_warning(warning: Warning) {
    tell(&format!("{WARNING_PREFIX}{warning}"));
    warnings::keep(warning);
}

/// Prints a line that a lab or a child process has written for stderr. Each node of each run may
/// write the same line, so only `--verbose` repeats one that differs in nothing but its numbers.
pub(crate) fn pass_on(line: &str) {
    static PASSED_ON: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let is_new = PASSED_ON
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .insert(without_numbers(line));
    if !is_new {
        detail(line);
    } else if let Some(sentence) = line.strip_prefix(WARNING_PREFIX) {
        warn(sentence);
    } else {
        tell(line);
    }
}

/// Prints a line past the output capture of `cargo test`, so it shows even if the test passes or
/// never ends.
pub(crate) fn tell_past_capture(line: &str) {
    let _ = writeln!(io::stderr(), "{}", escaped(line, Destination::here(false)));
}

/// Prints a line of progress, which `--quiet` hides.
pub(crate) fn progress(line: &str) {
    installed().say(Importance::Progress, line);
}

/// Prints a line only with `--verbose`.
pub(crate) fn detail(line: &str) {
    installed().say(Importance::Detail, line);
}

/// Prints an error that must change neither the verdict nor the exit code. Returns whether there
/// was no error.
pub(crate) fn warn_on_error(done: Result<(), Failure>) -> bool {
    done.inspect_err(tell_failure).is_ok()
}

/// Prints a failure that does not end the command, and lists it among the answer's warnings.
pub(crate) fn tell_failure(failure: &Failure) {
    let sentence = failure.to_string();
    tell(&sentence);
    warnings::keep(Warning::new(sentence));
}

/// Returns `failure`, unless the command has already found a violation. Then the failure is only
/// printed, so that the exit code still says "violation".
pub(crate) fn unless_violation(
    failure: Failure,
    outcome: RunOutcome,
) -> Result<RunOutcome, Failure> {
    if outcome != RunOutcome::Violation {
        return Err(failure);
    }
    tell_failure(&failure);
    Ok(outcome)
}
