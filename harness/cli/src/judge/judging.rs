//! Asks the checker within the limits that a person gave, tells how long it took, and trusts a
//! counterexample only as it stands in a file.

use std::panic::resume_unwind;
use std::thread;

use testimony_checker::examination::{self, Delta, Examination, examine};
use testimony_checker::transactions::Assessment;
use testimony_checker::{
    Budget, Counterexample, Decision, Exhausted, Judgement, Reason, ShrinkLog, Verdict,
    decide_compact, decide_recorded,
};
use testimony_history::{
    Answer, Call, CompactHistory, Model, Operation, ReadOptions, RecordedHistory, Recording, Value,
    read,
};
use testimony_report::denied::Denied;
use testimony_report::{Timings, behind, evidence, neighbours};

use crate::files::history_file::HistoryFile;
use crate::judge::promises;
use crate::judge::shrinking::conclude;
use crate::judge::simplest_key::{Comparison, Scrutiny};
use crate::judge::transactions;
use crate::shell::args::Limits;
use crate::shell::deadline::Deadline;
use crate::shell::stopwatch::Stopwatch;

/// A judgement, and what it took.
pub(crate) struct Judged {
    pub(crate) judgement: Judgement,
    /// How bad it is and what still holds, of an illegal history; or why that is not known.
    pub(crate) examination: Option<Result<Examination, String>>,
    /// How the counterexample was shrunk, if the user asked.
    pub(crate) shrinking: Option<ShrinkLog>,
    /// Every isolation level, of a history of transactions.
    pub(crate) levels: Option<Assessment>,
    pub(crate) keys: Comparison,
    /// From the parsed history to the verdict.
    pub(crate) check_seconds: f64,
    /// Shrinking, explaining and examining.
    pub(crate) explain_seconds: f64,
}

impl Judged {
    /// A judgement that was neither examined nor compared with those of other keys.
    fn plain(
        judgement: Judgement,
        levels: Option<Assessment>,
        check_seconds: f64,
        watch: &Stopwatch,
    ) -> Self {
        Judged {
            judgement,
            levels,
            examination: None,
            shrinking: None,
            keys: Comparison::default(),
            check_seconds,
            explain_seconds: watch.seconds() - check_seconds,
        }
    }

    /// The key that is illegal, if one is; that of a history without keys is none.
    pub(crate) fn illegal_key(&self) -> Option<Option<Value>> {
        match &self.judgement.verdict {
            Verdict::Illegal(found) => Some(found.key.clone()),
            Verdict::Linearizable(_) | Verdict::Undecided(_) => None,
        }
    }

    /// What it took, with the reading of the file.
    pub(crate) fn timings(&self, file: &HistoryFile) -> Timings {
        Timings {
            parse: file.seconds,
            check: self.check_seconds,
            explain: self.explain_seconds,
        }
    }
}

/// Judges a history. If several keys are illegal, it tells the plainest contradiction that stands
/// up to `scrutiny`.
pub(crate) fn judge(file: &mut HistoryFile, limits: &Limits, scrutiny: Scrutiny) -> Judged {
    let watch = Stopwatch::start();
    let apart = match promises::judge(file, limits) {
        Some((judgement, seconds)) => Some((judgement, None, seconds)),
        None => transactions::judge(file, limits).map(|it| (it.0, Some(it.1), it.2)),
    };
    if let Some((judgement, levels, check_seconds)) = apart {
        return Judged::plain(judgement, levels, check_seconds, &watch);
    }
    let Decided {
        mut judgement,
        mut shrinking,
        examination,
        check_seconds,
    } = decide(file, limits);
    if matches!(judgement.verdict, Verdict::Linearizable(_))
        && let Some(judgement) = promises::across_keys(file, limits)
    {
        let mut judged = Judged::plain(judgement, None, check_seconds, &watch);
        judged.keys.is_across_keys = true;
        return judged;
    }
    let (mut denied, mut keys) = (None, Comparison::default());
    if let Verdict::Illegal(found) = &mut judgement.verdict {
        if judgement.partitions > 1 && found.key.is_some() {
            let (budget, _deadline) = limits.with_what_is_left(watch.seconds());
            keys = Comparison::of(found, &mut shrinking, file, scrutiny, &budget);
        }
        denied = Denied::of(found, &file.history, file.initial.as_ref());
        let updates = denied.iter().flat_map(|denied| &denied.updates);
        let shown = [
            recorded(found, &file.history),
            neighbours(found, &file.history),
        ];
        file.recall(shown.iter().flatten().chain(updates));
    }
    if let Verdict::Illegal(found) = &judgement.verdict
        && let Err(reason) = stands_in_a_file(found, file, || {
            limits.judge_again(watch.seconds(), check_seconds)
        })
    {
        judgement.verdict = Verdict::Undecided(Exhausted {
            key: found.key.clone(),
            steps: judgement.steps,
            ..Exhausted::because(reason)
        });
    }
    let is_illegal = matches!(judgement.verdict, Verdict::Illegal(_));
    if let Verdict::Illegal(found) = &mut judgement.verdict {
        behind::sharpen(found, &file.recording.events);
        if let Some(denied) = denied {
            denied.blame(found, &file.recording.events);
        }
        keys.name_others(found);
    }
    Judged {
        judgement,
        keys,
        levels: None,
        shrinking,
        examination: examination.filter(|_| is_illegal),
        check_seconds,
        explain_seconds: watch.seconds() - check_seconds,
    }
}

