//! `testimony check --follow`: judges a history while it is still being written.

use std::path::Path;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use anyhow::anyhow;
use serde_json::{Value as Json, json};
use testimony_checker::{StreamVerdict, Verdict, Violation};
use testimony_history::Model;
use testimony_report::RunOutcome;
use testimony_report::check_report::completes_too_few;

use crate::commands::histories::check::Answers;
use crate::commands::histories::elle;
use crate::files::history_file::{HistoryFile, history_in, misspelt};
use crate::files::piped::Piped;
use crate::files::reading::format_named;
use crate::files::source::Source;
use crate::files::tail::Tail;
use crate::judge::checked::Checked;
use crate::judge::live::{Live, LiveEnd, described, key_of, not_followed};
use crate::shell::args::CheckArguments;
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// How often a file is looked at.
const POLL: Duration = Duration::from_millis(50);

/// After so long without a byte, no further event of the last one's time is expected.
const QUIET: Duration = Duration::from_secs(1);

/// What is said before the full check of what could not be judged while it was written.
const GAVE_UP: &str = "--follow could not decide the history; a full check follows";

/// Follows one history until it is illegal, or over.
pub(crate) fn run(arguments: &CheckArguments) -> Result<RunOutcome, Failure> {
    let arguments = &mut elle::translated(arguments);
    arguments.reading.defaults_to_strict = true;
    let [path] = arguments.files.as_slice() else {
        return Err(Failure::usage(anyhow!("--follow takes one file")));
    };
    only_json_lines(arguments)?;
    let path = history_in(path);
    let mut input = Input::open(&path)?;
    let followed = Followed::to_its_end(path.display().to_string(), &mut input, arguments)?;
    if followed.is_decided() {
        return followed.answer(arguments);
    }
    match input.into_source() {
        Some(source) => {
            let read = Source::Start(Box::new(source), followed.lines);
            followed.explain(read, arguments)
        }
        None => followed.answer(arguments),
    }
}

fn only_json_lines(arguments: &CheckArguments) -> Result<(), Failure> {
    let clocks = arguments.reading.clock_error.map(|_| "--clock-error");
    if let Some(option) = arguments.reading.rereading().or(clocks) {
        return Err(Failure::usage(anyhow!(
            "--follow cannot obey {option}; check the history when it is complete"
        )));
    }
    let Some(word) = &arguments.reading.format else {
        return Ok(());
    };
    match format_named(word)? {
        testimony_history::Format::JsonLines => Ok(()),
        other => Err(not_followed("the format", other)),
    }
}

/// Where a history comes from while it is written.
enum Input {
    File(Tail),
    Pipe(Piped),
}

impl Input {
    /// `-` is standard input.
    fn open(path: &Path) -> Result<Self, Failure> {
        Ok(match path.as_os_str() == "-" {
            true => Input::Pipe(Piped::open()),
            false => Input::File(Tail::open(path)?),
        })
    }

    /// Hands on what there is, until `take` says that it is enough. Whether there was anything.
    fn read(&mut self, take: impl FnMut(&[u8]) -> Result<bool, Failure>) -> Result<bool, Failure> {
        match self {
            Input::File(tail) => tail.read(take),
            Input::Pipe(piped) => piped.read(POLL, take),
        }
    }

    /// Whether there will be no more. Nobody knows of a file.
    fn is_over(&self) -> bool {
        matches!(self, Input::Pipe(piped) if piped.is_over())
    }

    /// How long to wait before the next look.
    fn pause(&self) -> Duration {
        match self {
            Input::File(_) => POLL,
            Input::Pipe(_) => Duration::ZERO,
        }
    }

    /// All that there is, to be read again, if that is possible.
    fn into_source(self) -> Option<Source> {
        match self {
            Input::File(tail) => Some(tail.into_source()),
            Input::Pipe(piped) => piped.into_copy().map(Source::Copied),
        }
    }
}

/// A history that was followed.
struct Followed {
    name: String,
    /// So many lines were read.
    lines: u64,
    ended: Ended,
    /// Whether a key of its header may be misspelt, which only the full check weighs.
    is_misspelt: bool,
    /// The share of the operations that has to complete, in millionths.
    least_completed: Option<u32>,
}

