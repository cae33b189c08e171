//! Numbers the keys of a store in their order, so that a prefix or a range is a run of numbers.

use std::ops::Range;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::changes::ChangeRecord;
use super::shapes::KeyRange;
use crate::sorting::Sorting;
use crate::spec::partition::narrow;

pub(super) struct KeyOrder {
    /// Every key that has changed, in rising order.
    pub(super) names: Vec<Arc<str>>,
    /// The number of each change's key, by the change's place.
    pub(super) of_change: Vec<u32>,
}

impl KeyOrder {
    pub(super) fn build(changes: &[ChangeRecord]) -> Self {
        // Keys are first numbered as they appear, so that only distinct keys have to be sorted.
        let mut seen = FxHashMap::<&str, u32>::default();
        let mut names = Vec::new();
        let mut of_change = Vec::from_iter(changes.iter().map(|change| {
            *seen.entry(change.key()).or_insert_with(|| {
                names.push((change.key(), names.len()));
                narrow(names.len() - 1)
            })
        }));
        drop(seen);
        names.order_by_key(|&(name, _)| name);
        let mut numbers = vec![0; names.len()];
        for (number, &(_, provisional)) in (0..).zip(&names) {
            numbers[provisional] = number;
        }
        for key in &mut of_change {
            *key = numbers[*key as usize];
        }
        let names = names.iter().map(|&(name, _)| Arc::clone(name)).collect();
        KeyOrder { names, of_change }
    }

    pub(super) fn number(&self, key: &str) -> Option<u32> {
        let found = self.names.binary_search_by(|name| (**name).cmp(key));
        found.ok().map(narrow)
    }

    pub(super) fn within(&self, range: &KeyRange) -> Range<u32> {
        let start = self.names.partition_point(|name| name < range.start());
        let inside = self.names[start..].partition_point(|name| range.contains(name));
        narrow(start)..narrow(start + inside)
    }
}
