//! Judges whether a history of objects is linearizable: each key, and then the order across keys.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;

use testimony_checker::examination::{self, Examination, examine};
use testimony_checker::promises::{Inquiry, check_recording};
use testimony_checker::{
    Budget, Counterexample, Judgement, Verdict, decide_compact, decide_recorded,
};
use testimony_history::Recording;
use testimony_history::compact::{Action, Fate, Row, ValueId};
use testimony_report::denied::Denied;
use testimony_report::{Detail, absent, behind, evidence, neighbours};

use super::{Check, as_recorded, promise};
use crate::files::history_file::HistoryFile;
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::judge::simplest_key::{CertaintyTest, CheckedKeys};
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;

/// The most operations for which an order across keys is searched. More would take too much memory
/// and time.
const ACROSS_KEYS_MAX: usize = 20_000;

/// Fewer operations are examined in less time than a thread takes to start.
const WORTH_A_THREAD: usize = 500;

pub(in crate::judge) struct Linearizability(pub(in crate::judge) CertaintyTest);

impl Check for Linearizability {
    /// Checks each key for linearizability, and then the order across keys. For a violation, it
    /// picks the key with the simplest counterexample and explains that one.
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> DetailedJudgement {
        let Linearizability(test_certainty) = *self;
        let mut detailed = judge_each_key(file, limits);
        match &mut detailed.judgement.verdict {
            Verdict::Linearizable(_) => judge_across_keys(&mut detailed, file, limits),
            Verdict::Illegal(counterexample) if !limits.verdict_only => {
                if detailed.judgement.partitions > 1 && counterexample.key.is_some() {
                    detailed.keys = limits.search_after_verdict(|budget| {
                        CheckedKeys::choose_simplest(
                            counterexample,
                            &mut detailed.preface,
                            file,
                            test_certainty,
                            budget,
                        )
                    });
                }

                let anchor = detailed.preface.dropped_anchor;
                explain_from_events(counterexample, anchor, &mut detailed.detail, file);
                detailed
                    .keys
                    .name_other_illegal_keys(counterexample, &mut detailed.detail);
            }
            _ => detailed.detail.examination = None,
        }
        detailed
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        let model = written.header.model.ok_or("the header names no model")?;
        let (history, _) = written.history(model).map_err(|error| error.to_string())?;
        if decide_recorded(model, written.header.initial.as_ref(), &history, budget).is_illegal() {
            return Ok(None);
        }
        // No single key is illegal, but the order across keys may be.
        check_recording(written, budget).map(Some)
    }
}

/// Adds to a counterexample's explanation what only the file's events show: which answer was
/// behind, and whether a wrong request or an update that was recorded as failed would explain it.
fn explain_from_events(
    found: &mut Counterexample,
    dropped_anchor: Option<u64>,
    detail: &mut Detail,
    file: &mut HistoryFile,
) {
    let failed_updates = Denied::of(found, &file.history, file.initial.as_ref());
    let updates = failed_updates.iter().flat_map(|failed| &failed.updates);
    let anchor = file
        .history
        .called_at(dropped_anchor.as_slice())
        .into_iter();
    let anchor = Vec::from_iter(anchor.map(|number| file.history.operation(number)));
    let shown = [
        as_recorded(found, file),
        neighbours(found, &file.history),
        anchor,
    ];
    file.recall(shown.iter().flatten().chain(updates));

    behind::sharpen(found, &file.recording.events);
    // A sentence that is added from here on may put the blame on the recording, so a
    // brief report keeps it.
    if found.explanation.is_plain() {
        detail.elaboration = Some(found.explanation.elaboration());
    }
    // The headline begins with the anchor, whose answer may be the wrong one, so it gets a row.
    if let Some(anchor) = dropped_anchor
        && !found.explanation.marked.is_empty()
    {
        found.explanation.marked.insert(0, anchor);
    }
    if let Some(failed_updates) = failed_updates {
        failed_updates.blame(found, &file.recording.events);
    }
    absent::blame(found, &file.history);
}

