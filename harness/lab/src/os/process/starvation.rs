//! Tells whether the machine keeps a node from running.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use super::family::descendants;
use super::system::states;

/// A node is starved if its threads together wait for a processor for over `1 / PARTS` of the time.
const PARTS: u32 = 4;

/// The scheduler's statistics of a node's threads at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct CpuTimes {
    /// How long each thread has run, and has waited for a processor, in nanoseconds. Only Linux
    /// tells that, in `schedstat`; see Documentation/scheduler/sched-stats.rst.
    threads: BTreeMap<String, ThreadTimes>,
    /// The threads' states, as the letters of ps(1).
    states: Vec<char>,
}

#[derive(Clone, Copy, Debug, Default)]
struct ThreadTimes {
    ran: u64,
    waited: u64,
}

impl CpuTimes {
    /// Reads the scheduler's statistics of these processes and their descendants.
    pub(crate) fn of(processes: &[u32]) -> Self {
        let mut times = CpuTimes::default();
        let family = |process: &u32| descendants(*process).into_iter().chain([*process]);
        for process in processes.iter().flat_map(family) {
            times.states.extend(states(process).unwrap_or_default());
            let threads = fs::read_dir(format!("/proc/{process}/task"));
            for thread in threads.into_iter().flatten().flatten() {
                let text = fs::read_to_string(thread.path().join("schedstat")).unwrap_or_default();
                let mut numbers = text.split(' ').map_while(|number| number.parse().ok());
                let name = thread.file_name().to_string_lossy().into_owned();
                if let Some(ran) = numbers.next()
                    && let Some(waited) = numbers.next()
                {
                    times.threads.insert(name, ThreadTimes { ran, waited });
                }
            }
        }
        times
    }

    /// Whether the node was starved in the `span` since `before`. A node that computes all the
    /// time on an idle machine is not: it may be in an endless loop.
    pub(crate) fn show_starvation(&self, before: Option<&CpuTimes>, span: Duration) -> bool {
        // The node is starved if a thread waits for a disk, or something other than the lab has
        // stopped it.
        if self
            .states
            .iter()
            .any(|state| matches!(state, 'D' | 'U' | 'T'))
        {
            return true;
        }
        let Some(before) = before else {
            return false;
        };
        let mut ran = 0;
        let mut waited = 0;
        for (thread, now) in &self.threads {
            let then = before.threads.get(thread).copied().unwrap_or_default();
            ran += now.ran.saturating_sub(then.ran);
            waited += now.waited.saturating_sub(then.waited);
        }
        // The kernel counts a wait for a processor only when it ends, so also look for a runnable
        // thread that has not run.
        let still_waits = ran == 0 && self.states.contains(&'R');
        still_waits || Duration::from_nanos(waited) * PARTS > span
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_starved_if_it_waits_and_not_if_it_sleeps_or_computes() {
        let times = |state, ran: u64, waited: u64| CpuTimes {
            threads: [(
                "7".to_owned(),
                ThreadTimes {
                    ran: ran * 1_000_000,
                    waited: waited * 1_000_000,
                },
            )]
            .into(),
            states: vec![state],
        };
        for (state, ran, waited, is_starved) in [
            ('S', 0, 0, false),
            ('R', 990, 10, false),
            ('S', 100, 400, true),
            ('R', 0, 0, true),
            ('D', 10, 0, true),
            ('T', 0, 0, true),
        ] {
            let now = times(state, ran, waited);
            let before = times('S', 0, 0);
            let shown = now.show_starvation(Some(&before), Duration::from_secs(1));
            assert_eq!(shown, is_starved, "{state} {ran} {waited}");
        }
    }
}
