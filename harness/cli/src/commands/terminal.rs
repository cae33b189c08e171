//! Where the answer goes: stdout for the answer itself, stderr for everything else.
//!
//! All text leaves through here and is escaped, since any of it may quote a history or a node.

pub(crate) mod error_object;

use std::io::{self, BufWriter, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use anyhow::anyhow;
use clap::ColorChoice;
use indicatif::{ProgressBar, ProgressStyle};
use rustix::fs::FileType;
use testimony_report::RunOutcome;
use testimony_report::text::Layout;

use crate::answer::{Answer, NextStep};
use crate::commands::args::{FormatArgs, GlobalArgs};
use crate::shell::console::{self, Console, Importance, warnings};
use crate::shell::escaping::{Destination, escaped};
use crate::shell::failure::Failure;
use crate::shell::program;

static GLOBAL_ARGS: OnceLock<GlobalArgs> = OnceLock::new();
static CURRENT_BAR: Mutex<Option<ProgressBar>> = Mutex::new(None);
static HAS_ANSWERED: AtomicBool = AtomicBool::new(false);
static HAS_LOST_ANSWER: AtomicBool = AtomicBool::new(false);

/// Installs the terminal as the console, with the user's options for colour and verbosity.
pub(crate) fn adopt(global_args: GlobalArgs) {
    GLOBAL_ARGS.get_or_init(|| global_args);
    console::install(&Terminal);
}

struct Terminal;

impl Console for Terminal {
    /// Prints the line to stderr if the verbosity allows it, and ignores a closed stderr.
    fn say(&self, importance: Importance, line: &str) {
        let is_shown = match importance {
            Importance::Detail => global_args().verbose,
            Importance::Progress => !global_args().quiet,
            Importance::Warning => true,
        };
        if is_shown {
            let line = escaped(line, Destination::here(false));
            let _ = beside_the_bar(|| writeln!(io::stderr().lock(), "{line}"));
        }
    }

    fn has_colours(&self) -> bool {
        is_coloured(&io::stdout())
    }

    fn layout(&self) -> Layout {
        let is_whole = global_args().verbose || global_args().whole_report;
        let layout = Layout::new(self.has_colours()).brief(!is_whole);
        match terminal_size::terminal_size_of(io::stdout()) {
            Some((width, _)) => layout.columns(width.0.into()),
            None => layout,
        }
    }

    fn begin_bar(&self, length: u64) -> bool {
        let mut bar = lock_bar();
        let is_shown = io::stderr().is_terminal() && !global_args().quiet && bar.is_none();
        if is_shown {
            let style = bar_style(is_coloured(&io::stderr()));
            *bar = style.map(|style| ProgressBar::new(length).with_style(style));
        }
        is_shown
    }

    fn move_bar(&self, position: u64, words: String) {
        if let Some(bar) = &*lock_bar() {
            bar.set_position(position.min(bar.length().unwrap_or(position)));
            bar.set_message(words);
        }
    }

    fn end_bar(&self) {
        lock_bar().take().inspect(ProgressBar::finish_and_clear);
    }
}

fn bar_style(has_colours: bool) -> Option<ProgressStyle> {
    let colours = if has_colours { ".cyan/dim" } else { "" };
    let style = ProgressStyle::with_template(&format!("{{bar:24{colours}}} {{wide_msg}}"));
    Some(style.ok()?.progress_chars("━╸─"))
}

fn global_args() -> GlobalArgs {
    GLOBAL_ARGS.get().copied().unwrap_or_default()
}

/// Writes the answer to stdout.
pub(crate) fn answer(text: &str) -> Result<(), Failure> {
    let text = escaped(text, Destination::here(is_coloured(&io::stdout())));
    beside_the_bar(|| verbatim(|out| out.write_all(text.as_bytes())))
}

/// Writes a history or a table to stdout. Escaping would change its values, so it is escaped only
/// for a terminal, or for a pipe that GitHub's runner may read.
pub(crate) fn answer_with(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), Failure> {
    let to = Destination::here(false);
    let is_file = rustix::fs::fstat(io::stdout())
        .is_ok_and(|about| FileType::from_raw_mode(about.st_mode).is_file());
    if is_file || !(to.is_github || io::stdout().is_terminal()) {
        return verbatim(write);
    }
    let text = text_of(write)?;
    verbatim(|out| out.write_all(escaped(&text, to).as_bytes()))
}

/// Collects the output of `write` in a string.
pub(crate) fn text_of(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    write(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Writes to stdout without escaping. A broken pipe is ignored, so that the exit code stays that of
/// the verdict.
pub(crate) fn verbatim(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), Failure> {
    HAS_ANSWERED.store(true, Ordering::Relaxed);
    let mut out = BufWriter::new(io::stdout().lock());
    match write(&mut out).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            HAS_LOST_ANSWER.store(true, Ordering::Relaxed);
            let error = anyhow!(error).context("standard output cannot be written");
            Err(Failure::Broken(error))
        }
        _ => Ok(()),
    }
}

/// Whether a write to stdout has failed. The command then must not exit with 0.
pub(crate) fn has_lost_answer() -> bool {
    HAS_LOST_ANSWER.load(Ordering::Relaxed)
}

/// Writes a verdict to stdout, and only warns if that fails, so that the exit code still tells of a
/// violation.
pub(crate) fn verdict(text: &str) {
    console::warn_on_error(answer(text));
}

/// Prints the JSON object with `--json`, or else the text and the next command.
pub(crate) fn conclude(format: FormatArgs, text: &str, answer: &Answer) -> RunOutcome {
    let next = NextStep::line_of(answer.next.as_ref());
    if format.json {
        objects(vec![answer.clone()]);
    } else if text.is_empty() {
        // A command without a text keeps stdout for its data.
        next.lines().for_each(console::progress);
    } else {
        verdict(&format!("{text}{next}"));
    }
    answer.outcome
}

/// Prints one JSON object, or a list of several. The last gets the warnings that none has taken.
pub(crate) fn objects(mut answers: Vec<Answer>) {
    let Some(last) = answers.last_mut() else {
        return;
    };
    last.warnings.add_all(&warnings::take_printed());

    match &answers[..] {
        [only] => verdict(&only.to_line()),
        many => verdict(&Answer::list_to_line(many)),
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

fn lock_bar() -> MutexGuard<'static, Option<ProgressBar>> {
    CURRENT_BAR.lock().unwrap_or_else(PoisonError::into_inner)
}

fn beside_the_bar<T>(write: impl FnOnce() -> T) -> T {
    let bar = lock_bar().clone();
    match bar {
        Some(bar) => bar.suspend(write),
        None => write(),
    }
}

/// Where diagnostics go: to stderr, escaped. Each write has to be a whole message.
#[derive(PartialEq)]
pub(crate) enum Diagnostics {
    Log,
    Warnings,
}

impl Write for Diagnostics {
    fn write(&mut self, message: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(message);
        let prefix = match self {
            Diagnostics::Log => "",
            Diagnostics::Warnings => console::WARNING_PREFIX,
        };

        // A delegate writes every line, since each write is a part of a run in the virtual lab.
        if *self == Diagnostics::Log || program::is_delegate() {
            let text = escaped(&text, Destination::here(is_coloured(&io::stderr())));
            io::stderr().write_all([prefix, &text].concat().as_bytes())?;
        } else {
            console::pass_on(&[prefix, text.trim_end()].concat());
        }
        Ok(message.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Prints a GitHub Actions workflow command to stderr.
pub(crate) fn workflow_command(line: &str) {
    // Everything after the leading `::` is escaped.
    let rest = escaped(line.trim_start_matches(':'), Destination::here(false));
    let _ = writeln!(io::stderr().lock(), "::{rest}");
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_template_of_the_bar_is_valid() {
        assert!(
            super::bar_style(true)
                .and(super::bar_style(false))
                .is_some()
        );
    }
}
