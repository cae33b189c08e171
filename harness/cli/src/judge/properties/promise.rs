//! Judges a history of objects by a promise that is weaker than linearizability.

use testimony_checker::promises::one_pass::{Circumstances, shortcut};
use testimony_checker::promises::{Inquiry, check_recording, undelivered};
use testimony_checker::{Budget, Exhausted, Judgement, Reason, Verdict};
use testimony_history::{Promise, Recording};
use testimony_report::neighbours;

use super::Check;
use crate::files::history_file::HistoryFile;
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;

/// From this many operations on, queues and leases are judged by a shortcut that copies no
/// operation. It does not try linearizability across keys.
const LARGE: usize = 100_000;

/// The memory that an `Inquiry` needs for each operation before it searches, as measured on maps.
const INQUIRY_BYTES_PER_OPERATION: u64 = 700;

pub(super) struct WeakerPromise(pub(super) Promise);

impl Check for WeakerPromise {
    /// Judges the history by a consistency promise that is weaker than linearizability.
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> DetailedJudgement {
        let WeakerPromise(promise) = *self;
        let stopwatch = Stopwatch::start();
        let (budget, _deadline) = limits.start();

        // Try a shortcut on a large history first, because the full search needs much memory.
        if file.history.len() >= LARGE
            && let Some(detailed) = judge_by_shortcut(file, promise, &budget, stopwatch)
        {
            return detailed;
        }
        if let Some(reason) = reason_to_skip_search(file, &budget) {
            return DetailedJudgement::new(undecided(file, reason), stopwatch.seconds());
        }

        let mut detailed = judge_by_search(file, promise, limits, &budget, stopwatch);
        if !limits.verdict_only {
            add_undelivered_elements(&mut detailed, file, promise);
            reread_counterexample_events(&detailed.judgement, file);
        }
        detailed
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        let header = &written.header;
        if let (Some(model), Some(promise)) = (header.model, header.promise()?) {
            let (history, _) = written.history(model).map_err(|error| error.to_string())?;
            let initial = header.initial.as_ref();
            let inquiry = Inquiry::of(model, initial, &history, budget, header.clock_error());
            if inquiry.is_plainly_violated(promise) {
                return Ok(None);
            }
        }
        check_recording(written, budget).map(Some)
    }
}

/// Judges the history without a search. Returns `None` if no shortcut decides it.
fn judge_by_shortcut(
    file: &mut HistoryFile,
    promise: Promise,
    budget: &Budget,
    stopwatch: Stopwatch,
) -> Option<DetailedJudgement> {
    let mut circumstances = Circumstances::of(&file.recording.header);
    circumstances.initial = file.initial.as_ref();
    let found = shortcut(&file.history, promise, circumstances, budget)?;

    let mut detailed = DetailedJudgement::new(found.judgement, stopwatch.seconds());
    detailed.detail.other_promises = found.other_promises;
    detailed.detail.undelivered = found.undelivered;
    reread_counterexample_events(&detailed.judgement, file);
    Some(detailed)
}

/// Returns the limit that keeps the full search from even starting, if there is one.
fn reason_to_skip_search(file: &HistoryFile, budget: &Budget) -> Option<Reason> {
    let needed_bytes = file.history.len() as u64 * INQUIRY_BYTES_PER_OPERATION;
    if needed_bytes > budget.bytes {
        Some(Reason::Bytes)
    } else if budget.stopped() {
        Some(Reason::Stopped)
    } else {
        None
    }
}

/// Judges the history by the full search. For a report, it also finds which other promises hold.
fn judge_by_search(
    file: &HistoryFile,
    promise: Promise,
    limits: &Limits,
    budget: &Budget,
    stopwatch: Stopwatch,
) -> DetailedJudgement {
    let clock_error = file.recording.header.clock_error();
    let mut search = Inquiry::of_columns(file.initial.as_ref(), &file.history, budget, clock_error);
    let mut detailed = DetailedJudgement::new(search.judge(promise), stopwatch.seconds());
    if !limits.verdict_only {
        detailed.detail.other_promises = limits.search_after_verdict(|extra_budget| {
            search.stop_with(extra_budget);
            search.others(promise)
        });
    }
    detailed
}

/// Notes for the report which elements were never delivered, if the history is that of a queue.
fn add_undelivered_elements(
    detailed: &mut DetailedJudgement,
    file: &HistoryFile,
    promise: Promise,
) {
    let model = file.model();
    if Promise::AtLeastOnce.fitting(model).is_ok() {
        let history = file.history.expand();
        detailed.detail.undelivered = undelivered(model, file.initial.as_ref(), &history, promise);
    }
}

/// The judgement on a history whose search has not begun.
fn undecided(file: &HistoryFile, reason: Reason) -> Judgement {
    Judgement {
        verdict: Verdict::Undecided(Exhausted::because(reason)),
        operations: file.history.len(),
        partitions: 0,
        steps: 0,
        stored: 0,
        algorithms: Vec::new(),
    }
}

/// Rereads from the file the events of a counterexample and of the operations around it, for the
/// report.
pub(super) fn reread_counterexample_events(judgement: &Judgement, file: &mut HistoryFile) {
    if let Some(found) = judgement.verdict.counterexample() {
        let near = neighbours(found, &file.history);
        file.recall(found.operations.operations().iter().chain(&near));
    }
}
