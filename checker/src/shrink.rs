//! From an illegal partition to a few operations that contradict each other, confirmed and
//! explained.

mod confirm;
pub(crate) mod judge;
pub(crate) mod reductions;
mod shrinker;

use rustc_hash::FxHashSet;
use testimony_core::{History, Operation, Outcome, RecordedHistory, Value};

use crate::sorting::Sorting;
use crate::spec::budget::{Budget, bytes_to_explain};
use crate::spec::explanation::{Explained, Explanation};
use crate::spec::operations::{ranked, select, with_client_ids};
use crate::spec::verdict::{ConfirmedBy, Counterexample, Exhausted, Note, Reason, Verdict};
use judge::Judge;
use shrinker::{Shrinker, Shrunk};

/// The largest counterexample, in operations, that gets a full explanation.
const EXPLAINED_MOST: usize = 1000;
/// The most states that brute force tries when it checks the shown operations as they were
/// recorded.
const SHOWN_STATES: usize = 10_000;

/// The words with which a headline may begin: "after" an operation that stands for all before it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Preface {
    /// Whether the headline begins that way.
    pub exists: bool,
    /// The `index` of that operation's invocation, if the counterexample can do without it, because
    /// it only shows that the object had its initial state again.
    pub dropped_anchor: Option<u64>,
}

/// Reduces a consistency violation on `key` to a counterexample that is small enough for a person
/// to read, double-checks it, and explains it in words.
///
/// `history` is called again for the explanation, so that a long one is not held twice. `stuck_at`
/// is the operation at which the check failed, if known. If the history has been simplified, pass
/// the `unsimplified` one too, so that the explanation quotes the real events.
pub(crate) fn find_counterexample<I: Clone + Eq, O: Clone + Eq>(
    checker: &dyn Judge<I, O>,
    history: &dyn Fn() -> History<I, O>,
    unsimplified: Option<History<I, O>>,
    key: &Option<Value>,
    stuck_at: Option<u32>,
    budget: &Budget,
    preface: &mut Preface,
) -> Verdict<I, O> {
    let whole = history();
    let failure_time = stuck_at.and_then(|op| whole.operations()[op as usize].returned);

    // Keys are independent, so only the operations on this one matter.
    let on_key = select_key(checker, with_client_ids(whole, unsimplified.as_ref()), key);

    // Remove operations for as long as the remaining ones still show the violation.
    let mut shrinker = Shrinker::new(checker, budget, on_key, failure_time);
    let mut shrunk = shrinker.shrink();

    // Shrinking has removed operations and answers, which the explanation quotes.
    let to_quote = &History::from_operations(match unsimplified {
        Some(recorded) => with_client_ids(recorded, None),
        None => select_key(checker, with_client_ids(history(), None), key),
    });

    // Erasing entries of an append-only log lowers the later offsets, so the remaining operations
    // as recorded might show no contradiction. If so, start over and let no offset change.
    if rests_on_erased_answers(checker, &shrunk, to_quote, budget) {
        shrunk = shrinker
            .restart_keeping_offsets(to_quote, failure_time)
            .shrink();
    }

    // If the double check fails, the bug is ours, and we must not blame the system under test.
    match confirm_and_explain(checker, key, shrunk, to_quote, budget, preface) {
        Ok(counterexample) => Verdict::Illegal(Box::new(counterexample)),
        Err(problem) => Verdict::Undecided(evidence_failed(key, problem)),
    }
}

/// The verdict on an illegal key of `count` operations, which are too many to shrink. `last` has
/// the operation that no order gets past, if that is known.
pub(crate) fn unshrunk(last: RecordedHistory, key: Option<Value>, count: usize) -> Verdict {
    let headline = match last.operations() {
        [] => "no order explains all answers",
        _ => "no order explains the answers up to this one",
    };
    unshrunk_with_headline(headline, last, key, count, bytes_to_explain(count))
}

/// The verdict on a violation among `count` operations, whose shrinking would take too many
/// `bytes`. It names only those of `shown`.
pub(crate) fn unshrunk_with_headline(
    headline: &str,
    shown: RecordedHistory,
    key: Option<Value>,
    count: usize,
    bytes: u64,
) -> Verdict {
    let marked = Vec::from_iter(shown.operations().iter().map(|op| op.call.index));
    let advice = format!(
        "Cutting them down to a contradiction takes about {} MB, so give a higher --memory-limit.",
        bytes.div_ceil(1_000_000)
    );
    Verdict::Illegal(Box::new(Counterexample {
        key,
        notes: Vec::new(),
        confirmed_by: ConfirmedBy::Unshrunk,
        explanation: Explanation {
            headline: headline.to_owned(),
            sentences: vec![advice],
            marked,
            ..Explanation::default()
        },
        operations: shown,
        original_operations: count,
    }))
}

/// Checks a shrunk history again with a simpler algorithm, and writes the text for the user.
/// Returns an error if that algorithm disagrees.
fn confirm_and_explain<I: Clone + Eq, O: Clone + Eq>(
    checker: &dyn Judge<I, O>,
    key: &Option<Value>,
    mut shrunk: Shrunk<I, O>,
    original: &History<I, O>,
    budget: &Budget,
    preface: &mut Preface,
) -> Result<Counterexample<I, O>, String> {
    let operations = History::from_operations(ranked(shrunk.operations));
    let confirmed_by = confirm::confirm(checker, &operations, budget)?;

    tidy_notes(&mut shrunk.notes, &operations);
    let explained = explain(checker, &operations, original, shrunk.anchor);
    preface.exists = explained.has_preface;
    preface.dropped_anchor = shrunk.anchor.filter(|&anchor| {
        let mut kept = operations.operations().iter();
        explained.has_preface && kept.all(|operation| operation.call.index != anchor)
    });

    Ok(Counterexample {
        key: key.clone(),
        notes: shrunk.notes,
        confirmed_by,
        explanation: explained.explanation,
        operations,
        original_operations: original.operations().len(),
    })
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
    all: Vec<Operation<I, O>>,
    key: &Option<Value>,
) -> Vec<Operation<I, O>> {
    let keep: Vec<bool> = all
        .iter()
        .map(|op| !matches!(op.outcome, Outcome::Failed) && judge.key(&op.input) == *key)
        .collect();
    let mut of_key = if keep.contains(&false) {
        select(&all, &keep)
    } else {
        all
    };
    for operation in &mut of_key {
        if matches!(operation.outcome, Outcome::Unknown) {
            operation.returned = None;
        }
    }
    of_key
}

fn evidence_failed(key: &Option<Value>, problem: String) -> Exhausted {
    Exhausted {
        key: key.clone(),
        ..Exhausted::because(Reason::EvidenceFailed(problem))
    }
}
