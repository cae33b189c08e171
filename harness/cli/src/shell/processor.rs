//! Tells whether the machine's processor has room for one more run in real time, and how much of it
//! the runs have used.

use super::stopwatch::Stopwatch;

/// The seconds over which the load is measured: long enough to include the load of a run that has
/// just begun.
const WINDOW: f64 = 2.0;
/// The share of CPU time that must be idle before another run starts. Servers that wait for a core
/// miss their timeouts.
const IDLE_SHARE_MIN: f64 = 0.5;

/// The processor's load since some moment.
pub(crate) struct Processor {
    since: Stopwatch,
    /// Without the command line there are no runs in real time.
    #[cfg(feature = "cli")]
    load: testimony_lab::ProcessorLoad,
}

impl Processor {
    pub(crate) fn watch() -> Self {
        Processor {
            since: Stopwatch::start(),
            #[cfg(feature = "cli")]
            load: testimony_lab::ProcessorLoad::watch(),
        }
    }

    /// Whether the processor was idle enough for another run. True at most once in each [`WINDOW`],
    /// and never if the load is unknown.
    pub(crate) fn has_room(&mut self) -> bool {
        if self.since.seconds() < WINDOW {
            return false;
        }
        #[cfg(feature = "cli")]
        let idle_share = self.load.idle_share();
        #[cfg(not(feature = "cli"))]
        let idle_share = None::<f64>;

        *self = Processor::watch();
        idle_share.is_some_and(|share| share > IDLE_SHARE_MIN)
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
