//! Where the answer goes: stdout for the answer itself, stderr for everything else.
//!
//! All text leaves through here and is escaped, since any of it may quote a history or a node.

use std::io::{self, BufWriter, IsTerminal, Write};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use anyhow::Context;
use clap::ColorChoice;
use indicatif::{ProgressBar, ProgressStyle};
use rustix::fs::FileType;
use testimony_report::RunOutcome;
use testimony_report::text::Layout;

use crate::shell::args::GlobalArgs;
use crate::shell::escaping::{Destination, escaped};
use crate::shell::failure::Failure;

/// Where no bar can be shown, a line tells the progress after so many seconds.
pub(crate) const TOLD_EVERY: f64 = 15.0;

static GLOBAL_ARGS: OnceLock<GlobalArgs> = OnceLock::new();
static SOLE_BAR: Mutex<Option<ProgressBar>> = Mutex::new(None);

/// From now on the program talks as was typed.
pub(crate) fn adopt(global_args: GlobalArgs) {
    GLOBAL_ARGS.get_or_init(|| global_args);
}

fn global_args() -> GlobalArgs {
    GLOBAL_ARGS.get().copied().unwrap_or_default()
}

fn destination(has_colours: bool) -> Destination {
    Destination {
        has_colours,
        is_github: std::env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true"),
    }
}

/// Writes the answer to stdout.
pub(crate) fn answer(text: &str) -> Result<(), Failure> {
    let text = escaped(text, destination(is_coloured(&io::stdout())));
    beside_the_bar(|| verbatim(|out| out.write_all(text.as_bytes())))
}

/// Has a history or a table written to stdout. Escapes would change a table's values, so it is only
/// escaped on its way to a terminal, or to a pipe that GitHub's runner may read.
pub(crate) fn answer_with(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), Failure> {
    let to = destination(false);
    let is_file = rustix::fs::fstat(io::stdout())
        .is_ok_and(|about| FileType::from_raw_mode(about.st_mode).is_file());
    if is_file || !(to.is_github || io::stdout().is_terminal()) {
        return verbatim(write);
    }
    let mut bytes = Vec::new();
    write(&mut bytes)?;
    verbatim(|out| out.write_all(escaped(&String::from_utf8_lossy(&bytes), to).as_bytes()))
}

/// Has our own text written to stdout as it is. A reader that stops early changes nothing: the exit
/// code is still that of the verdict.
pub(crate) fn verbatim(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), Failure> {
    let mut out = BufWriter::new(io::stdout().lock());
    match write(&mut out).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        written => written
            .context("standard output cannot be written")
            .map_err(Failure::Broken),
    }
}

/// Writes a verdict to stdout. If that is a file on a full disk, the exit code still tells it.
pub(crate) fn verdict(text: &str) {
    survive(answer(text));
}

/// Complains of a failure that is to cost neither a verdict nor its exit code. Whether all went
/// well.
pub(crate) fn survive(done: Result<(), Failure>) -> bool {
    done.inspect_err(|failure| tell(&failure.to_string()))
        .is_ok()
}

/// How the answer is laid out.
pub(crate) fn layout() -> Layout {
    let layout = Layout::new(is_coloured(&io::stdout()));
    match terminal_size::terminal_size_of(io::stdout()) {
        Some((width, _)) => layout.columns(width.0.into()),
        None => layout,
    }
}

/// Whether what goes to a stream may be coloured.
pub(crate) fn is_coloured(stream: &impl IsTerminal) -> bool {
    match global_args().color {
        ColorChoice::Always => true,
        ColorChoice::Never => false,
        ColorChoice::Auto => {
            stream.is_terminal()
                && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        }
    }
}

/// The option with which another copy of this program colours its answer as this one does.
pub(crate) fn color_option() -> &'static str {
    match is_coloured(&io::stdout()) {
        true => "--color=always",
        false => "--color=never",
    }
}

/// A bar on stderr with these words behind it, where a person watches.
pub(crate) fn bar(length: u64, words: &str) -> Option<ProgressBar> {
    let colours = if is_coloured(&io::stderr()) {
        ".cyan/dim"
    } else {
        ""
    };
    let style = ProgressStyle::with_template(&format!("{{bar:24{colours}}} {words}")).ok()?;
    let is_free = sole().is_none();
    let is_watched = io::stderr().is_terminal() && !global_args().quiet && is_free;
    is_watched.then(|| ProgressBar::new(length).with_style(style.progress_chars("━╸─")))
}

/// The same, and no other bar is shown while it lives: those of runs that go on side by side would
/// overwrite each other.
pub(crate) fn sole_bar(length: u64, words: &str) -> Option<ProgressBar> {
    bar(length, words).inspect(|bar| *sole() = Some(bar.clone()))
}

/// Removes a [`sole_bar`], so that others can be shown again.
pub(crate) fn end_sole_bar() {
    sole().take().inspect(ProgressBar::finish_and_clear);
}

fn sole() -> MutexGuard<'static, Option<ProgressBar>> {
    SOLE_BAR.lock().unwrap_or_else(PoisonError::into_inner)
}

fn beside_the_bar<T>(write: impl FnOnce() -> T) -> T {
    let bar = sole().clone();
    match bar {
        Some(bar) => bar.suspend(write),
        None => write(),
    }
}

/// One line on stderr about how it goes, unless `--quiet`.
pub(crate) fn progress(line: &str) {
    if !global_args().quiet {
        tell(line);
    }
}

/// One line on stderr, only with `--verbose`.
pub(crate) fn detail(line: &str) {
    if global_args().verbose {
        tell(line);
    }
}

/// One line on stderr. A closed stderr is no failure.
pub(crate) fn tell(line: &str) {
    let line = escaped(line, destination(false));
    let _ = beside_the_bar(|| writeln!(io::stderr().lock(), "{line}"));
}

/// Where diagnostics go: to stderr, escaped. Each write has to be a whole message.
pub(crate) struct Diagnostics {
    pub(crate) prefix: &'static str,
}

impl Write for Diagnostics {
    fn write(&mut self, message: &[u8]) -> io::Result<usize> {
        let to = destination(is_coloured(&io::stderr()));
        let text = escaped(&String::from_utf8_lossy(message), to);
        io::stderr().write_all([self.prefix, &text].concat().as_bytes())?;
        Ok(message.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// One of our own commands to GitHub's runner, on stderr.
pub(crate) fn workflow_command(line: &str) {
    // Only the command's own start is spared.
    let rest = escaped(line.trim_start_matches(':'), destination(false));
    let _ = writeln!(io::stderr().lock(), "::{rest}");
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
