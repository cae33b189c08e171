//! Judges a recorded history, as `testimony check` does.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::anyhow;

use super::report::{Error, Report, passed};
use crate::files::reading::options::Reading;
use crate::judge::decided_run::check_answer::CheckAnswer;
use crate::judge::judged_history::JudgedHistory;
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;

/// How [`check`] reads and judges a history. By default, all of this is taken from the file.
#[derive(Clone, Debug, Default)]
pub struct CheckOptions {
    reading: Reading,
    promise: Option<String>,
    limits: Limits,
}

impl CheckOptions {
    /// The model, such as `cas-register`, as `--model` takes it.
    #[must_use]
    pub fn model(mut self, model: &str) -> Self {
        self.reading.model = Some(model.to_owned());
        self
    }

    /// A promise that is weaker than linearizability, such as `causal` or `stale 5s`.
    #[must_use]
    pub fn promise(mut self, promise: &str) -> Self {
        self.promise = Some(promise.to_owned());
        self
    }

    /// The isolation level that transactions must keep, such as `snapshot-isolation`.
    #[must_use]
    pub fn level(mut self, level: &str) -> Self {
        self.reading.level = vec![level.to_owned()];
        self
    }

    /// A TOML file that says what a foreign file's fields and words mean, and which value its keys
    /// start with, as `--reading` takes it.
    #[must_use]
    pub fn reading(mut self, file: impl Into<PathBuf>) -> Self {
        self.reading.reading_file = Some(file.into());
        self
    }

    /// The time after which the verdict is undecided; 60 s by default.
    #[must_use]
    pub fn time_limit(mut self, limit: Duration) -> Self {
        self.limits.time_limit = Some(limit);
        self
    }
}

/// Judges a history in any format of `testimony check`, or a run's folder.
///
/// # Errors
/// If the history is a violation, is undecided, has tested nothing, or cannot be read.
pub fn check(path: impl AsRef<Path>, options: &CheckOptions) -> Result<Report, Error> {
    passed(judge(path.as_ref(), options))
}

fn judge(path: &Path, options: &CheckOptions) -> Result<Report, Failure> {
    let promised = options.promise.as_deref().map(str::parse).transpose();
    let reading = Reading {
        promised: promised.map_err(|why| Failure::usage(anyhow!("{why}")))?,
        ..options.reading.clone()
    };
    let judged = JudgedHistory::load(path, &reading, None, &options.limits)?;
    let answer = CheckAnswer::decide(path, judged);
    Ok(Report {
        outcome: answer.outcome(),
        text: answer.whole_text(),
        folder: None,
        counts: None,
    })
}
