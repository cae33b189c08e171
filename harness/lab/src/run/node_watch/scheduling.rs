//! Measures whether the nodes that the run waits for get processor time.

use std::collections::BTreeMap;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use testimony_engine::finding::Scheduling;
use testimony_engine::{Conductor, Nanos, NodeName};

use crate::os::process::starvation::{self, CpuTimes};

/// The least time between two measurements.
const WINDOW: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct SchedulingWatch {
    window_start: Nanos,
    /// The processor times of the awaited nodes at the last measurement.
    times: BTreeMap<NodeName, CpuTimes>,
    unreported: Option<Window>,
}

/// A window that has ended, and whose measurement may still go on.
struct Window {
    span: Duration,
    nodes: BTreeMap<NodeName, Scheduling>,
    times: Receiver<BTreeMap<NodeName, CpuTimes>>,
}

impl SchedulingWatch {
    pub(super) fn is_due(&self, now: Nanos) -> bool {
        self.unreported.is_none() && now.since(self.window_start) >= WINDOW
    }

    /// Ends a window, and measures the processes of the `awaited` nodes. In virtual time the load
    /// of the machine cannot matter.
    pub(super) fn end_window(
        &mut self,
        now: Nanos,
        awaited: BTreeMap<NodeName, Vec<u32>>,
        is_virtual: bool,
    ) {
        let mut nodes = BTreeMap::new();
        let mut measured = BTreeMap::new();
        for (node, processes) in awaited {
            if processes.is_empty() {
                nodes.insert(node, Scheduling::Absent);
                continue;
            }
            nodes.insert(node.clone(), Scheduling::Unhindered);
            if !is_virtual {
                measured.insert(node, processes);
            }
        }

        self.unreported = Some(Window {
            span: now.since(self.window_start),
            nodes,
            times: starvation::measure(measured),
        });
        self.window_start = now;
    }

    /// Tells the monitor of the last window, once it is measured.
    pub(super) fn report(&mut self, conductor: &mut Conductor) {
        let Some(window) = &mut self.unreported else {
            return;
        };
        let Ok(times) = window.times.try_recv() else {
            return;
        };

        for (node, now) in &times {
            if now.show_starvation(self.times.get(node), window.span) {
                window.nodes.insert(node.clone(), Scheduling::Starved);
            }
        }
        conductor.monitor().scheduled(window.span, &window.nodes);
        self.times = times;
        self.unreported = None;
    }
}
