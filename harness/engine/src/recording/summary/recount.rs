//! Rebuilds a run's summary from its recording, if the harness was killed before writing it.

use std::collections::BTreeSet;
use std::ops::Range;

use testimony_core::{Event, InjectionState, Kind, Process, Value};

use super::RunSummary;
use crate::plan::Plan;
use crate::recording::record::InjectionRecord;
use crate::units::nanos::Nanos;

impl RunSummary {
    /// Rebuilds the summary of an unfinished run from the calls and faults that it recorded.
    pub fn recounted(plan: &Plan, events: &[Event], injections: &[InjectionRecord]) -> Self {
        let mut summary = RunSummary::default();
        for event in events {
            if matches!(event.process, Process::Client(_)) {
                summary.count(event);
            }
        }

        for planned in &plan.injections {
            summary.injections.entry(planned.kind).or_default().planned += 1;
        }
        for record in injections {
            summary.count_finished_fault(plan, record);
        }
        summary.count_unfinished_faults(plan, events, injections);
        summary
    }

    /// Adds the outcome of a fault to the counts of its kind.
    fn count_finished_fault(&mut self, plan: &Plan, record: &InjectionRecord) {
        let counts = self.injections.entry(record.kind).or_default();
        // A triggered fault is not in the plan, and counts as planned once its trigger has fired.
        let is_triggered = plan
            .injections
            .iter()
            .all(|planned| planned.id != record.injection);
        if is_triggered {
            counts.planned += 1;
        }
        if record.verified {
            counts.verified += 1;
        }
        if record.healed {
            counts.healed += 1;
        }
    }

    /// Counts the planned faults that were still in effect when the run died, or had not started.
    fn count_unfinished_faults(
        &mut self,
        plan: &Plan,
        events: &[Event],
        finished: &[InjectionRecord],
    ) {
        // A fault that was still in effect has no record, so look for its start in the history.
        let started_ids: BTreeSet<u64> = events.iter().filter_map(started_injection).collect();
        let mut counted_ids: BTreeSet<u64> =
            finished.iter().map(|record| record.injection).collect();
        for planned in &plan.injections {
            if started_ids.contains(&planned.id) && !counted_ids.contains(&planned.id) {
                counted_ids.insert(planned.id);
                self.injections.entry(planned.kind).or_default().verified += 1;
            }
        }

        self.injections_cut_off = plan.injections.len().saturating_sub(counted_ids.len()) as u64;
    }

    /// Counts the operations that a workload program has recorded, on the clock of the run.
    pub fn count_recorded(&mut self, events: &[Event], faults: &Range<Nanos>) {
        for event in events
            .iter()
            .filter(|event| matches!(event.process, Process::Client(_)))
        {
            self.count(event);
            let is_during = event.time.is_none_or(|time| faults.contains(&Nanos(time)));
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

/// The number of the injection, if this nemesis event marks the start of one.
fn started_injection(event: &Event) -> Option<u64> {
    let extra = event.extra.as_deref()?;
    let field = |name: &str| extra.iter().find(|(key, _)| **key == *name);
    let (_, Value::Str(state)) = field("state")? else {
        return None;
    };
    let (_, Value::Int(injection)) = field("injection")? else {
        return None;
    };
    if **state != *InjectionState::Start.name() {
        return None;
    }
    u64::try_from(*injection).ok()
}
