//! A history file with its verdict.

use std::path::Path;

use testimony_checker::Verdict;
use testimony_checker::promises::losses::{Losses, Setting, losses};
use testimony_report::text::Layout;
use testimony_report::{CheckReport, Details, Tally, json};

use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::judge::ambiguity;
use crate::judge::judging::{self, Judged};
use crate::shell::args::{Limits, Reading};
use crate::shell::failure::Failure;
use crate::shell::{memory, terminal};

/// One file that has been judged.
pub(crate) struct Checked {
    pub(crate) file: HistoryFile,
    pub(crate) judged: Judged,
    pub(crate) tally: Tally,
    /// What the verdict is about.
    subject: String,
    command: String,
    /// What a violation cost.
    losses: Option<Losses>,
}

impl Checked {
    /// Reads a file and judges it, or one key of it.
    pub(crate) fn load(
        path: &Path,
        reading: &Reading,
        key: Option<&str>,
        limits: &Limits,
    ) -> Result<Self, Failure> {
        let memory = Some(limits.memory_limit.unwrap_or_else(memory::half_of_free));
        let reading = &Reading {
            memory,
            ..reading.clone()
        };
        let mut file = HistoryFile::load(path, reading)?;
        if let Some(key) = key.filter(|_| !file.is_too_large) {
            file.keep_key(key)?;
        }
        Checked::of(file, limits)
    }

    /// Judges a file.
    ///
    /// # Errors
    /// Where a violation would rest on what cannot be judged as it was recorded.
    pub(crate) fn of(mut file: HistoryFile, limits: &Limits) -> Result<Self, Failure> {
        let tally = match &file.database {
            Some(database) => Tally::of_transactions(&database.transactions),
            None => Tally::of(&file.history),
        };
        let tally = match file.key {
            None => tally.with_left_out(&file.recording),
            Some(_) => tally,
        };
        let judged = ambiguity::judge(&mut file, limits)?;
        let command = command(&file, limits);
        let subject = match &file.key {
            Some(key) => format!("key {key} of {}", file.name),
            None => file.name.clone(),
        };
        let mut setting = Setting::default();
        (setting.initial, setting.promise) = (file.initial.as_ref(), file.promise());
        let is_countable = matches!(judged.judgement.verdict, Verdict::Illegal(_))
            && file.beginning != Beginning::Any;
        Ok(Checked {
            losses: is_countable
                .then(|| losses(&file.history, setting))
                .flatten(),
            subject,
            file,
            judged,
            tally,
            command,
        })
    }

    /// Asks that at least this share of the operations completed, in millionths.
    pub(crate) fn require_completed(&mut self, least: Option<u32>) {
        let warning =
            least.map(|millionths| testimony_history::Warning::LeastCompleted { millionths });
        self.file.recording.warnings.extend(warning);
    }

    /// The report, as a terminal shows it.
    pub(crate) fn text(&self) -> String {
        self.text_in(terminal::layout())
    }

    pub(crate) fn text_in(&self, layout: Layout) -> String {
        layout.check_with(&self.report(), &self.tally, &self.details())
    }

    pub(crate) fn details(&self) -> Details<'_> {
        let mut details = Details::of_levels(self.judged.levels.as_ref());
        details.losses = self.losses.as_ref();
        details
    }

    pub(crate) fn json(&self) -> String {
        let object = json::check_understood(&self.report(), &self.tally);
        let object = json::with_harm(object, &self.report(), &self.details());
        json::with_levels(object, self.judged.levels.as_ref())
    }

    pub(crate) fn report(&self) -> CheckReport<'_> {
        CheckReport {
            file: &self.subject,
            model: self.file.model(),
            initial: self.file.initial.as_ref(),
            recording: &self.file.recording,
            completed: self.file.completed,
            judgement: &self.judged.judgement,
            examination: self.judged.examination.as_ref().map(judging::known),
            timings: Some(self.judged.timings(&self.file)),
            command: &self.command,
        }
    }
}

/// The command that judges the file again, whatever its header says.
fn command(file: &HistoryFile, limits: &Limits) -> String {
    // A name that begins with a dash would be taken for an option.
    let is_dashed = file.name.starts_with('-') && file.name != "-";
    let name = format!("{}{}", if is_dashed { "./" } else { "" }, file.name);
    let mut words = vec!["testimony check".to_owned(), testimony_lab::quoted(&name)];
    words.extend((!file.is_too_large).then(|| format!("--model {}", file.model())));
    if file.beginning == Beginning::Any {
        words.push("--initial unknown".to_owned());
    } else if let Some(initial) = &file.initial {
        words.push(format!(
            "--initial {}",
            testimony_lab::quoted(&initial.to_string())
        ));
    }
    if let (Some(_), Ok(Some(level))) = (&file.database, file.recording.header.level()) {
        words.push(format!("--level {level}"));
    }
    words.extend(file.typed.iter().cloned());
    words.extend(limits.as_typed());
    if file.name == "-" {
        words.push("< HISTORY".to_owned());
    }
    words.join(" ")
}
