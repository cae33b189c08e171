//! Measures how long a thread has computed or slept, without the time it has waited for a
//! processor.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The unit of the times in `/proc`, which is the same on every Linux.
const CLOCK_TICK: Duration = Duration::from_millis(10);

/// A thread of this process, which another thread observes.
#[derive(Debug)]
pub(super) struct ObservedThread {
    /// The thread's `stat` file; see proc_pid_stat(5). Only Linux has one.
    stat: Option<PathBuf>,
}

/// What a thread does at one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    /// Whether the thread sleeps of its own accord, instead of waiting for a CPU, a disk or a
    /// debugger.
    pub(super) is_asleep: bool,
    pub(super) processor_time: Duration,
}

impl ObservedThread {
    pub(super) fn current() -> Self {
        let folder = fs::read_link("/proc/thread-self").ok();
        ObservedThread {
            stat: folder.map(|folder| Path::new("/proc").join(folder).join("stat")),
        }
    }

    pub(super) fn sample(&self) -> Option<Sample> {
        let stat = fs::read_to_string(self.stat.as_ref()?).ok()?;
        // The thread's name stands in parentheses, and may itself contain anything.
        let (_, after_name) = stat.rsplit_once(") ")?;
        let fields: Vec<&str> = after_name.split(' ').collect();
        let in_program: u32 = fields.get(11)?.parse().ok()?;
        let in_kernel: u32 = fields.get(12)?.parse().ok()?;
        Some(Sample {
            is_asleep: fields[0] == "S",
            processor_time: CLOCK_TICK * in_program.saturating_add(in_kernel),
        })
    }
}

/// How much of the `interval` between two samples the thread has computed or slept. Without
/// samples, all of it counts.
pub(super) fn used(before: Option<Sample>, now: Option<Sample>, interval: Duration) -> Duration {
    match before.zip(now) {
        Some((before, now)) if !now.is_asleep => {
            now.processor_time.saturating_sub(before.processor_time)
        }
        _ => interval,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_for_a_processor_does_not_count_and_a_sleep_does() {
        let interval = Duration::from_millis(100);
        let sample = |is_asleep, millis| {
            Some(Sample {
                is_asleep,
                processor_time: Duration::from_millis(millis),
            })
        };
        let since_start = |now| used(sample(false, 500), now, interval).as_millis();
        assert_eq!(since_start(sample(false, 500)), 0);
        assert_eq!(since_start(sample(false, 530)), 30);
        assert_eq!(since_start(sample(true, 500)), 100);
        assert_eq!(since_start(None), 100);
    }
}
