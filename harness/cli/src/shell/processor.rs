//! Tells whether the machine's processor has room for one more run in real time, and how much of it
//! the runs have used.

use super::stopwatch::Stopwatch;

/// The seconds over which the load is measured: long enough to include the load of a run that has
/// just begun.
const WINDOW: f64 = 2.0;
/// The share of CPU time that must be idle before another run starts. Servers that wait for a core
/// miss their timeouts.
const IDLE_PERCENT_MIN: u64 = 50;

/// The processor's load since some moment.
pub(crate) struct Processor {
    since: Stopwatch,
    ticks: Option<Ticks>,
}

/// The idle and the total CPU time of all cores since boot, in clock ticks.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Ticks {
    idle: u64,
    all: u64,
}

impl Processor {
    pub(crate) fn watch() -> Self {
        let stat = std::fs::read_to_string("/proc/stat");
        Processor {
            since: Stopwatch::start(),
            ticks: stat.ok().and_then(|stat| Ticks::read(&stat)),
        }
    }

    /// Whether the processor was idle enough for another run. True at most once in each [`WINDOW`],
    /// and never if the load is unknown.
    pub(crate) fn has_room(&mut self) -> bool {
        if self.since.seconds() < WINDOW {
            return false;
        }
        let before = std::mem::replace(self, Processor::watch());
        before
            .ticks
            .zip(self.ticks)
            .is_some_and(|(before, now)| now.were_idle_since(before))
    }
}

impl Ticks {
    /// Parses `/proc/stat`, whose first line has user, nice, system, idle, iowait, irq, softirq and
    /// steal; see proc(5).
    fn read(stat: &str) -> Option<Self> {
        let words = stat.lines().next()?.split_whitespace().skip(1).take(8);
        let ticks = Vec::from_iter(words.map_while(|word| word.parse::<u64>().ok()));
        Some(Ticks {
            idle: *ticks.get(3)?,
            all: ticks.iter().sum(),
        })
    }

    fn were_idle_since(self, before: Ticks) -> bool {
        100 * self.idle.saturating_sub(before.idle)
            > IDLE_PERCENT_MIN * self.all.saturating_sub(before.all)
    }
}

/// The processor time of all children that this process has waited for, where `/proc` tells it.
pub(crate) fn seconds_of_children() -> Option<f64> {
    /// `USER_HZ`, the unit of times in `/proc`.
    const TICKS_PER_SECOND: f64 = 100.0;
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The fields after the command's name begin with the third; see proc_pid_stat(5).
    let (_, fields) = stat.rsplit_once(") ")?;
    let user_and_system = fields.split(' ').skip(16 - 3).take(2);
    let ticks: Option<f64> = user_and_system.map(|field| field.parse::<f64>().ok()).sum();
    Some(ticks? / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_room_only_while_most_of_the_processor_is_idle() {
        let before = Ticks::read("cpu  10 0 10 900 0 0 0 0 0 0\ncpu0 1 2 3 4").unwrap();
        let has_room = |stat| Ticks::read(stat).unwrap().were_idle_since(before);
        assert!(has_room("cpu  30 0 20 970 0 0 0 0 0 0"));
        assert!(!has_room("cpu  30 0 20 940 0 0 0 30 0 0"));
        assert_eq!(Ticks::read("nonsense"), None);
    }
}
