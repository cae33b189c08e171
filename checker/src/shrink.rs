//! From an illegal partition to a few operations that contradict each other, confirmed and
//! explained.

pub(crate) mod judge;
pub(crate) mod reductions;
mod shrinker;

use rustc_hash::FxHashSet;
use testimony_history::{History, Operation, Outcome, Position, Value};

use crate::explain::Explanation;
use crate::search::{Answer, Limits};
use crate::sorting::Sorting;
use crate::spec::budget::Budget;
use crate::spec::operations::{ranked, select};
use crate::spec::verdict::{ConfirmedBy, Counterexample, Exhausted, Reason, Verdict};
use judge::Judge;
use shrinker::{Shrinker, Shrunk};

/// The most operations that are explained.
const EXPLAINED_MOST: usize = 1000;
/// The most operations that brute force confirms.
const ORACLE_MOST: usize = 12;
/// The most steps of confirming by the search without prunings, for so few operations; with more,
/// each step takes longer, and is less likely to be enough.
const CONFIRM_STEPS: u64 = 4_000_000;
const CONFIRM_FEW: u64 = 16;
/// The same for however many.
const CONFIRM_LEAST: u64 = 300_000;
/// The most that it may take when it is asked once more, since a search that counts did not do
/// either, for up to so many operations: some seconds.
const CONFIRM_AGAIN: u64 = 50_000_000;
const CONFIRM_MANY: u64 = 250;
/// With more than this open at once it is not asked again: there are too many orders.
const CONFIRM_OPEN: usize = 16;
/// How many times as many steps a search may take that leaves something out.
const CONFIRM_LONGER: u64 = 2;
/// The same for one whose steps are short.
const CONFIRM_THRIFTILY: u64 = 8;

/// Shrinks the partition with this key, which a judge found illegal, and explains the rest.
pub(crate) fn find<I, O>(
    judge: &dyn Judge<I, O>,
    history: &History<I, O>,
    key: &Option<Value>,
    furthest: Option<u32>,
    budget: &Budget,
) -> Verdict<I, O>
where
    I: Clone + Eq,
    O: Clone + Eq,
{
    let of_key = of_key(judge, history, key);
    let until = furthest.and_then(|op| history.operations()[op as usize].returned);
    let original = History::from_operations(of_key.clone());
    let Shrunk {
        operations,
        mut notes,
        anchor,
    } = Shrinker::new(judge, budget, of_key, until).shrink();
    let operations = History::from_operations(ranked(operations));
    let confirmed_by = match confirm(judge, &operations, budget) {
        Ok(confirmed_by) => confirmed_by,
        Err(problem) => return Verdict::Undecided(evidence_failed(key, problem)),
    };
    let shown: FxHashSet<u64> = operations
        .operations()
        .iter()
        .map(|op| op.call.index)
        .collect();
    notes.retain(|note| shown.contains(&note.operation));
    notes.order_by_key(|note| (note.operation, note.text.clone()));
    notes.dedup();
    Verdict::Illegal(Box::new(Counterexample {
        key: key.clone(),
        notes,
        confirmed_by,
        explanation: explain(judge, &operations, &original, anchor),
        operations,
        original_operations: original.operations().len(),
    }))
}

/// The contradiction in words, unless nobody would read so many.
fn explain<I, O>(
    judge: &dyn Judge<I, O>,
    operations: &History<I, O>,
    original: &History<I, O>,
    anchor: Option<u64>,
) -> Explanation {
    let count = operations.operations().len();
    if count <= EXPLAINED_MOST {
        return judge.explain(operations, original, anchor);
    }
    // What is left is cut where it becomes illegal, so that its end is the place to look at.
    let last = operations.operations().iter().max_by_key(|op| op.returned);
    let last = last.expect("there are more than are explained");
    let end = judge.sentence(last, original);
    Explanation {
        headline: format!("no order explains the operations that end with this: {end}"),
        sentences: vec![
            "They were not made fewer before the limits of the check were reached.".to_owned(),
        ],
        marked: vec![last.call.index],
        ..Explanation::default()
    }
}

/// The operations on one key that may have happened, with `after` links among themselves.
fn of_key<I: Clone, O: Clone>(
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

fn confirm<I, O>(
    judge: &dyn Judge<I, O>,
    history: &History<I, O>,
    budget: &Budget,
) -> Result<ConfirmedBy, String> {
    if history.operations().len() <= ORACLE_MOST {
        return match judge.oracle(history) {
            Some(false) => Ok(ConfirmedBy::Oracle),
            Some(true) => Err("brute force explains the counterexample".to_owned()),
            None => Err("brute force cannot read the counterexample".to_owned()),
        };
    }
    let count = history.operations().len() as u64;
    let steps = (CONFIRM_STEPS * CONFIRM_FEW / count).max(CONFIRM_LEAST);
    let first = [
        (ConfirmedBy::Search, steps),
        (ConfirmedBy::ThriftySearch, steps * CONFIRM_THRIFTILY),
    ];
    // With no more steps than before it would get no further.
    let more = CONFIRM_AGAIN * CONFIRM_MANY / count.max(CONFIRM_MANY);
    let is_worth_it = more > steps && most_open(history) <= CONFIRM_OPEN;
    let again = is_worth_it.then_some((ConfirmedBy::Search, more));
    let last = [(ConfirmedBy::PrunedSearch, steps * CONFIRM_LONGER)];
    for (by, steps) in first.into_iter().chain(again).chain(last) {
        let limits = Limits {
            steps: steps.min(budget.steps),
            bytes: budget.bytes,
            budget,
        };
        let found = judge
            .judge_again(history, by, limits)
            .ok_or("the counterexample is not of one key".to_owned())?;
        match found.answer {
            Answer::NoOrder => return Ok(by),
            // Who has no time for this search has none for the next.
            Answer::GaveUp(_) if budget.stopped() => break,
            Answer::GaveUp(_) => {}
            Answer::Order(_) => return Err("a plain search explains it".to_owned()),
        }
    }
    Ok(ConfirmedBy::Finder)
}

/// How many operations that returned were open at once, at most. O(n log n).
fn most_open<I, O>(history: &History<I, O>) -> usize {
    let completed = || {
        history
            .operations()
            .iter()
            .filter(|op| op.returned.is_some())
    };
    let mut ends: Vec<Option<Position>> = completed().map(|op| op.returned).collect();
    ends.sort_unstable();
    let open = completed().enumerate().map(|(before, op)| {
        let ended = ends.partition_point(|end| *end < Some(op.called));
        (before + 1).saturating_sub(ended)
    });
    open.max().unwrap_or(0)
}

fn evidence_failed(key: &Option<Value>, problem: String) -> Exhausted {
    Exhausted {
        key: key.clone(),
        ..Exhausted::because(Reason::EvidenceFailed(problem))
    }
}
