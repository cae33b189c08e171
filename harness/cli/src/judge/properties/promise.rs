//! Judges a history of objects by a promise that is weaker than linearizability.

use testimony_checker::promises::{Inquiry, check_recording, undelivered};
use testimony_checker::{Budget, Judgement};
use testimony_history::{Promise, Recording};
use testimony_report::neighbours;

use super::Check;
use crate::files::history_file::HistoryFile;
use crate::judge::judged::Judged;
use crate::shell::args::Limits;
use crate::shell::stopwatch::Stopwatch;

pub(super) struct WeakerPromise(pub(super) Promise);

impl Check for WeakerPromise {
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> Judged {
        let (watch, (budget, _deadline)) = (Stopwatch::start(), limits.start());
        let (model, initial, history) =
            (file.model(), file.initial.as_ref(), file.history.expand());
        let error = file.recording.header.clock_error();
        let inquiry = Inquiry::with_clock_error(model, initial, &history, &budget, error);
        let mut judged = Judged::new(inquiry.judge(self.0), watch.seconds());
        if !limits.verdict_only {
            judged.detail.other_promises = inquiry.others(self.0);
            judged.detail.undelivered = undelivered(model, initial, &history, self.0);
            recall(&judged.judgement, file);
        }
        judged
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        check_recording(written, budget).map(Some)
    }
}

/// Recalls the events of a counterexample and of the operations around it.
pub(super) fn recall(judgement: &Judgement, file: &mut HistoryFile) {
    if let Some(found) = judgement.verdict.counterexample() {
        let near = neighbours(found, &file.history);
        file.recall(found.operations.operations().iter().chain(&near));
    }
}
