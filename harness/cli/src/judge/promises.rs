//! Judges a history by its promise, and trusts a contradiction only as it stands in a file.

use testimony_checker::promises::{Inquiry, check_recording, undelivered};
use testimony_checker::{Budget, Counterexample, Exhausted, Judgement, Reason, Verdict};
use testimony_report::{evidence, neighbours, promise};

use crate::files::history_file::HistoryFile;
use crate::judge::transactions::is_illegal_as_written;
use crate::shell::args::Limits;
use crate::shell::stopwatch::Stopwatch;

/// The judgement and the seconds that it took; `None` if the file promises linearizability.
/// Afterwards the header tells how the other promises stand.
pub(super) fn judge(file: &mut HistoryFile, limits: &Limits) -> Option<(Judgement, f64)> {
    let asked = file.promise()?;
    let (watch, (budget, _deadline)) = (Stopwatch::start(), limits.start());
    let history = file.history.expand();
    let inquiry = Inquiry::of(file.model(), file.initial.as_ref(), &history, &budget);
    let mut judgement = inquiry.judge(asked);
    let seconds = watch.seconds();
    promise::show_beside(&mut file.recording.header, &inquiry.others(asked));
    let missing = undelivered(file.model(), file.initial.as_ref(), &history, asked);
    promise::show_undelivered(&mut file.recording.header, missing);
    if let Verdict::Illegal(found) = &judgement.verdict {
        let near = neighbours(found, &file.history);
        file.recall(found.operations.operations().iter().chain(&near));
        let (budget, _deadline) = limits.judge_again(watch.seconds(), seconds);
        if let Err(reason) = stands_in_a_file(found, file, &budget) {
            judgement.verdict = Verdict::Undecided(Exhausted::because(reason));
        }
    }
    Some((judgement, seconds))
}

fn stands_in_a_file(
    found: &Counterexample,
    file: &HistoryFile,
    budget: &Budget,
) -> Result<(), Reason> {
    let (mut lines, initial) = (Vec::new(), file.initial.as_ref());
    evidence::write_counterexample(found, &file.recording, file.model(), initial, &mut lines)
        .map_err(|error| Reason::EvidenceFailed(error.to_string()))?;
    is_illegal_as_written(&lines, check_recording, budget)
}