/// How following it ended.
enum Ended {
    Illegal(Violation),
    Over(Box<LiveEnd>),
}

impl Followed {
    /// Until the first violation, the end of the input, Ctrl-C, or as long a silence as was asked
    /// for.
    fn to_its_end(
        name: String,
        input: &mut Input,
        arguments: &CheckArguments,
    ) -> Result<Self, Failure> {
        let mut live = Live::new(name.clone(), &arguments.reading);
        let interrupts = interrupts();
        let mut silence = Duration::ZERO;
        let (mut lines, mut is_last) = (0, false);
        loop {
            let read = input.read(|bytes| {
                let fed = live.feed(bytes);
                if fed.is_err() {
                    // What came before decides; nobody knows what is behind.
                    live.catch_up(true)?;
                }
                lines += memchr::memchr_iter(b'\n', bytes).count() as u64;
                match (fed, live.violation()) {
                    (Err(_), Some(violation)) => lines = violation.event.line.into(),
                    (fed, _) => fed?,
                }
                Ok(live.violation().is_some())
            })?;
            silence = if read { Duration::ZERO } else { silence + POLL };
            live.catch_up(silence >= QUIET)?;
            if let Some(violation) = live.violation() {
                let ended = Ended::Illegal(violation.clone());
                return Ok(Followed::of(name, lines, ended, arguments));
            }
            let is_quiet = arguments.until_quiet.is_some_and(|limit| silence >= limit);
            if is_last || is_quiet || input.is_over() {
                // The last line may have no end.
                return Followed::over(name, lines + 1, live, arguments);
            }
            // Who writes into a pipe hears the same Ctrl-C, and may have some last words.
            is_last = interrupted(&interrupts, input.pause());
        }
    }

    fn of(name: String, lines: u64, ended: Ended, arguments: &CheckArguments) -> Self {
        Followed {
            name,
            lines,
            ended,
            is_misspelt: false,
            least_completed: arguments.min_completed,
        }
    }

    fn completes_too_few(&self, end: &LiveEnd) -> bool {
        completes_too_few(end.completed, end.operations, self.least_completed)
    }

    fn over(
        name: String,
        lines: u64,
        live: Live,
        arguments: &CheckArguments,
    ) -> Result<Self, Failure> {
        let is_misspelt = live
            .header()
            .is_some_and(|it| misspelt::keys(it).next().is_some());
        let end = live.finish()?;
        if let Some(warning) = &end.warning {
            terminal::tell(&format!("warning: {warning}"));
        }
        let ended = match &end.verdict {
            StreamVerdict::Illegal(violation) => Ended::Illegal(violation.clone()),
            StreamVerdict::Linearizable | StreamVerdict::Undecided(_) => Ended::Over(Box::new(end)),
        };
        Ok(Followed {
            is_misspelt,
            ..Followed::of(name, lines, ended, arguments)
        })
    }

    /// Whether there is nothing that the full check could add. Following has to keep up, and gives
    /// up where that one may take its time.
    fn is_decided(&self) -> bool {
        !self.is_misspelt
            && matches!(&self.ended, Ended::Over(end) if end.verdict == StreamVerdict::Linearizable)
    }

    /// The full check of what was read, until a violation if there was one, for the evidence and
    /// the words.
    fn explain(self, source: Source, arguments: &CheckArguments) -> Result<RunOutcome, Failure> {
        let violation = match &self.ended {
            Ended::Illegal(violation) => Some(violation),
            Ended::Over(_) => None,
        };
        let said = violation.map_or_else(|| GAVE_UP.to_owned(), described);
        terminal::tell(&format!("{}: {said}", self.name));
        let file = HistoryFile::load_followed(self.name, source, &arguments.reading)?;
        let mut checked = Checked::of(file, &arguments.limits)?;
        if let (Some(violation), Verdict::Linearizable(_)) =
            (violation, &checked.judged.judgement.verdict)
        {
            checked.judged.judgement.verdict =
                crate::judge::judging::disagrees(violation.key.clone(), &described(violation));
        }
        checked.require_completed(arguments.min_completed);
        let mut answers = Answers::default();
        answers.take(&checked, arguments);
        Ok(answers.close(arguments))
    }

