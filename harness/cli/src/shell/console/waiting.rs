//! Shows signs of life during long work that cannot measure its own progress.

use std::ops::ControlFlow;
use std::time::Duration;

use super::{Bar, PROGRESS_SECONDS, progress};
use crate::shell::deadline::timer::Timer;

/// Runs `work`. From its first second on, a bar shows how much of `limit` has passed. Where no bar
/// can be shown, a line says now and then that the program is still doing `what`.
pub(crate) fn during<T>(what: String, limit: Duration, work: impl FnOnce() -> T) -> T {
    let mut bar = None;
    let mut seconds: u32 = 0;
    let _timer = Timer::every(Duration::from_secs(1), move || {
        seconds += 1;
        let words = format!("{seconds} s: still {what}");
        if bar.is_none() {
            bar = Bar::of(limit.as_secs());
        }
        if let Some(bar) = &bar {
            bar.show(seconds.into(), words);
        } else if f64::from(seconds) % PROGRESS_SECONDS < 1.0 {
            progress(&words);
        }
        ControlFlow::Continue(())
    });
    work()
}
