//! The only threads of this crate. Each scans a part of a file, and then waits for its turn to hand
//! on what it found.
//!
//! Parts are scanned independently and taken in the order of the file, so the result does not
//! depend on the number of threads. A thread takes the part that it scanned itself, which keeps the
//! values in its own cache.

use std::ops::ControlFlow;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;

/// At least a quarter of the work is sequential, so more threads than these would only wait.
const THREADS_MAX: usize = 4;

/// One scanner for each thread that is worth starting, and at least one.
pub(crate) fn scanners<S>(threads: usize, make: impl FnMut() -> S) -> Vec<S> {
    let all = std::iter::repeat_with(make);
    all.take(threads.clamp(1, THREADS_MAX)).collect()
}

/// A parallel map with ordered output: calls `scan` on the parts in parallel, and passes the
/// results to `consume` one at a time, in their original order. Stops at the first error.
///
/// `scanners` holds the private state of each worker thread.
pub(crate) fn run<S: Send, Part, Output, Error: Send>(
    scanners: &mut [S],
    parts: impl Iterator<Item = Part> + Send,
    scan: impl Fn(&mut S, Part) -> Output + Sync,
    consume: impl FnMut(&mut S, Output) -> Result<(), Error> + Send,
) -> Result<(), Error> {
    let queue = Mutex::new(parts.fuse().enumerate());
    let turn = Turn::new(consume);

    for_each_in_parallel(scanners, |scanner| {
        let _guard = EndOnPanic(&turn);
        while let Some((part_number, part)) = pop(&queue) {
            let output = scan(scanner, part);
            if turn.take_in_order(part_number, scanner, output).is_break() {
                break;
            }
        }
    });

    turn.into_result()
}

/// Calls `work` on the first scanner in this thread, and on each further one in a new thread.
fn for_each_in_parallel<S: Send>(scanners: &mut [S], work: impl Fn(&mut S) + Sync) {
    let Some((first, others)) = scanners.split_first_mut() else {
        return;
    };
    let work = &work;
    thread::scope(move |scope| {
        for scanner in others {
            // If the system refuses a thread, the others do its work.
            drop(thread::Builder::new().spawn_scoped(scope, move || work(scanner)));
        }
        work(first);
    });
}

/// Takes the next item from a shared iterator, and releases the lock at once.
fn pop<I: Iterator>(queue: &Mutex<I>) -> Option<I::Item> {
    lock(queue).next()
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
    /// Gives the turn to the first part.
    fn new(take: Take) -> Self {
        Turn {
            state: Mutex::new(TurnState {
                next: Some(0),
                take,
                result: Ok(()),
            }),
            has_moved: Condvar::new(),
        }
    }

    /// Passes a part's output to the callback after those of all earlier parts, so that the result
    /// does not depend on the threads. Returns `Break` if the work has stopped.
    fn take_in_order<S, Output>(
        &self,
        part_number: usize,
        scanner: &mut S,
        output: Output,
    ) -> ControlFlow<()>
    where
        Take: FnMut(&mut S, Output) -> Result<(), Stop>,
    {
        let Some(mut state) = self.wait_for(part_number) else {
            return ControlFlow::Break(());
        };
        state.result = (state.take)(scanner, output);
        let has_succeeded = state.result.is_ok();
        state.next = has_succeeded.then_some(part_number + 1);
        drop(state);

        self.has_moved.notify_all();
        if has_succeeded {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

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

    /// Returns the error that stopped the work, if any.
    fn into_result(self) -> Result<(), Stop> {
        let state = self.state.into_inner();
        state.unwrap_or_else(PoisonError::into_inner).result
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