    /// Says what was found, without evidence: a stream keeps none.
    fn answer(&self, arguments: &CheckArguments) -> Result<RunOutcome, Failure> {
        let outcome = self.outcome();
        let text = if arguments.json {
            format!("{}\n", self.json(outcome))
        } else {
            format!("{}: {}\n", self.name, self.text())
        };
        terminal::verdict(&text);
        Ok(outcome)
    }

    fn outcome(&self) -> RunOutcome {
        match &self.ended {
            Ended::Illegal(_) => RunOutcome::Violation,
            Ended::Over(end) => match &end.verdict {
                StreamVerdict::Illegal(_) => RunOutcome::Violation,
                StreamVerdict::Undecided(_) => RunOutcome::Undecided,
                StreamVerdict::Linearizable if self.completes_too_few(end) => RunOutcome::Broken,
                StreamVerdict::Linearizable => RunOutcome::Pass,
            },
        }
    }

    fn text(&self) -> String {
        match &self.ended {
            Ended::Illegal(violation) => format!(
                "illegal: {}\nTo see why, keep the history in a file and check that.",
                described(violation)
            ),
            Ended::Over(end) => {
                let said = match &end.verdict {
                    StreamVerdict::Undecided(why) => {
                        let key = why.key.as_ref();
                        let key = key.map_or(String::new(), |key| format!(" on key {key}"));
                        format!(
                            "undecided{key}: {}; a full check may decide it: keep the history in a \
                             file and check that",
                            why.reason
                        )
                    }
                    _ if end.completed == 0 => {
                        format!(
                            "0 of {} operations completed: nothing to check",
                            end.operations
                        )
                    }
                    _ if self.completes_too_few(end) => format!(
                        "linearizable, but only {} of {} completed",
                        end.completed, end.operations
                    ),
                    _ if end.model == Model::Txn => {
                        return format!(
                            "strict-serializable ({} transactions followed, no witness kept)",
                            end.operations
                        );
                    }
                    _ => "linearizable".to_owned(),
                };
                let (operations, keys) = (end.operations, end.keys);
                format!(
                    "{said} (followed as a {}: operations {operations}, keys {keys}, no witness \
                     kept)",
                    end.model
                )
            }
        }
    }

    fn json(&self, outcome: RunOutcome) -> Json {
        let mut object = json!({
            "file": self.name,
            "outcome": outcome,
            "followed": true,
        });
        match &self.ended {
            Ended::Illegal(violation) => {
                object["verdict"] = "illegal".into();
                object["key"] = key_of(violation);
                object["event"] = violation.event.index.into();
                object["line"] = violation.event.line.into();
            }
            Ended::Over(end) => {
                object["model"] = end.model.name().into();
                object["operations"] = end.operations.into();
                object["partitions"] = end.keys.into();
                object["verdict"] = "linearizable".into();
                if end.model == Model::Txn {
                    object["verdict"] = "legal".into();
                }
                if let StreamVerdict::Undecided(why) = &end.verdict {
                    object["verdict"] = "undecided".into();
                    object["undecided"] = json!({
                        "reason": why.reason.to_string(),
                        "partitions": why.partitions,
                    });
                }
            }
        }
        object
    }
}

/// Each message is a Ctrl-C. Without the means to hear it, Ctrl-C ends the program as ever.
fn interrupts() -> Receiver<()> {
    let (interrupt, interrupts) = channel();
    thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        let Ok(runtime) = runtime else { return };
        while runtime.block_on(tokio::signal::ctrl_c()).is_ok() && interrupt.send(()).is_ok() {}
    });
    interrupts
}

/// Waits until it is time to look again. Whether there was a Ctrl-C meanwhile.
fn interrupted(interrupts: &Receiver<()>, pause: Duration) -> bool {
    match interrupts.recv_timeout(pause) {
        Ok(()) => true,
        Err(RecvTimeoutError::Timeout) => false,
        Err(RecvTimeoutError::Disconnected) => {
            thread::park_timeout(pause);
            false
        }
    }
}
