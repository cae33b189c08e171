//! Judges a counterexample again, by the simplest means that finishes.

use testimony_core::{History, Position};

use super::judge::Judge;
use crate::search::SearchAnswer;
use crate::search::limits::Limits;
use crate::spec::budget::Budget;
use crate::spec::verdict::ConfirmedBy;

/// The most operations that brute force confirms.
const ORACLE_MOST: usize = 12;
/// The most states that brute force tries. They suffice for nine concurrent appends.
const ORACLE_STATES: usize = 1_100_000;
/// The steps that the search without prunings gets for `CONFIRM_FEW` operations. The limit is
/// inversely proportional to their number: with more, steps are slower and less likely to suffice.
const CONFIRM_STEPS: u64 = 4_000_000;
const CONFIRM_FEW: u64 = 16;
/// The least steps that the search without prunings gets, however large the counterexample is.
const CONFIRM_LEAST: u64 = 300_000;
/// The steps for a second, longer search without prunings, if the priced search gave up too. They
/// take some seconds, and are reduced for more than `RETRY_OPERATIONS` operations.
const RETRY_STEPS: u64 = 50_000_000;
const RETRY_OPERATIONS: u64 = 250;
/// The longer search is skipped if more operations than this overlap: there are too many orders.
const RETRY_MOST_OPEN: usize = 16;
/// The pruned search gets this many times the steps of the search without prunings.
const PRUNED_FACTOR: u64 = 2;
/// The priced search, whose steps are fast, gets this many times the steps of the plain one.
const PRICED_FACTOR: u64 = 8;

/// Double-checks a counterexample with independent algorithms, the simplest first. Returns the
/// first one that also finds it illegal, or an error if one finds a legal order.
pub(super) fn confirm<I, O>(
    judge: &dyn Judge<I, O>,
    history: &History<I, O>,
    budget: &Budget,
) -> Result<ConfirmedBy, String> {
    let suits_brute_force = history.operations().len() <= ORACLE_MOST;
    if suits_brute_force && let Some(is_legal) = judge.oracle(history, ORACLE_STATES) {
        if is_legal {
            return Err("brute force explains the counterexample".to_owned());
        }
        return Ok(ConfirmedBy::Oracle);
    }
    confirm_by_search(judge, history, budget)
}

/// Runs one search algorithm after another on a counterexample, until one reaches a verdict.
fn confirm_by_search<I, O>(
    judge: &dyn Judge<I, O>,
    history: &History<I, O>,
    budget: &Budget,
) -> Result<ConfirmedBy, String> {
    for (algorithm, steps) in searches_to_try(history) {
        let limits = Limits {
            steps: steps.min(budget.steps),
            bytes: budget.bytes,
            budget,
        };
        let Some(result) = judge.judge_again(history, algorithm, limits) else {
            return Err("the counterexample is not of one key".to_owned());
        };
        match result.answer {
            SearchAnswer::NoOrder => return Ok(algorithm),
            SearchAnswer::Order(_) => return Err("a plain search explains it".to_owned()),
            // The check was stopped, so later searches would stop as well.
            SearchAnswer::GaveUp(_) if budget.stopped() => break,
            SearchAnswer::GaveUp(_) => {}
        }
    }

    // No search finished, so the verdict rests on the algorithm that found the violation.
    Ok(ConfirmedBy::Finder)
}

/// Lists the searches that may confirm a counterexample, each with its steps. The one with all
/// prunings comes last.
fn searches_to_try<I, O>(history: &History<I, O>) -> Vec<(ConfirmedBy, u64)> {
    let is_small = history.operations().len() <= ORACLE_MOST;
    let count = history.operations().len() as u64;
    let steps = (CONFIRM_STEPS * CONFIRM_FEW / count).max(CONFIRM_LEAST);
    let mut searches = Vec::new();
    // Where brute force had too many states, a search without prunings has them too.
    if !is_small {
        searches.push((ConfirmedBy::Search, steps));
        searches.push((ConfirmedBy::ThriftySearch, steps * PRICED_FACTOR));
        // A retry gets further only with more steps than the first search had.
        let retry_steps = RETRY_STEPS * RETRY_OPERATIONS / count.max(RETRY_OPERATIONS);
        if retry_steps > steps && most_open(history) <= RETRY_MOST_OPEN {
            searches.push((ConfirmedBy::Search, retry_steps));
        }
    }
    searches.push((ConfirmedBy::PrunedSearch, steps * PRUNED_FACTOR));
    searches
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