/// Judges each key by itself. Examining an illegal history takes as long as shrinking it, so in a
/// long one both run at once.
fn judge_each_key(file: &HistoryFile, limits: &Limits) -> DetailedJudgement {
    let watch = Stopwatch::start();
    let (budget, deadline) = limits.start();
    let decision = decide_compact(file.initial.as_ref(), &file.history, &budget);
    let seconds = watch.seconds();
    if limits.verdict_only {
        // Only the verdict is wanted, so set the stop flag to skip shrinking.
        deadline.flag().store(true, Ordering::Relaxed);
    }
    if limits.verdict_only || limits.skips_examination || !decision.is_illegal() {
        return DetailedJudgement::conclude(decision, seconds);
    }
    deadline.restart(limits.time_to_explain(seconds, file.history.len()));
    if !budget.has_room_to_explain(file.history.len()) {
        let mut detailed = DetailedJudgement::conclude(decision, seconds);
        detailed.detail.examination = Some(Err("the memory limit leaves no room".to_owned()));
        return detailed;
    }
    let (mut detailed, examination) = if file.history.len() < WORTH_A_THREAD {
        let detailed = DetailedJudgement::conclude(decision, seconds);
        (detailed, examined(file, limits))
    } else {
        thread::scope(|scope| {
            let examining = scope.spawn(|| examined(file, limits));
            let detailed = DetailedJudgement::conclude(decision, seconds);
            let examination = examining.join();
            (
                detailed,
                examination.unwrap_or_else(|panic| resume_unwind(panic)),
            )
        })
    };
    detailed.detail.has_other_answers =
        examination.is_ok() && file.history.rows().iter().any(is_other_answer);
    detailed.detail.examination = Some(examination);
    detailed
}

/// Whether an operation that is no read tells something about its object.
fn is_other_answer(row: &Row) -> bool {
    match row.fate {
        Fate::Swapped | Fate::NotSwapped => true,
        Fate::Completed => row.action != Action::Read && row.answer != ValueId::ABSENT,
        Fate::Failed | Fate::Unknown => false,
    }
}

/// How stale the answers are and which weaker promises hold, or why that is not known.
fn examined(file: &HistoryFile, limits: &Limits) -> Result<Examination, String> {
    // Check the model and the length first, to avoid expanding a history that cannot be examined.
    examination::covers(file.model(), file.history.len())?;
    // Examining a counterexample alone could contradict its run's report, which calls a read stale.
    if evidence::is_counterexample(&file.recording.header) {
        let why = "a counterexample leaves out the return times and answers that show how stale a \
                   read was; the whole recording has them";
        return Err(why.to_owned());
    }
    let error = file.recording.header.clock_error();
    let history = file.history.expand();

    // The search for weaker promises may take ten times as long as the verdict. Timestamps need it
    // in any case, since it tells whether an error of the clocks can be the cause.
    let is_skipped = limits.skips_weaker_promises && !file.is_ordered_by_timestamps;
    examine(
        file.model(),
        file.initial.as_ref(),
        &history,
        error,
        &|search| {
            if is_skipped {
                return search(Some(Arc::new(true.into())));
            }
            limits.search_after_verdict(|budget| search(budget.stop.clone()))
        },
    )
}

/// Checks the order across keys. Where the clock cannot order a client's calls, their order may
/// close a cycle through several keys that are each linearizable.
fn judge_across_keys(detailed: &mut DetailedJudgement, file: &mut HistoryFile, limits: &Limits) {
    let key = |op: u32| file.history.rows()[op as usize].key;
    let links = file.history.links();
    if links
        .iter()
        .all(|&(earlier, later)| key(earlier) == key(later))
    {
        return;
    }
    let (budget, _deadline) = limits.start();
    let history = (file.history.len() <= ACROSS_KEYS_MAX).then(|| file.history.expand());
    let across = history.and_then(|history| {
        Inquiry::of(file.model(), file.initial.as_ref(), &history, &budget, 0).across_keys()
    });
    match across {
        Some(across) if across.verdict.counterexample().is_some() => {
            promise::reread_counterexample_events(&across, file);
            detailed.judgement = across;
            detailed.keys.is_across_keys = true;
        }
        across => {
            detailed.detail.is_open_across_keys =
                !across.is_some_and(|across| across.verdict.holds());
        }
    }
}
