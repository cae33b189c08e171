//! Shows signs of life during long work that cannot measure its own progress.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use super::{Bar, PROGRESS_SECONDS, progress};

/// Runs `work`. From its first second on, a bar shows how much of `limit` has passed. Where no bar
/// can be shown, a line says now and then that the program is still doing `what`.
pub(crate) fn during<T>(what: &str, limit: Duration, work: impl FnOnce() -> T) -> T {
    let mut bar = None;
    let show = move |seconds: u32| {
        let words = format!("{seconds} s: still {what}");
        if bar.is_none() {
            bar = Bar::of(limit.as_secs());
        }
        if let Some(bar) = &bar {
            bar.show(seconds.into(), words);
        } else if f64::from(seconds) % PROGRESS_SECONDS < 1.0 {
            progress(&words);
        }
    };
    with_ticks(Duration::from_secs(1), show, work)
}

/// Calls `tick` with 1, 2, and so on after each period, until `work` ends.
fn with_ticks<T>(
    period: Duration,
    mut tick: impl FnMut(u32) + Send,
    work: impl FnOnce() -> T,
) -> T {
    thread::scope(|scope| {
        let (_working, ended) = channel::<()>();
        scope.spawn(move || {
            let mut ticks = 0;
            while ended.recv_timeout(period) == Err(RecvTimeoutError::Timeout) {
                ticks += 1;
                tick(ticks);
            }
        });
        work()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_work_is_shown() {
        let (sender, ticks) = channel();
        let tick = |count| sender.send(count).unwrap();
        with_ticks(Duration::from_secs(3600), tick, || ());
        assert!(ticks.try_recv().is_err());
        let work = || Vec::from_iter(ticks.iter().take(3));
        assert_eq!(with_ticks(Duration::from_millis(1), tick, work), [1, 2, 3]);
    }
}
