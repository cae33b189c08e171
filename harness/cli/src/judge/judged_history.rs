//! A history with its verdict, from which every command makes its report and its evidence.

mod excused;
mod page;

pub(crate) mod evidence_files;

use std::borrow::Cow;
use std::path::Path;
use std::time::Duration;

use testimony_checker::Verdict;
use testimony_history::{Event, Promise, Property};
use testimony_report::understanding::Tally;
use testimony_report::{Abridger, ExcusedAnswers, Report, Timings, evidence, quotation};

use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::files::reading::options::Reading;
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::judge::simplest_key::Certainty;
use crate::judge::{ambiguity, losses, properties};
use crate::shell::console::waiting;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;

/// One history that has been judged.
pub(crate) struct JudgedHistory {
    pub(crate) file: HistoryFile,
    pub(crate) detailed: DetailedJudgement,
    /// The share of the operations that has to complete, in millionths, from `--min-completed`.
    pub(crate) least_completed: Option<u32>,
    tally: Option<Tally>,
    /// What the verdict leaves out, because the run's scenario excuses it.
    pub(super) excused: Option<ExcusedAnswers>,
    /// The limits of the check, as command-line options.
    pub(super) limits: Vec<String>,
    /// The limits of the check, which also hold for the orders in its page.
    page_limits: Limits,
    /// Whether excuses had the history judged in parts, of which `file` may hold only one.
    is_judged_in_parts: bool,
}

impl JudgedHistory {
    /// Reads a file and judges it, or one key of it.
    pub(crate) fn load(
        path: &Path,
        reading: &Reading,
        key: Option<&str>,
        limits: &Limits,
    ) -> Result<Self, Failure> {
        let mut reading = reading.clone();
        reading.given.memory_limit = Some(limits.bytes());
        // The default time starts after reading, so that no file is too long for it.
        let mut limits = limits.clone();
        if let Some(time) = limits.time_limit {
            reading.time_limit = Some((*limits.began.insert(Stopwatch::start()), time));
        }
        let mut file = HistoryFile::load(path, &reading)?;
        if let Some(key) = key
            && file.exceeded.is_none()
        {
            file.keep_key(key)?;
        }
        JudgedHistory::judge(file, &limits)
    }

    /// Judges a file.
    ///
    /// # Errors
    /// Refuses the file if a flaw in the recording may explain the violation, such as an update by
    /// a process without a number.
    pub(crate) fn judge(mut file: HistoryFile, limits: &Limits) -> Result<Self, Failure> {
        let tally = match &file.database {
            Some(database) => Tally::of_transactions(&database.transactions),
            None => Tally::of(&file.history),
        };
        let tally = match file.key {
            None => tally.with_left_out(&file.recording),
            Some(_) => tally,
        };
        let detailed = with_progress(&mut file, limits, ambiguity::judge)?;
        if let Verdict::Undecided(_) = detailed.judgement.verdict {
            file.show_examples();
        }
        let is_illegal = detailed.judgement.verdict.counterexample().is_some();
        // Of a file that was not read, nothing was understood.
        let tally = file.exceeded.is_none().then_some(tally);
        let mut judged = JudgedHistory::new(file, detailed, tally, limits);
        if is_illegal && evidence::is_counterexample(&judged.file.recording.header) {
            judged.explain_as_quoted()?;
        } else if is_illegal && judged.file.beginning != Beginning::Any {
            losses::count_in_file(&mut judged);
        }
        Ok(judged)
    }

    /// Restores the explanation that a counterexample's file quotes from its original history. It
    /// does not apply if options change how the file is read.
    fn explain_as_quoted(&mut self) -> Result<(), Failure> {
        let JudgedHistory { file, detailed, .. } = self;
        let is_as_written =
            file.typed.words.is_empty() && file.key.is_none() && file.database.is_none();
        if let Verdict::Illegal(found) = &mut detailed.judgement.verdict
            && is_as_written
        {
            file.recall_all()?;
            let operations = file.history.expand();
            quotation::restore(found, &mut detailed.detail, &mut file.recording, operations);
        }
        Ok(())
    }

    /// Judges what a run recorded, which can be read in one way only.
    pub(super) fn judge_recorded(mut file: HistoryFile, limits: &Limits) -> Result<Self, Failure> {
        let detailed = with_progress(&mut file, limits, |file, limits| {
            properties::judge(file, limits, |_, _, _| Certainty::Certain)
        })?;
        Ok(JudgedHistory::new(file, detailed, None, limits))
    }

