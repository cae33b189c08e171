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
    let (model, error) = (file.model(), file.recording.header.clock_error());
    let inquiry = Inquiry::with_clock_error(model, file.initial.as_ref(), &history, &budget, error);
    let mut judgement = inquiry.judge(asked);
    let seconds = watch.seconds();
    promise::show_beside(&mut file.recording.header, &inquiry.others(asked));
    let missing = undelivered(file.model(), file.initial.as_ref(), &history, asked);
    promise::show_undelivered(&mut file.recording.header, missing);
    confirm(&mut judgement, file, limits, (watch.seconds(), seconds));
    Some((judgement, seconds))
}

/// Longer histories take too much memory and time to be searched for an order across keys.
const ACROSS_KEYS_MAX: usize = 20_000;

/// The violation in a history of linearizable keys, if its clients' orders close a cycle through
/// several keys. If that stays open, the header says so afterwards.
pub(super) fn across_keys(file: &mut HistoryFile, limits: &Limits) -> Option<Judgement> {
    let key = |op: u32| file.history.rows()[op as usize].key;
    file.history
        .links()
        .iter()
        .find(|it| key(it.0) != key(it.1))?;
    let (watch, (budget, _deadline)) = (Stopwatch::start(), limits.start());
    let history = (file.history.len() <= ACROSS_KEYS_MAX).then(|| file.history.expand());
    let judged = history.and_then(|history| {
        Inquiry::of(file.model(), file.initial.as_ref(), &history, &budget).across_keys()
    });
    match judged.as_ref().map(|it| &it.verdict) {
        Some(Verdict::Illegal(_)) => {}
        Some(Verdict::Linearizable(_)) => return None,
        Some(Verdict::Undecided(_)) | None => {
            promise::show_keys_apart(&mut file.recording.header);
            return None;
        }
    }
    let (mut judgement, seconds) = (judged?, watch.seconds());
    confirm(&mut judgement, file, limits, (seconds, seconds));
    Some(judgement)
}

/// Makes a violation undecided unless its counterexample stands. `seconds` have passed in all, and
/// for the check.
fn confirm(
    judgement: &mut Judgement,
    file: &mut HistoryFile,
    limits: &Limits,
    seconds: (f64, f64),
) {
    if let Verdict::Illegal(found) = &judgement.verdict {
        let near = neighbours(found, &file.history);
        file.recall(found.operations.operations().iter().chain(&near));
        let (budget, _deadline) = limits.judge_again(seconds.0, seconds.1);
        if let Err(reason) = stands_in_a_file(found, file, &budget) {
            judgement.verdict = Verdict::Undecided(Exhausted::because(reason));
        }
    }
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
