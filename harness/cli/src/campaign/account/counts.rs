//! Counts by name. Their sums saturate, because a damaged file may hold any number.

use std::collections::BTreeMap;

pub(crate) type Counts = BTreeMap<String, u64>;

pub(crate) fn add_to(counts: &mut Counts, name: &str, more: u64) {
    match counts.get_mut(name) {
        Some(count) => *count = count.saturating_add(more),
        None => {
            counts.insert(name.to_owned(), more);
        }
    }
}

pub(crate) fn add_all(counts: &mut Counts, others: &Counts) {
    for (name, more) in others {
        add_to(counts, name, *more);
    }
}

pub(crate) fn count_of(counts: &Counts, name: &str) -> u64 {
    counts.get(name).copied().unwrap_or(0)
}

pub(crate) fn total(counts: impl IntoIterator<Item = u64>) -> u64 {
    counts.into_iter().fold(0, u64::saturating_add)
}