    fn new(
        file: HistoryFile,
        detailed: DetailedJudgement,
        tally: Option<Tally>,
        limits: &Limits,
    ) -> Self {
        JudgedHistory {
            file,
            detailed,
            least_completed: None,
            tally,
            excused: None,
            limits: limits.as_typed(),
            page_limits: limits.clone(),
            is_judged_in_parts: false,
        }
    }

    /// Passes every event to `note`, and keeps in memory only those that the report of a run needs.
    pub(super) fn abridge(&mut self, note: &mut dyn FnMut(&Event)) -> Result<(), Failure> {
        let mut abridger = Abridger::new(&self.report());
        // Free the events that were loaded earlier, or they would be in memory twice.
        self.file.recording.events = Vec::new();
        self.file.for_each_event(&mut |event, line| {
            note(&event);
            abridger.add(event, line);
        })?;
        abridger.finish(&mut self.file.recording);
        Ok(())
    }

    pub(crate) fn report(&self) -> Report<'_> {
        let JudgedHistory { file, detailed, .. } = self;
        let mut report = Report::new(&file.recording, file.model(), Some(&detailed.judgement));
        report.name = match &file.key {
            Some(key) => format!("key {key} of {}", file.name),
            None => file.name.clone(),
        };
        report.initial = file.initial.as_ref();
        report.detail = Cow::Borrowed(&detailed.detail);
        report.completed = file.completed;
        report.least_completed = self.least_completed;
        report.tally = self.tally;
        report.command = command(file, &self.limits);
        report.is_initial_unknown = file.beginning == Beginning::Any;
        report.timings = Some(Timings {
            parse: file.seconds,
            check: detailed.check_seconds,
            explain: detailed.explain_seconds,
        });
        report
    }
}

/// Judges a history, and shows that the work goes on if it takes long.
fn with_progress(
    file: &mut HistoryFile,
    limits: &Limits,
    judge: fn(&mut HistoryFile, &Limits) -> Result<DetailedJudgement, Failure>,
) -> Result<DetailedJudgement, Failure> {
    let limits = limits.for_next_history();
    // Show no progress if only the verdict is wanted: a campaign judges thousands of histories, and
    // shows its own.
    if limits.verdict_only {
        return judge(file, &limits);
    }
    let mut what = format!("checking {}", file.name);
    if limits.whole_time() < Duration::MAX {
        what += &format!(
            " (--time-limit {})",
            humantime::format_duration(limits.whole_time())
        );
    }
    waiting::during(what, limits.time(), || judge(file, &limits))
}

/// Builds the shell command that repeats this check, such as `testimony check h.jsonl --model kv`.
fn command(file: &HistoryFile, limit_options: &[String]) -> String {
    let mut words = vec!["testimony check".to_owned(), file_argument(&file.name)];
    words.extend(explicit_options(file));
    words.extend(file.typed.words.iter().cloned());
    words.extend_from_slice(limit_options);

    let reads_stdin = file.name == "-";
    if reads_stdin {
        words.push("< HISTORY".to_owned());
    }
    words.join(" ")
}

/// Quotes a file name for the shell, with `./` before a name that would be taken for an option.
fn file_argument(name: &str) -> String {
    if name.starts_with('-') && name != "-" {
        testimony_engine::quoted(&format!("./{name}"))
    } else {
        testimony_engine::quoted(name)
    }
}

/// The options that have the file judged in the same way again, whatever its header says.
fn explicit_options(file: &HistoryFile) -> Vec<String> {
    let mut options = Vec::new();
    if file.exceeded.is_none() {
        options.push(format!("--model {}", file.model()));
    }
    if file.beginning == Beginning::Any {
        options.push("--initial unknown".to_owned());
    } else if let Some(initial) = &file.initial {
        let value = testimony_engine::quoted(&initial.to_string());
        options.push(format!("--initial {value}"));
    }
    if let Property::Isolation(Some(level)) = file.property() {
        options.push(format!("--level {level}"));
    }

    // Add the implied promise, or `--model` would have a broadcast history judged as a linearizable
    // set.
    if file.promise() == Some(Promise::Eventual(None)) && !file.typed.has_promise {
        options.push("--promise eventual".to_owned());
    }
    options
}
