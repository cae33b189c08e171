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
    /// Judges the history by a consistency promise that is weaker than linearizability. For the
    /// report, it also finds which other promises hold, and which elements of a queue were never
    /// delivered.
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> DetailedJudgement {
        let WeakerPromise(promise) = *self;
        let watch = Stopwatch::start();
        let (budget, _deadline) = limits.start();
        let mut circumstances = Circumstances::of(&file.recording.header);
        circumstances.initial = file.initial.as_ref();

        // A large history may be decided without the full search, which is the `Inquiry` below.
        if file.history.len() >= LARGE
            && let Some(found) = shortcut(&file.history, promise, circumstances, &budget)
        {
            let mut detailed = DetailedJudgement::new(found.judgement, watch.seconds());
            detailed.detail.other_promises = found.other_promises;
            detailed.detail.undelivered = found.undelivered;
            reread_counterexample_events(&detailed.judgement, file);
            return detailed;
        }

        // An inquiry needs this memory before its search begins.
        let is_too_large = file.history.len() as u64 * INQUIRY_BYTES_PER_OPERATION > budget.bytes;
        if is_too_large || budget.stopped() {
            let reason = if is_too_large {
                Reason::Bytes
            } else {
                Reason::Stopped
            };

            return DetailedJudgement::new(undecided(file, reason), watch.seconds());
        }

        let model = file.model();
        let initial = file.initial.as_ref();
        let clock_error = file.recording.header.clock_error();
        let mut inquiry = Inquiry::of_columns(initial, &file.history, &budget, clock_error);
        let mut detailed = DetailedJudgement::new(inquiry.judge(promise), watch.seconds());
        if limits.verdict_only {
            return detailed;
        }

        // The verdict is known. The rest only adds details for the report.
        detailed.detail.other_promises = limits.search_after_verdict(|budget| {
            inquiry.stop_with(budget);
            inquiry.others(promise)
        });
        drop(inquiry);

        if Promise::AtLeastOnce.fitting(model).is_ok() {
            let history = file.history.expand();
            detailed.detail.undelivered = undelivered(model, initial, &history, promise);
        }
        reread_counterexample_events(&detailed.judgement, file);
        detailed
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        check_recording(written, budget).map(Some)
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
