//! The only threads of this crate. Each scans a part of a file, and then waits for its turn to hand
//! on what it found.
//!
//! Parts are scanned independently and taken in the order of the file, so the result does not
//! depend on the number of threads. A thread takes the part that it scanned itself, which keeps the
//! values in its own cache.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

/// At least a quarter of the work is sequential, so more threads than these would only wait.
const THREADS_MAX: usize = 4;

/// One scanner for each thread that is worth starting, and at least one.
pub(crate) fn scanners<S>(threads: usize, make: impl FnMut() -> S) -> Vec<S> {
    let all = std::iter::repeat_with(make);
    all.take(threads.clamp(1, THREADS_MAX)).collect()
}

/// Runs `scan` on the parts in parallel, and hands the results to `take` one at a time and in
/// order, until it fails. The first scanner runs on the calling thread, and each further one on a
/// thread of its own.
pub(crate) fn run<S: Send, Part, Found, Stop: Send>(
    scanners: &mut [S],
    parts: impl Iterator<Item = Part> + Send,
    scan: impl Fn(&mut S, Part) -> Found + Sync,
    take: impl FnMut(&mut S, Found) -> Result<(), Stop> + Send,
) -> Result<(), Stop> {
    let parts = Mutex::new(parts.fuse().enumerate());
    let turn = Turn {
        state: Mutex::new(TurnState {
            next: Some(0),
            take,
            result: Ok(()),
        }),
        has_moved: Condvar::new(),
    };

    // Every thread runs this loop.
    let work = |scanner: &mut S| {
        let _guard = EndOnPanic(&turn);
        loop {
            let Some((part_number, part)) = lock(&parts).next() else {
                return;
            };
            let scanned = scan(scanner, part);

            // Parts are taken in their order, so that the result does not depend on the threads.
            let Some(mut state) = turn.wait_for(part_number) else {
                return;
            };

            state.result = (state.take)(scanner, scanned);
            let has_succeeded = state.result.is_ok();
            state.next = has_succeeded.then_some(part_number + 1);
            drop(state);
            turn.has_moved.notify_all();
            if !has_succeeded {
                return;
            }
        }
    };

    thread::scope(|scope| {
        let mut scanners = scanners.iter_mut();
        let first = scanners.next();
        for scanner in scanners {
            // If the system refuses a thread, the others do its work.
            drop(thread::Builder::new().spawn_scoped(scope, || work(scanner)));
        }
        if let Some(scanner) = first {
            work(scanner);
        }
    });

    let state = turn.state.into_inner();
    state.unwrap_or_else(PoisonError::into_inner).result
}

/// The state that threads use in turn, in the order of their parts.
struct TurnState<Take, Stop> {
    /// The number of the part to take next; `None` once the work has stopped.
    next: Option<usize>,
    take: Take,
    result: Result<(), Stop>,
}

struct Turn<Take, Stop> {
    state: Mutex<TurnState<Take, Stop>>,
    has_moved: Condvar,
}

impl<Take, Stop> Turn<Take, Stop> {
    /// Blocks until all earlier parts have been taken. Returns `None` if the work has stopped.
    fn wait_for(&self, part_number: usize) -> Option<MutexGuard<'_, TurnState<Take, Stop>>> {
        let mut state = lock(&self.state);
        while state.next? < part_number {
            state = self
                .has_moved
                .wait(state)
                .unwrap_or_else(PoisonError::into_inner);
        }
        Some(state)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Stops all threads when one panics, since they would wait for its part for ever.
struct EndOnPanic<'a, Take, Stop>(&'a Turn<Take, Stop>);

impl<Take, Stop> Drop for EndOnPanic<'_, Take, Stop> {
    fn drop(&mut self) {
        if thread::panicking() {
            lock(&self.0.state).next = None;
            self.0.has_moved.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_taken_in_order_up_to_the_first_failure() {
        for threads in 0..=THREADS_MAX {
            let mut taken = Vec::new();
            let take = |(): &mut (), square: u32| {
                taken.push(square);
                if square < 10_000 { Ok(()) } else { Err(square) }
            };
            let stop = run(&mut scanners(threads, || ()), 0.., |(), n| n * n, take);
            assert_eq!(stop, Err(10_000));
            assert!(taken.into_iter().eq((0..=100).map(|n| n * n)));
        }
    }

    #[test]
    fn a_panic_in_one_thread_ends_the_others() {
        let scan = |(): &mut (), number: u32| assert_ne!(number, 7);
        let all = || run(&mut [(); 3], 0.., scan, |(), ()| Ok::<(), ()>(()));
        assert!(std::panic::catch_unwind(all).is_err());
    }
}
