//! Where the answer goes: stdout for the answer itself, stderr for everything else.

use std::io::{self, BufWriter, IsTerminal, Write};
use std::sync::OnceLock;

use anyhow::Context;
use clap::ColorChoice;
use indicatif::{ProgressBar, ProgressStyle};
use testimony_report::RunOutcome;
use testimony_report::text::Layout;

use crate::shell::args::Manners;
use crate::shell::failure::Failure;

static MANNERS: OnceLock<Manners> = OnceLock::new();

/// From now on the program talks as was typed.
pub(crate) fn adopt(manners: Manners) {
    MANNERS.get_or_init(|| manners);
}

fn manners() -> Manners {
    MANNERS.get().copied().unwrap_or_default()
}

/// Writes the answer to stdout.
pub(crate) fn answer(text: &str) -> Result<(), Failure> {
    answer_with(|out| out.write_all(text.as_bytes()))
}

/// Has the answer written to stdout. That whoever reads it has had enough changes nothing: the exit
/// code is still that of the verdict.
pub(crate) fn answer_with(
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
    match manners().color {
        ColorChoice::Always => true,
        ColorChoice::Never => false,
        ColorChoice::Auto => {
            stream.is_terminal()
                && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        }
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
    let is_watched = io::stderr().is_terminal() && !manners().quiet;
    is_watched.then(|| ProgressBar::new(length).with_style(style.progress_chars("━╸─")))
}

/// One line on stderr about how it goes, unless `--quiet`.
pub(crate) fn progress(line: &str) {
    if !manners().quiet {
        tell(line);
    }
}

/// One line on stderr, only with `--verbose`.
pub(crate) fn detail(line: &str) {
    if manners().verbose {
        tell(line);
    }
}

/// One line on stderr. That nobody reads it is no failure.
pub(crate) fn tell(line: &str) {
    let _ = writeln!(io::stderr().lock(), "{line}");
}

/// One of our own commands to GitHub's runner, on stderr.
pub(crate) fn workflow_command(line: &str) {
    tell(line);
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
