//! From an illegal partition to a few operations that contradict each other, confirmed and
//! explained.

mod confirm;
pub(crate) mod judge;
mod kept;
pub(crate) mod log;
pub(crate) mod reductions;
mod shrinker;

use rustc_hash::FxHashSet;
use testimony_core::{History, Operation, Outcome, Value};

use crate::sorting::Sorting;
use crate::spec::budget::Budget;
use crate::spec::explanation::{Explained, Explanation};
use crate::spec::operations::{ranked, select};
use crate::spec::verdict::{Counterexample, Exhausted, Note, Reason, Verdict};
use judge::Judge;
use log::ShrinkLog;
use shrinker::{Shrinker, Shrunk};

/// The largest counterexample, in operations, that gets a full explanation.
const EXPLAINED_MOST: usize = 1000;
/// The most states that brute force tries when it checks the shown operations as they were
/// recorded.
const SHOWN_STATES: usize = 10_000;

/// Turns an illegal key into a counterexample: shrinks its operations, confirms that the rest is
/// still illegal, and explains it. The verdict is undecided if the confirmation finds an order.
///
/// `furthest` is the operation whose return no order gets past, if it is known. If `history` has
/// been weakened already, sentences tell its operations as they are in `recorded`.
pub(crate) fn find<I, O>(
    judge: &dyn Judge<I, O>,
    history: &History<I, O>,
    recorded: Option<History<I, O>>,
    key: &Option<Value>,
    furthest: Option<u32>,
    budget: &Budget,
    mut log: Option<&mut ShrinkLog>,
) -> Verdict<I, O>
where
    I: Clone + Eq,
    O: Clone + Eq,
{
    // A weakened history has lost the mapping from processes to clients, so use the recorded one.
    let key_operations = by_clients(
        select_key(judge, history, key),
        recorded.as_ref().unwrap_or(history),
    );
    let illegal_by = furthest.and_then(|op| history.operations()[op as usize].returned);
    let original = History::from_operations(match recorded {
        Some(recorded) => by_clients(recorded.operations().to_vec(), &recorded),
        None => key_operations.clone(),
    });

    let mut shrinker = Shrinker::new(judge, budget, key_operations, illegal_by);
    shrinker.log = log.as_deref().cloned().unwrap_or_default();
    let mut shrunk = shrinker.shrink();
    if rests_on_erased_answers(judge, &shrunk, &original, budget) {
        // Erasing elements of a log lowered the later offsets, and the remaining operations as
        // recorded might show no contradiction. So shrink again, and let no offset change.
        let log = shrinker.log;
        shrinker = Shrinker::new(judge, budget, original.operations().to_vec(), illegal_by);
        shrinker.log = log;
        shrinker.keeps_offsets = true;
        shrunk = shrinker.shrink();
    }

    let Shrunk {
        operations,
        mut notes,
        anchor,
    } = shrunk;
    if let Some(log) = log.as_deref_mut() {
        *log = shrinker.log;
        if !log.is_brief {
            log.kept = kept::kept(judge, &operations, &original, anchor, budget);
        }
    }

    // Judge the result again by simpler means, to catch a defect of the first algorithm.
    let operations = History::from_operations(ranked(operations));
    let confirmed_by = match confirm::confirm(judge, &operations, budget) {
        Ok(confirmed_by) => confirmed_by,
        Err(problem) => return Verdict::Undecided(evidence_failed(key, problem)),
    };

    tidy_notes(&mut notes, &operations);

    let explained = explain(judge, &operations, &original, anchor);
    if let Some(log) = log {
        log.has_preface = explained.has_preface;
    }
    Verdict::Illegal(Box::new(Counterexample {
        key: key.clone(),
        notes,
        confirmed_by,
        explanation: explained.explanation,
        operations,
        original_operations: original.operations().len(),
    }))
}

/// Sorts the notes, and drops duplicates and those on operations that the shrinker dropped later.
fn tidy_notes<I, O>(notes: &mut Vec<Note>, operations: &History<I, O>) {
    let shown: FxHashSet<u64> = operations
        .operations()
        .iter()
        .map(|op| op.call.index)
        .collect();
    notes.retain(|note| shown.contains(&note.operation));
    notes.order_by_key(|note| (note.operation, note.text.clone()));
    notes.dedup();
}

/// Whether the wrong answer may be among those that were left out. Erasing an element of a log
/// trusts its offset, and lowers the later ones. If that offset was wrong, the rest is still a
/// proof, but its operations as they were recorded show no contradiction.
fn rests_on_erased_answers<I: Clone, O: Clone>(
    judge: &dyn Judge<I, O>,
    shrunk: &Shrunk<I, O>,
    original: &History<I, O>,
    budget: &Budget,
) -> bool {
    let all = original.operations();
    if budget.stopped() || !judge.reductions().shifts_offsets(all, &shrunk.operations) {
        return false;
    }
    let small = History::from_operations(ranked(shrunk.operations.clone()));
    if !explain(judge, &small, original, shrunk.anchor)
        .explanation
        .is_plain()
    {
        return true;
    }
    let shown = FxHashSet::from_iter(shrunk.operations.iter().map(|op| op.call.index));
    let keep = Vec::from_iter(all.iter().map(|op| shown.contains(&op.call.index)));
    let as_recorded = History::from_operations(ranked(select(all, &keep)));
    judge.oracle(&as_recorded, SHOWN_STATES) == Some(true)
}

/// The contradiction in words, unless it has too many operations to read.
fn explain<I, O>(
    judge: &dyn Judge<I, O>,
    operations: &History<I, O>,
    original: &History<I, O>,
    anchor: Option<u64>,
) -> Explained {
    let count = operations.operations().len();
    if count <= EXPLAINED_MOST {
        return judge.explain(operations, original, anchor);
    }
    // The remainder is cut where it becomes illegal, so its end is the place to look at.
    let last = operations.operations().iter().max_by_key(|op| op.returned);
    let last = last.expect("there are more than are explained");
    let end = judge.sentence(last, original);
    Explanation {
        headline: format!("no order explains the operations that end with this: {end}"),
        sentences: vec!["The check reached its limits before it could shrink them.".to_owned()],
        marked: vec![last.call.index],
        ..Explanation::default()
    }
    .into()
}

/// The operations on one key that may have happened, with `after` links among themselves.
fn select_key<I: Clone, O: Clone>(
    judge: &dyn Judge<I, O>,
    history: &History<I, O>,
    key: &Option<Value>,
) -> Vec<Operation<I, O>> {
    let all = history.operations();
    let keep: Vec<bool> = all
        .iter()
        .map(|op| !matches!(op.outcome, Outcome::Failed) && judge.key(&op.input) == *key)
        .collect();
    let mut of_key = select(all, &keep);
    for operation in &mut of_key {
        if matches!(operation.outcome, Outcome::Unknown) {
            operation.returned = None;
        }
    }
    of_key
}

/// The operations with the processes that the file names. A history gives a process a new number
/// after an unknown outcome, which no user knows.
fn by_clients<I, O>(
    mut operations: Vec<Operation<I, O>>,
    history: &History<I, O>,
) -> Vec<Operation<I, O>> {
    for operation in &mut operations {
        operation.process = history.client(operation.process);
    }
    operations
}

fn evidence_failed(key: &Option<Value>, problem: String) -> Exhausted {
    Exhausted {
        key: key.clone(),
        ..Exhausted::because(Reason::EvidenceFailed(problem))
    }
}
