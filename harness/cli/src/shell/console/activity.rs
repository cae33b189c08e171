//! Passes on what a run in a worker process is doing, so that a command's progress can say it.
//!
//! The worker keeps one sentence in a file, and its parent reads that when it shows progress.
//! A second line changes whenever the run advances.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use testimony_engine::Phase;

use crate::shell::stopwatch::Stopwatch;

struct Activities {
    /// In a worker: its file, and the sentence that it wrote last.
    own_file: Option<PathBuf>,
    own_words: String,
    /// In a parent: the files of its workers, the oldest first.
    watched: Vec<PathBuf>,
}

static ACTIVITIES: Mutex<Activities> = Mutex::new(Activities {
    own_file: None,
    own_words: String::new(),
    watched: Vec::new(),
});

fn activities() -> MutexGuard<'static, Activities> {
    ACTIVITIES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Makes this process a worker that keeps its activity in `file`.
pub(crate) fn report_to(file: PathBuf) {
    activities().own_file = Some(file);
}

/// Notes the phase of this process's run. `elapsed` is on the run's clock, which may be virtual.
/// `answers` rises as calls complete.
pub(crate) fn note(phase: Phase, elapsed: Duration, answers: u64) {
    let doing = match phase {
        Phase::Starting => "waits for its cluster to serve",
        Phase::WarmUp | Phase::Faults => "is calling the nodes",
        Phase::Healing => "waits for its nodes to serve again",
        Phase::FinalReads => "waits for its final reads",
        Phase::Done => "is being judged",
    };
    let words = format!(
        "a run is at {} s of its own time, and {doing}",
        elapsed.as_secs()
    );
    let mut activities = activities();
    if let Some(file) = &activities.own_file
        && activities.own_words != words
    {
        // Only the clock can advance while a cluster starts, or if the lab sees no calls.
        let advance = match answers {
            0 => format!("{} s", elapsed.as_secs()),
            _ => answers.to_string(),
        };
        // Without the file, the progress only says less.
        let _ = fs::write(file, format!("{words}\n{advance}"));
        activities.own_words = words;
    }
}

/// Makes [`describe_oldest_run`] read a worker's file, until this is dropped.
pub(crate) struct WatchedFile {
    path: PathBuf,
    advance: String,
    since_change: Stopwatch,
    since_reading: Stopwatch,
}

impl WatchedFile {
    pub(crate) fn on(file: &Path) -> Self {
        activities().watched.push(file.to_owned());
        WatchedFile {
            path: file.to_owned(),
            advance: String::new(),
            since_change: Stopwatch::start(),
            since_reading: Stopwatch::start(),
        }
    }

    /// For how many real seconds the run has not advanced. It has to be asked all the time.
    pub(crate) fn measure_standstill(&mut self) -> f64 {
        if self.since_reading.seconds() >= 1.0 {
            self.since_reading = Stopwatch::start();
            let text = fs::read_to_string(&self.path).unwrap_or_default();
            if let Some((_, advance)) = text.split_once('\n')
                && advance != self.advance
            {
                advance.clone_into(&mut self.advance);
                self.since_change = Stopwatch::start();
            }
        }
        self.since_change.seconds()
    }
}

impl Drop for WatchedFile {
    fn drop(&mut self) {
        activities().watched.retain(|file| *file != self.path);
    }
}

/// What the run is doing that has gone on for longest, as a clause to append to a line of progress.
pub(crate) fn describe_oldest_run() -> String {
    let oldest = activities().watched.first().cloned();
    let text = oldest.and_then(|file| fs::read_to_string(file).ok());
    match text.unwrap_or_default().split_once('\n') {
        Some((words, _)) => format!("; {words}"),
        None => String::new(),
    }
}
