//! Does the same work on several threads, while the calling thread shows the progress.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

/// How often the calling thread updates the progress.
const TICK: Duration = Duration::from_millis(500);

/// Runs `work` on `jobs` threads, and calls `tick` regularly until all have ended. A thread's panic
/// is passed on.
pub(crate) fn run_on_threads(jobs: usize, work: &(dyn Fn() + Sync), tick: &mut dyn FnMut()) {
    let (alive, ended) = channel::<()>();
    thread::scope(|scope| {
        for _ in 0..jobs {
            let alive = alive.clone();
            scope.spawn(move || {
                work();
                drop(alive);
            });
        }
        drop(alive);
        while ended.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
            tick();
        }
    });
}
