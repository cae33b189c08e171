//! The only module with threads: the same work on many partitions at once.

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// The most threads used, whatever is asked for; memory limits are divided by it.
pub(crate) const MOST_THREADS: usize = 16;

/// Applies `work` to each item on up to `threads` threads. Results are in the order of the items,
/// so that nothing depends on which thread was faster.
pub(crate) fn map<T: Sync, R: Send>(
    threads: usize,
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
) -> Vec<R> {
    let threads = threads.min(MOST_THREADS).min(items.len());
    if threads <= 1 {
        return items.iter().map(work).collect();
    }
    let results: Vec<Mutex<Option<R>>> = items.iter().map(|_| Mutex::new(None)).collect();
    share(threads, items.len(), &|at| {
        let result = work(&items[at]);
        *results[at].lock().expect("no thread panics with the lock") = Some(result);
    });
    let done = |result: Mutex<Option<R>>| {
        result
            .into_inner()
            .ok()
            .flatten()
            .expect("every item was worked on")
    };
    results.into_iter().map(done).collect()
}

/// Calls `work` for each index below `count`. Each thread repeatedly takes the next free index.
fn share(threads: usize, count: usize, work: &(dyn Fn(usize) + Sync)) {
    let next = AtomicUsize::new(0);
    let take = || Some(next.fetch_add(1, Ordering::Relaxed)).filter(|at| *at < count);
    each_on_a_thread(threads, &|_| std::iter::from_fn(take).for_each(work));
}

/// Does the work on each part on a thread of its own, the first on the calling one. Results are in
/// the order of the parts.
pub(crate) fn side_by_side<T: Send, R: Send>(
    parts: Vec<T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let slots: Vec<_> = parts
        .into_iter()
        .map(|part| Mutex::new((Some(part), None)))
        .collect();
    each_on_a_thread(slots.len(), &|at| {
        let mut slot = slots[at].lock().expect("each slot is locked once");
        let (part, result) = &mut *slot;
        *result = part.take().map(&work);
    });
    slots
        .into_iter()
        .filter_map(|slot| slot.into_inner().ok())
        .filter_map(|(_part, result)| result)
        .collect()
}

fn each_on_a_thread(count: usize, work: &(dyn Fn(usize) + Sync)) {
    if count <= 1 {
        return (0..count).for_each(work);
    }
    thread::scope(|scope| {
        for at in 1..count {
            scope.spawn(move || work(at));
        }
        work(0);
    });
}

/// Splits `0..end` into `count` ranges of nearly equal length.
pub(crate) fn ranges(end: usize, count: usize) -> Vec<Range<usize>> {
    let count = count.max(1);
    let start = |part: usize| end / count * part + (end % count).min(part);
    (0..count)
        .map(|part| start(part)..start(part + 1))
        .collect()
}

/// The number by which the memory budget is divided for each partition. It assumes the most
/// threads, so that no verdict depends on how many are used.
pub(crate) fn memory_shares(partitions: usize) -> u64 {
    if partitions > 1 {
        MOST_THREADS as u64
    } else {
        1
    }
}

#[cfg(test)]
mod tests {
    use super::{map, ranges, side_by_side};

    #[test]
    fn results_are_in_the_order_of_the_items() {
        let items: Vec<u64> = (0..1000).collect();
        let expected: Vec<u64> = items.iter().map(|number| number * number).collect();
        for threads in [0, 1, 2, 7, 100] {
            assert_eq!(map(threads, &items, |number| number * number), expected);
        }
    }

    #[test]
    fn parts_are_done_side_by_side_and_told_in_order() {
        for count in [0, 1, 2, 7] {
            let parts = ranges(20, count);
            assert_eq!(parts.len(), count.max(1));
            let numbers = side_by_side(parts, |part| part.collect::<Vec<usize>>());
            assert_eq!(numbers.concat(), (0..20).collect::<Vec<usize>>());
        }
    }
}
