//! Tells whether the machine keeps a node from running.

use std::collections::BTreeMap;
use std::sync::mpsc;
use std::time::Duration;

use testimony_engine::NodeName;

use super::system;
pub(crate) use super::system::interface::CpuTimes;

/// A node is starved if its threads together wait for a processor for over the elapsed time divided
/// by this.
const WAIT_SHARE_DIVISOR: u32 = 4;

/// Reads the statistics of each node's processes. Where that is slow, the answer comes later.
pub(crate) fn measure(
    nodes: BTreeMap<NodeName, Vec<u32>>,
) -> mpsc::Receiver<BTreeMap<NodeName, CpuTimes>> {
    let is_slow = system::looks_are_slow() && !nodes.is_empty();
    let (sender, answer) = mpsc::channel();
    let read = move || {
        let mut times = BTreeMap::new();
        for (node, processes) in nodes {
            times.insert(node, system::current().cpu_times(&processes));
        }
        // The send fails only if the run is over.
        let _ = sender.send(times);
    };

    if is_slow {
        tokio::task::spawn_blocking(read);
    } else {
        read();
    }
    answer
}

impl CpuTimes {
    /// Returns whether the machine has kept the node from running in the `span` since the sample
    /// `before`. A node that computes all the time on an idle machine is not starved: it may be in
    /// an endless loop.
    pub(crate) fn show_starvation(&self, before: Option<&CpuTimes>, span: Duration) -> bool {
        if self.has_blocked_thread() {
            return true;
        }
        let Some(before) = before else {
            return false;
        };

        // If the node has run for half of the time, its threads have only waited for each other.
        let run_time = self.run_time_since(before);
        if run_time >= span / 2 {
            return false;
        }

        // The kernel counts a wait for a processor only when it ends, so also look for a runnable
        // thread that has not run.
        let still_waits = run_time.is_zero() && self.states.contains(&'R');
        let has_waited_too_long =
            self.wait_time_since(before, run_time) * WAIT_SHARE_DIVISOR > span;
        still_waits || has_waited_too_long
    }

    /// Whether a thread waits for a disk (state D or U), or something other than the lab has
    /// stopped it (state T).
    fn has_blocked_thread(&self) -> bool {
        self.states
            .iter()
            .any(|state| matches!(state, 'D' | 'U' | 'T'))
    }

    /// How long all threads together have run since the sample `before`.
    fn run_time_since(&self, before: &CpuTimes) -> Duration {
        let mut total = Duration::ZERO;
        for (thread, now) in &self.threads {
            let earlier = before.threads.get(thread).copied().unwrap_or_default();
            total += now.ran.saturating_sub(earlier.ran);
        }
        total
    }

    /// How long all threads together have waited for a processor since the sample `before`.
    fn wait_time_since(&self, before: &CpuTimes, run_time: Duration) -> Duration {
        // If the system reports only its load and no waiting times, assume that each thread which
        // wants the same core has had it for as long as the node.
        if let Some(load) = self.load_per_core {
            return run_time.mul_f64((load - 1.0).max(0.0));
        }

        let mut total = Duration::ZERO;
        for (thread, now) in &self.threads {
            let earlier = before.threads.get(thread).copied().unwrap_or_default();
            total += now.waited.saturating_sub(earlier.waited);
        }
        total
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::os::process::system::interface::ThreadTimes;

    fn is_starved(state: char, ran: u64, waited: u64, load_per_core: Option<f64>) -> bool {
        let times = ThreadTimes {
            ran: Duration::from_millis(ran),
            waited: Duration::from_millis(waited),
        };
        let now = CpuTimes {
            threads: [(7, times)].into(),
            states: vec![state],
            load_per_core,
        };
        now.show_starvation(Some(&CpuTimes::default()), Duration::from_secs(1))
    }

    #[test]
    fn a_node_is_starved_if_it_waits_and_not_if_it_sleeps_or_computes() {
        assert!(!is_starved('S', 0, 0, None));
        assert!(!is_starved('R', 990, 10, None));
        assert!(!is_starved('R', 1_900, 8_000, None));
        assert!(is_starved('S', 100, 400, None));
        assert!(is_starved('R', 0, 0, None));
        assert!(is_starved('D', 10, 0, None));
        assert!(is_starved('T', 0, 0, None));
    }

    #[test]
    fn without_waiting_times_a_busy_machine_explains_only_a_node_that_works() {
        assert!(is_starved('S', 100, 0, Some(5.0)));
        assert!(!is_starved('S', 0, 0, Some(5.0)));
        assert!(!is_starved('R', 990, 0, Some(0.5)));
    }
}
