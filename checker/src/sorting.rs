//! Sorts by a key, with code that is compiled once.
//!
//! The standard `sort_by_key` is compiled again for each closure, which makes this crate a tenth
//! slower to build. These functions sort the indexes and then move the elements. That takes memory,
//! so the inner loop of a search uses the standard library.

use std::cmp::Ordering;

/// Stable sorts of a slice. O(n log n).
pub(crate) trait Sorting<T> {
    /// Sorts by an unsigned integer key.
    fn order_by<N: Unsigned>(&mut self, number: impl Fn(&T) -> N);
    /// Sorts by any key. This is slower, since every comparison is a call through a pointer.
    fn order_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K);
}

impl<T> Sorting<T> for [T] {
    fn order_by<N: Unsigned>(&mut self, number: impl Fn(&T) -> N) {
        let places = places_by_number(self.len(), &|at| number(&self[at]).widened());
        arrange(self, places);
    }

    fn order_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        let places = places_by(self.len(), &|a, b| key(&self[a]).cmp(&key(&self[b])));
        arrange(self, places);
    }
}

/// An unsigned integer that can be widened to `u64`.
pub(crate) trait Unsigned {
    fn widened(self) -> u64;
}

impl Unsigned for u32 {
    fn widened(self) -> u64 {
        self.into()
    }
}

impl Unsigned for u64 {
    fn widened(self) -> u64 {
        self
    }
}

impl Unsigned for usize {
    fn widened(self) -> u64 {
        self as u64
    }
}

/// The indexes `0..len`, sorted by `number`. Empty if they are sorted already.
fn places_by_number(len: usize, number: &dyn Fn(usize) -> u64) -> Vec<usize> {
    if (0..len).map(number).is_sorted() {
        return Vec::new();
    }
    let mut numbered: Vec<(u64, usize)> = (0..len).map(|at| (number(at), at)).collect();
    numbered.sort_by_key(|&(number, _)| number);
    numbered.into_iter().map(|(_, at)| at).collect()
}

fn places_by(len: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut places: Vec<usize> = (0..len).collect();
    places.sort_by(|&a, &b| compare(a, b));
    places
}

/// Permutes in place, cycle by cycle: the element at `from[index]` moves to `index`. O(n).
fn arrange<T>(elements: &mut [T], mut from: Vec<usize>) {
    for first in 0..from.len() {
        let mut at = first;
        loop {
            let next = std::mem::replace(&mut from[at], at);
            if next == first {
                break;
            }
            elements.swap(at, next);
            at = next;
        }
    }
}

/// Sorts the elements and removes duplicates. This compiles to less code than a `BTreeSet`.
pub(crate) fn sorted_once<T: Ord>(elements: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut elements: Vec<T> = elements.into_iter().collect();
    let places = places_by(elements.len(), &|a, b| elements[a].cmp(&elements[b]));
    arrange(&mut elements, places);
    elements.dedup();
    elements
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn both_sort_as_the_standard_library_does(keys in prop::collection::vec(0..9_u32, 0..60)) {
            let mut expected: Vec<(usize, u32)> = keys.into_iter().enumerate().collect();
            let mut by_number = expected.clone();
            let mut by_key = expected.clone();
            expected.sort_by_key(|&(_, key)| key);
            by_number.order_by(|&(_, key)| key);
            by_key.order_by_key(|&(_, key)| key);
            prop_assert_eq!(&by_number, &expected);
            prop_assert_eq!(&by_key, &expected);
        }
    }
}
