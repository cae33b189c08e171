//! A stop flag that is set when a time limit passes. It is the checker's only link to a clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Raises a stop flag after some time, unless it is dropped before.
pub(crate) struct Deadline {
    flag: Arc<AtomicBool>,
    /// Sends the watcher a new time limit, counted from then. Closing the channel cancels the
    /// deadline.
    limits: Option<Sender<Duration>>,
    watcher: Option<JoinHandle<()>>,
}

impl Deadline {
    /// Starts the clock.
    pub(crate) fn after(limit: Duration) -> Self {
        let flag = Arc::new(AtomicBool::new(limit.is_zero()));
        let (limits, changed) = channel();
        let raised = Arc::clone(&flag);
        let watcher = thread::spawn(move || raise_after(limit, &changed, &raised));
        Deadline {
            flag,
            limits: Some(limits),
            watcher: Some(watcher),
        }
    }

    /// Moves the deadline to `limit` from now, unless it has passed already.
    pub(crate) fn restart(&self, limit: Duration) {
        // Sending fails if the deadline has passed, because the watcher has then ended.
        let _ = self.limits.as_ref().map(|limits| limits.send(limit));
    }

    /// The flag that is set when the deadline passes.
    pub(crate) fn flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.flag)
    }
}

impl Drop for Deadline {
    fn drop(&mut self) {
        drop(self.limits.take());
        if let Some(watcher) = self.watcher.take() {
            // The watcher does nothing that can panic.
            drop(watcher.join());
        }
    }
}

fn raise_after(mut limit: Duration, changed: &Receiver<Duration>, flag: &AtomicBool) {
    loop {
        match changed.recv_timeout(limit) {
            Ok(other) => limit = other,
            Err(RecvTimeoutError::Timeout) => return flag.store(true, Ordering::Relaxed),
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flag_rises_when_time_is_up() {
        let deadline = Deadline::after(Duration::from_millis(1));
        while !deadline.flag().load(Ordering::Relaxed) {
            thread::yield_now();
        }
    }

    #[test]
    fn a_deadline_may_come_sooner() {
        let deadline = Deadline::after(Duration::from_secs(3600));
        deadline.restart(Duration::from_millis(1));
        while !deadline.flag().load(Ordering::Relaxed) {
            thread::yield_now();
        }
    }

    #[test]
    fn a_dropped_deadline_never_rises() {
        let deadline = Deadline::after(Duration::from_secs(3600));
        let flag = deadline.flag();
        drop(deadline);
        assert!(!flag.load(Ordering::Relaxed));
    }
}
