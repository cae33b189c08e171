//! Measures what the runs of a hunt cost, and names another lab if that is much cheaper.

use testimony_engine::{LabKind, NodeSource};

use super::setup::HuntSetup;
use crate::campaign::run_result::RunResult;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, processor, program};

/// The virtual lab counts as dear if it needs this many seconds of processor time for each of a
/// run's own.
const DEAR: f64 = 2.0;
/// A program needs up to about this many times as much processor time in the virtual lab, where
/// each of its system calls stops.
const SLOWDOWN: f64 = 5.0;

pub(super) struct CostMeter {
    watch: Stopwatch,
    processor_before: Option<f64>,
}

/// The seconds of one run.
#[derive(Clone, Copy)]
struct Cost {
    /// For how long its clients were to call.
    planned: f64,
    taken: f64,
    processor: f64,
}

impl CostMeter {
    pub(super) fn start() -> Self {
        CostMeter {
            watch: Stopwatch::start(),
            processor_before: processor::seconds_of_children(),
        }
    }

    /// The processor time of all runs since the start. It is known only if their nodes are
    /// descendants of this process.
    pub(super) fn processor_seconds(&self, setup: &HuntSetup<'_>) -> Option<f64> {
        if setup.lab.row().nodes != NodeSource::Started {
            return None;
        }
        Some(processor::seconds_of_children()? - self.processor_before?)
    }

    /// Prints the cost of the only run that was made since the start.
    pub(super) fn tell(&self, setup: &HuntSetup<'_>, run: &RunResult) {
        let Some(plan) = &run.plan else {
            return;
        };
        if !run.has_answered() {
            return;
        }
        let planned = (plan.warm_up + plan.time).as_secs_f64();
        let taken = self.watch.seconds();
        let mut line = format!("a run with {planned:.0} s of calls took {taken:.1} s");
        if let Some(processor) = self.processor_seconds(setup) {
            let cost = Cost {
                planned,
                taken,
                processor,
            };
            line += &format!(", and {:.1} s of processor time", cost.processor);
            if let Some(lab) = cheaper_lab(setup, cost) {
                line += &format!("; runs with --lab {lab} are probably much cheaper");
            }
        }
        console::progress(&line);
    }
}

fn cheaper_lab(setup: &HuntSetup<'_>, cost: Cost) -> Option<LabKind> {
    let is_virtual = setup.lab.row().has_interleavings;
    // A hunt that has passed over the virtual lab has said why.
    let has_choice =
        is_virtual || (program::has_virtual_lab() && setup.lab_fallback_warnings.is_empty());
    if !has_choice || !cost.is_other_time_cheaper(is_virtual) {
        return None;
    }
    let offered = setup.hunt.target().labs.iter();
    let others = offered.map(|name| LabKind::of(name)).filter(|lab| {
        lab.row().nodes == NodeSource::Started && lab.row().has_interleavings != is_virtual
    });
    others.min_by_key(|lab| lab.row().has_addresses != setup.usual.has_addresses())
}

impl Cost {
    /// Whether a run in virtual time would be much cheaper in real time, or the other way round.
    fn is_other_time_cheaper(self, is_virtual: bool) -> bool {
        if is_virtual {
            self.processor > DEAR * self.planned
        } else {
            DEAR * SLOWDOWN * self.processor < self.taken
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_server_belongs_in_real_time_and_an_idle_one_in_virtual_time() {
        let cost = |taken, processor| Cost {
            planned: 5.0,
            taken,
            processor,
        };
        assert!(cost(15.0, 15.0).is_other_time_cheaper(true));
        assert!(!cost(15.0, 2.0).is_other_time_cheaper(true));
        assert!(cost(7.0, 0.3).is_other_time_cheaper(false));
        assert!(!cost(7.0, 3.0).is_other_time_cheaper(false));
    }
}
