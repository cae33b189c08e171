//! Whether a broken promise stands, in a file that leaves something open.

use testimony_checker::beginning::check_from_plausible;
use testimony_checker::promises::Inquiry;
use testimony_checker::{Counterexample, Verdict};
use testimony_history::{Promise, RecordedHistory};

use super::{other_readings, unlearnt};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::shell::args::Limits;

/// A case in which the promise may be kept after all.
pub(super) fn excuse(
    file: &HistoryFile,
    promise: Promise,
    found: &Counterexample,
    limits: &Limits,
) -> Option<String> {
    let (budget, _deadline) = limits.start();
    let stands = |verdict| matches!(verdict, Verdict::Illegal(_));
    // Keys that are each linearizable from nothing contradict each other for another reason.
    let needs_beginning = || {
        let any = check_from_plausible(file.model(), &found.operations, &budget);
        match any.judgement.verdict {
            Verdict::Linearizable(_) => !any.beginnings.is_empty(),
            other => !stands(other),
        }
    };
    if file.beginning != Beginning::Known && needs_beginning() {
        return Some("the objects did not start empty (if they did: `--initial null`)".to_owned());
    }
    if unlearnt::calls(file).is_some() {
        return Some("the calls without a recorded argument had other values".to_owned());
    }
    let whole = file.history.expand();
    let excuse = other_readings(file, &whole).find(|(history, _)| {
        let mut operations = history.operations().to_vec();
        for operation in &mut operations {
            operation.process = whole.client(operation.process);
        }
        let history = RecordedHistory::from_operations(operations);
        let error = file.recording.header.clock_error();
        !stands(
            Inquiry::with_clock_error(
                file.model(),
                file.initial.as_ref(),
                &history,
                &budget,
                error,
            )
            .judge(promise)
            .verdict,
        )
    });
    excuse.map(|(_, how)| how)
}
