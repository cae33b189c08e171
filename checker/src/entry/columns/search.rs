//! Searches the keys of a history directly on its rows, without making operations of them.

use testimony_core::compact::{CompactHistory, Fate};

use crate::decide::keys::Keys;
use crate::decide::portfolio::first_steps;
use crate::objects::object::rows::{KeyRows, OnRows};
use crate::parallel;
use crate::search::{Found, Limits, SearchAnswer};
use crate::spec::budget::Budget;
use crate::spec::partition::{narrow, too_many};
use crate::spec::verdict::Algorithm;

/// The search result for one key.
pub(super) struct Searched {
    pub(super) key: u32,
    /// An order is by number in the history and has been replayed; `furthest` is a place in
    /// `numbers`.
    pub(super) found: Found,
    pub(super) algorithm: Algorithm,
    pub(super) numbers: Vec<u32>,
}

/// Runs a short search for a linearization of each `chosen` key, in parallel.
///
/// A key has no result if it has `after` links, if the search does not support its operations, or
/// if the check was cancelled.
pub(super) fn search(
    object: &dyn OnRows,
    history: &CompactHistory,
    keys: &Keys,
    chosen: &[bool],
    budget: &Budget,
    threads: usize,
) -> Vec<Searched> {
    let is_history_too_long = too_many(history.len()).is_some();
    if is_history_too_long || !chosen.contains(&true) {
        return Vec::new();
    }

    // The searches run at the same time, so they have to share the memory.
    let rows_by_key = by_key(history, keys, chosen);
    let bytes_per_search = budget.bytes / parallel::memory_shares(rows_by_key.len());
    let results = parallel::map(threads, &rows_by_key, |rows| {
        let numbers = rows.as_ref()?;
        if budget.stopped() {
            return None;
        }
        let limits = short_search_limits(numbers.len(), bytes_per_search, budget);
        search_key(object, KeyRows { history, numbers }, limits)
    });

    label_with_keys(results, rows_by_key)
}

/// The limits for the first search of a key with this many operations.
fn short_search_limits(operations: usize, bytes: u64, budget: &Budget) -> Limits<'_> {
    Limits {
        steps: first_steps(operations).min(budget.steps),
        bytes,
        budget,
    }
}

/// Joins each result with its key and that key's rows. Both lists are indexed by key.
fn label_with_keys(
    results: Vec<Option<(Found, Algorithm)>>,
    rows_by_key: Vec<Option<Vec<u32>>>,
) -> Vec<Searched> {
    let mut labelled = Vec::new();
    for ((key, rows), result) in (0..).zip(rows_by_key).zip(results) {
        if let Some(numbers) = rows
            && let Some((found, algorithm)) = result
        {
            labelled.push(Searched {
                key,
                found,
                algorithm,
                numbers,
            });
        }
    }
    labelled
}

fn search_key(
    object: &dyn OnRows,
    key: KeyRows<'_>,
    limits: Limits<'_>,
) -> Option<(Found, Algorithm)> {
    let (mut found, algorithm) = object.search(key, limits)?;
    if let SearchAnswer::Order(order) = &mut found.answer {
        for op in order {
            *op = key.numbers[*op as usize];
        }
    }
    Some((found, algorithm))
}

/// The operations that may have happened on each chosen key without links. O(n).
fn by_key(history: &CompactHistory, keys: &Keys, chosen: &[bool]) -> Vec<Option<Vec<u32>>> {
    let room = |key| chosen[key as usize].then(|| Vec::with_capacity(keys.operations(key)));
    let mut parts: Vec<Option<Vec<u32>>> = (0..keys.len()).map(room).collect();
    let linked = history
        .links()
        .iter()
        .map(|&(later, _)| &history.rows()[later as usize]);
    for row in linked.filter(|row| row.fate != Fate::Failed) {
        parts[keys.number(row.key) as usize] = None;
    }
    let possible = (0..)
        .zip(history.rows())
        .filter(|(_, row)| row.fate != Fate::Failed);
    if let [Some(numbers)] = &mut parts[..] {
        numbers.extend(0..narrow(history.len()));
        if keys.operations(0) < history.len() {
            keep_possible(history, numbers);
        }
        return parts;
    }
    for (number, row) in possible {
        if let Some(numbers) = &mut parts[keys.number(row.key) as usize] {
            numbers.push(number);
        }
    }
    parts
}

/// Drops failed operations without a branch: in Jepsen's histories most compare-and-sets fail.
fn keep_possible(history: &CompactHistory, numbers: &mut Vec<u32>) {
    let mut kept = 0;
    for (number, row) in (0..).zip(history.rows()) {
        numbers[kept] = number;
        kept += usize::from(row.fate != Fate::Failed);
    }
    numbers.truncate(kept);
}
