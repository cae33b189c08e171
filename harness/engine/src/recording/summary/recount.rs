//! Rebuilds a run's summary from its recording, if the harness was killed before writing it.

use std::collections::BTreeSet;
use std::ops::Range;

use testimony_history::{Event, InjectionState, Kind, Process, Value};

use super::RunSummary;
use crate::plan::Plan;
use crate::recording::record::InjectionRecord;
use crate::units::nanos::Nanos;

impl RunSummary {
    /// The summary of a run that has none: what was called and what broke, by what was written down
    /// until then. It did not come to its end.
    pub fn recounted(plan: &Plan, events: &[Event], injections: &[InjectionRecord]) -> Self {
        let mut summary = RunSummary::default();
        let is_client = |event: &&Event| matches!(event.process, Process::Client(_));
        for event in events.iter().filter(is_client) {
            summary.count(event);
        }
        for planned in &plan.injections {
            summary.injections.entry(planned.kind).or_default().planned += 1;
        }
        for record in injections {
            let counts = summary.injections.entry(record.kind).or_default();
            // A strike counts as planned once its trigger has fired.
            counts.planned += u64::from(plan.injections.iter().all(|it| it.id != record.injection));
            counts.verified += u64::from(record.verified);
            counts.healed += u64::from(record.healed);
        }
        let mut due: BTreeSet<u64> = injections.iter().map(|record| record.injection).collect();
        // One that was in effect when all ended has no record yet: the history tells its start.
        let started: BTreeSet<u64> = events.iter().filter_map(started).collect();
        for planned in &plan.injections {
            if started.contains(&planned.id) && due.insert(planned.id) {
                summary.injections.entry(planned.kind).or_default().verified += 1;
            }
        }
        summary.injections_cut_off = plan.injections.len().saturating_sub(due.len()) as u64;
        summary
    }

    /// Counts the operations that a workload program has recorded, on the clock of the run.
    pub fn count_recorded(&mut self, events: &[Event], faults: &Range<Nanos>) {
        for event in events
            .iter()
            .filter(|it| matches!(it.process, Process::Client(_)))
        {
            self.count(event);
            let is_during = event.time.is_none_or(|it| faults.contains(&Nanos(it)));
            self.completed_during_faults += u64::from(event.kind == Kind::Ok && is_during);
        }
        self.operations_planned = self.invoked();
    }

    fn count(&mut self, event: &Event) {
        let counts = self.counts_of(&event.f, event.value.as_ref());
        match event.kind {
            Kind::Invoke => counts.invoked += 1,
            Kind::Ok => counts.completed += 1,
            Kind::Fail => counts.failed += 1,
            Kind::Info => counts.unknown += 1,
        }
        self.cas_swapped += u64::from(event.swapped == Some(true));
    }
}

/// The injection whose start an event tells.
fn started(event: &Event) -> Option<u64> {
    let extra = event.extra.as_deref()?;
    let says = |name: &str| extra.iter().find(|(key, _)| **key == *name);
    let (_, Value::Str(state)) = says("state")? else {
        return None;
    };
    let (_, Value::Int(injection)) = says("injection")? else {
        return None;
    };
    let is_start = **state == *InjectionState::Start.name();
    u64::try_from(*injection).ok().filter(|_| is_start)
}
