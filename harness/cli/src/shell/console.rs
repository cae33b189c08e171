//! How the library talks while it works. The command line installs a terminal. Without one, lines
//! go to stderr in the way that `cargo test` captures.

pub(crate) mod waiting;

use std::io::{self, Write};
use std::sync::OnceLock;

use testimony_report::RunOutcome;
use testimony_report::text::Layout;

use crate::shell::escaping::{Destination, escaped};
use crate::shell::failure::Failure;

/// Where no bar can be shown, a line tells the progress after so many seconds.
pub(crate) const PROGRESS_SECONDS: f64 = 15.0;

static CONSOLE: OnceLock<&dyn Console> = OnceLock::new();

/// How much a user needs a line.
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

    /// Returns whether a bar is shown now. There is at most one, since those of runs that go on
    /// side by side would overwrite each other.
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
    /// `None` unless a person watches and no other bar is shown.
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

/// One line that is always shown.
pub(crate) fn tell(line: &str) {
    installed().say(Importance::Warning, line);
}

/// One line that `cargo test` shows at once, also of a test that passes or never ends.
pub(crate) fn tell_past_capture(line: &str) {
    let _ = writeln!(io::stderr(), "{}", escaped(line, Destination::here(false)));
}

/// One line about how it goes, which `--quiet` hides.
pub(crate) fn progress(line: &str) {
    installed().say(Importance::Progress, line);
}

/// One line that only `--verbose` shows.
pub(crate) fn detail(line: &str) {
    installed().say(Importance::Detail, line);
}

/// Complains of a failure that is to cost neither a verdict nor its exit code. Whether all went
/// well.
pub(crate) fn warn_on_error(done: Result<(), Failure>) -> bool {
    done.inspect_err(|failure| tell(&failure.to_string()))
        .is_ok()
}

/// Ends a command that had come to `outcome` until then. No failure hides a violation.
pub(crate) fn unless_violation(
    failure: Failure,
    outcome: RunOutcome,
) -> Result<RunOutcome, Failure> {
    if outcome != RunOutcome::Violation {
        return Err(failure);
    }
    tell(&failure.to_string());
    Ok(outcome)
}
