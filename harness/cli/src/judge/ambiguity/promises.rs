//! Whether a broken promise stands, in a file that leaves something open.

use testimony_checker::beginning::check_from_plausible;
use testimony_checker::promises::Inquiry;
use testimony_checker::promises::one_pass::Census;
use testimony_checker::{Counterexample, Verdict};
use testimony_history::{Promise, RecordedHistory};

use super::{other_readings, unlearnt};
use crate::files::history_file::HistoryFile;
use crate::files::reading::Beginning;
use crate::shell::limits::Limits;

const STARTED_FILLED: &str = "the objects did not start empty (if they did: `--initial null`)";
const UNLEARNT: &str = "the calls without a recorded argument had other values";

/// The same as [`excuse`] for a promise that is judged in one pass, without expanding the history.
pub(super) fn excuse_in_one_pass(file: &HistoryFile, census: &Census) -> Option<&'static str> {
    if file.beginning != Beginning::Known && census.may_have_started_filled {
        return Some(STARTED_FILLED);
    }
    // 523 and "523" would explain a value that was never sent, and with it one that is lost.
    let may_be_misread = census.number("never sent") > 0;
    // Jepsen's checkers of these promises tell them apart, and EDN holds what they were given.
    let is_typed = || file.compares_text || file.is_edn();
    if may_be_misread && !is_typed() && file.history.values().spells_alike() {
        return Some("523 and \"523\" are the same: `--as-text`");
    }
    unlearnt::calls(file)
        .filter(|_| may_be_misread)
        .map(|_| UNLEARNT)
}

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
        return Some(STARTED_FILLED.to_owned());
    }
    if unlearnt::calls(file).is_some() {
        return Some(UNLEARNT.to_owned());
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