/// The operations of a counterexample as the file has them, with ends that it may have forgotten.
pub(super) fn recorded(
    found: &Counterexample,
    history: &CompactHistory,
) -> Vec<Operation<Call, Answer>> {
    let operations = found.operations.operations().iter();
    let calls: Vec<u64> = operations.map(|operation| operation.call.index).collect();
    let numbers = history.called_at(&calls).into_iter();
    numbers.map(|number| history.operation(number)).collect()
}

/// How bad it is and what still holds; or why that is not known, asked before the history is laid
/// out again.
fn examined(file: &HistoryFile) -> Result<Examination, String> {
    examination::covers(file.model(), file.history.len())?;
    let examination = examine(file.model(), file.initial.as_ref(), &file.history.expand())?;
    // "Staleness explains nothing" would be said of a read that its run has just called stale.
    if examination.delta == Delta::Least(0) && evidence::is_counterexample(&file.recording.header) {
        let why = "a counterexample leaves out ends and answers that tell how stale a read was; \
                   the whole recording has them";
        return Err(why.to_owned());
    }
    Ok(examination)
}

/// What reports are told of an examination.
pub(crate) fn known(examination: &Result<Examination, String>) -> Result<&Examination, &str> {
    examination.as_ref().map_err(String::as_str)
}

/// What is said where a history was found illegal while it was written, and the full check of what
/// was written finds that it is not: one of the two is wrong.
pub(crate) fn disagrees(key: Option<Value>, found: &str) -> Verdict {
    let reason = Reason::EvidenceFailed(format!(
        "the full check finds an order, but the online check found a violation ({found})"
    ));
    Verdict::Undecided(Exhausted {
        key,
        ..Exhausted::because(reason)
    })
}

/// What was decided, and what was asked of the history meanwhile.
struct Decided {
    judgement: Judgement,
    shrinking: Option<ShrinkLog>,
    examination: Option<Result<Examination, String>>,
    check_seconds: f64,
}

/// Decides. How bad an illegal history is takes as long as the reasons, and is found out beside
/// them.
fn decide(file: &HistoryFile, limits: &Limits) -> Decided {
    let (budget, deadline) = limits.start();
    let watch = Stopwatch::start();
    let decision = decide_compact(file.initial.as_ref(), &file.history, &budget);
    let check_seconds = watch.seconds();
    let is_illegal = decision.is_illegal();
    if is_illegal {
        deadline.restart(limits.for_reasons(check_seconds));
    }
    thread::scope(|scope| {
        let examining = is_illegal.then(|| scope.spawn(|| examined(file)));
        let (judgement, shrinking) = conclude(decision, limits.logs_shrinking);
        let examined = examining.map(|examining| {
            examining
                .join()
                .unwrap_or_else(|panic| resume_unwind(panic))
        });
        Decided {
            judgement,
            shrinking,
            examination: examined,
            check_seconds,
        }
    })
}

/// What will be written as evidence, read back as anybody would, must be illegal too.
fn stands_in_a_file(
    found: &Counterexample,
    file: &HistoryFile,
    start: impl FnOnce() -> (Budget, Deadline),
) -> Result<(), Reason> {
    let (model, initial) = (file.model(), file.initial.as_ref());
    let written = written(found, file).map_err(Reason::EvidenceFailed)?;
    let (budget, _deadline) = start();
    stands(decide_recorded(model, initial, &written, &budget))
}

/// Whether the decision on a counterexample as it was written confirms it.
pub(super) fn stands(decision: Decision<'_>) -> Result<(), Reason> {
    if decision.is_illegal() {
        return Ok(());
    }
    match decision.conclude().verdict {
        Verdict::Illegal(_) => Ok(()),
        Verdict::Undecided(Exhausted {
            reason: reason @ Reason::Stopped,
            ..
        }) => Err(reason),
        Verdict::Linearizable(_) => Err(Reason::EvidenceFailed(
            "the counterexample is linearizable as written".to_owned(),
        )),
        Verdict::Undecided(why) => Err(Reason::EvidenceFailed(format!(
            "the counterexample as written: {}",
            why.reason
        ))),
    }
}

pub(super) fn written(
    found: &Counterexample,
    file: &HistoryFile,
) -> Result<RecordedHistory, String> {
    let (model, initial) = (file.model(), file.initial.as_ref());
    let mut bytes = Vec::new();
    evidence::write_counterexample(found, &file.recording, model, initial, &mut bytes)
        .map_err(|error| error.to_string())?;
    reread(&bytes, model)
}

fn reread(bytes: &[u8], model: Model) -> Result<RecordedHistory, String> {
    let recording: Recording =
        read(bytes, &ReadOptions::default()).map_err(|error| error.to_string())?;
    let (history, _) = recording
        .history(model)
        .map_err(|error| error.to_string())?;
    Ok(history)
}
