//! Judges a history by a promise that needs no search, such as eventual consistency.

use testimony_checker::promises::check_recording;
use testimony_checker::promises::one_pass::{Census, Circumstances, judge, last_reads};
use testimony_checker::{Budget, Judgement};
use testimony_history::account::FINAL_MARKS;
use testimony_history::{Event, Kind, Operation, Promise, Recording, Value};
use testimony_report::healed_at;

use super::{Check, promise};
use crate::files::history_file::HistoryFile;
use crate::judge::detailed_judgement::DetailedJudgement;
use crate::shell::limits::Limits;
use crate::shell::stopwatch::Stopwatch;

/// How many of the last reads are searched for a field that marks them as final.
const MARKED_MAX: usize = 10_000;

pub(super) struct OnePass(pub(super) Promise);

impl Check for OnePass {
    /// Judges the history by a promise that needs no search, such as eventual consistency.
    fn judge(&self, file: &mut HistoryFile, limits: &Limits) -> DetailedJudgement {
        let OnePass(promise) = *self;
        let stopwatch = Stopwatch::start();
        let (budget, _deadline) = limits.start();
        let (judgement, census) = judge_and_find_final_reads(file, promise, &budget);

        // Note where the final reads begin, since a counterexample alone cannot show that.
        if let Some(index) = census.final_from {
            file.recording.header.set_final_from(index);
        }

        let mut detailed = DetailedJudgement::new(judgement, stopwatch.seconds());
        detailed.detail.census = Some(census);
        if !limits.verdict_only {
            promise::reread_counterexample_events(&detailed.judgement, file);
        }
        detailed
    }

    fn recheck(&self, written: &Recording, budget: &Budget) -> Result<Option<Judgement>, String> {
        check_recording(written, budget).map(Some)
    }
}

/// Judges the history. If no quiet time identifies the final reads that eventual consistency needs,
/// it judges again with the reads that the file marks as final.
fn judge_and_find_final_reads(
    file: &mut HistoryFile,
    promise: Promise,
    budget: &Budget,
) -> (Judgement, Census) {
    let (judgement, census) = judge_with_marked_reads(file, promise, &[], budget);

    let needs_marks = match promise {
        Promise::Eventual(quiet_time) => quiet_time.is_none() || census.final_from.is_none(),
        _ => false,
    };
    if needs_marks && !budget.stopped() {
        let marked_reads = find_marked_reads(file, census.final_from.unwrap_or(u64::MAX));
        if !marked_reads.is_empty() {
            return judge_with_marked_reads(file, promise, &marked_reads, budget);
        }
    }
    (judgement, census)
}

/// Judges the history once, and takes the reads with the given event indices as final.
fn judge_with_marked_reads(
    file: &HistoryFile,
    promise: Promise,
    marked_reads: &[u64],
    budget: &Budget,
) -> (Judgement, Census) {
    let mut circumstances = Circumstances::of(&file.recording.header);
    circumstances.initial = file.initial.as_ref();
    circumstances.healed_at = healed_at(&file.recording);
    circumstances.marked = marked_reads;
    circumstances.budget = Some(budget);
    judge(&file.history, promise, circumstances)
}

/// The `index` of each read before `end` whose invocation is marked as final, as by Jepsen's
/// `:final? true`. The compact history drops that field, so the last reads are parsed again.
fn find_marked_reads(file: &mut HistoryFile, end: u64) -> Vec<u64> {
    let reads = last_reads(&file.history).into_iter().rev();
    let reads = reads
        .filter(|&read| file.history.index(read) < end)
        .take(MARKED_MAX);
    // Reread only the invocations: they carry the `final` mark, and answers may be long.
    let invocation = |op: usize| Operation {
        end: None,
        ..file.history.operation(op)
    };
    let reads: Vec<_> = reads.map(invocation).collect();
    if reads.is_empty() {
        return Vec::new();
    }
    file.recall(&reads);
    let is_marked = |event: &&Event| {
        let mut extra = event.extra.iter().flatten();
        event.kind == Kind::Invoke
            && extra
                .any(|(name, value)| FINAL_MARKS.contains(&&**name) && *value == Value::Bool(true))
    };
    let marked = file.recording.events.iter().filter(is_marked);
    let mut marked = Vec::from_iter(marked.map(|event| event.index));
    marked.sort_unstable();
    marked
}
