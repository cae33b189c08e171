//! Calls a function when some time has passed. All timers share one thread, since starting a thread
//! takes as long as checking a short history. It ends with the last timer.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use crate::shell::stopwatch::Stopwatch;

static TIMERS: Mutex<Timers> = Mutex::new(Timers {
    pending: BTreeMap::new(),
    last_id: 0,
    has_thread: false,
});
/// Wakes the thread when a timer is started, moved or dropped.
static CHANGED: Condvar = Condvar::new();

struct Timers {
    pending: BTreeMap<u64, PendingCall>,
    last_id: u64,
    has_thread: bool,
}

struct PendingCall {
    since: Stopwatch,
    period: Duration,
    action: Box<dyn FnMut() -> ControlFlow<()> + Send>,
}

/// A timer that runs until it is dropped, or its action breaks.
pub(crate) struct Timer(u64);

impl Timer {
    /// Calls `action` after each `period`. It holds up all other timers, and must not use one.
    pub(crate) fn every(
        period: Duration,
        action: impl FnMut() -> ControlFlow<()> + Send + 'static,
    ) -> Self {
        let mut timers = lock();
        timers.last_id += 1;
        let id = timers.last_id;
        let call = PendingCall {
            since: Stopwatch::start(),
            period,
            action: Box::new(action),
        };
        timers.pending.insert(id, call);

        if !timers.has_thread {
            thread::spawn(make_due_calls);
            timers.has_thread = true;
        }
        CHANGED.notify_one();
        Timer(id)
    }

    /// Begins another `period` now, unless the timer has ended.
    pub(crate) fn restart(&self, period: Duration) {
        if let Some(call) = lock().pending.get_mut(&self.0) {
            call.since = Stopwatch::start();
            call.period = period;
        }
        CHANGED.notify_one();
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        let mut timers = lock();
        timers.pending.remove(&self.0);
        if timers.pending.is_empty() {
            CHANGED.notify_one();
        }
    }
}

fn lock() -> MutexGuard<'static, Timers> {
    TIMERS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn make_due_calls() {
    let mut timers = lock();
    loop {
        timers.pending.retain(|_, call| {
            if !call.since.left_of(call.period).is_zero() {
                return true;
            }
            call.since = Stopwatch::start();
            (call.action)().is_continue()
        });

        let calls = timers.pending.values();
        let Some(wait) = calls.map(|call| call.since.left_of(call.period)).min() else {
            timers.has_thread = false;
            return;
        };
        (timers, _) = CHANGED
            .wait_timeout(timers, wait)
            .unwrap_or_else(PoisonError::into_inner);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn a_timer_repeats_beside_a_later_one_until_it_is_dropped() {
        let (sender, calls) = channel();
        let [later, timer] = [3_600_000, 1].map(|millis| {
            let sender = sender.clone();
            Timer::every(Duration::from_millis(millis), move || {
                sender.send(millis).unwrap();
                ControlFlow::Continue(())
            })
        });
        assert_eq!(Vec::from_iter(calls.iter().take(3)), [1, 1, 1]);

        drop((sender, later, timer));
        assert!(calls.iter().all(|millis| millis == 1));
    }
}
