//! The times in which clients called and got no service.

use std::ops::Range;

use testimony_engine::{InjectionRecord, Nanos};

use crate::findings::figures::waits::{Outage, SUSPICIOUS, Waits};
use crate::findings::run::RunFacts;
use crate::overview::leaders::{AFTERMATH, Span, fault_span};
use crate::words::phrase::{self, Instants};

/// The outages of a run.
pub(super) struct Outages(Vec<Outage>);

impl Outages {
    /// The outages of a run that went on until `end`.
    pub(super) fn from_waits(waits: &Waits, end: u64) -> Self {
        Outages(waits.outages(end))
    }

    pub(super) fn longest(&self) -> Option<Outage> {
        let earliest_longest =
            |outage: &Outage| (outage.length_ns, std::cmp::Reverse(outage.from_ns));
        self.0.iter().copied().max_by_key(earliest_longest)
    }

    /// A warning if the system did not serve for long while no fault was in effect. A later fault,
    /// such as a restart, may have cured a deadlock.
    pub(super) fn warning(&self, run: &RunFacts<'_>) -> Option<String> {
        let mut faults = Vec::from_iter(run.injections.iter().map(|fault| effect(run, fault)));
        faults.sort_by_key(|fault| fault.start);
        let mut longest = 0..0;
        for outage in &self.0 {
            if outage.asked_until.saturating_sub(outage.from_ns) < SUSPICIOUS {
                continue;
            }
            for gap in gaps(outage.from_ns..outage.asked_until, &faults) {
                if gap.end - gap.start > longest.end - longest.start {
                    longest = gap;
                }
            }
        }
        let length = longest.end - longest.start;
        (length >= SUSPICIOUS).then(|| {
            format!(
                "The system did not serve for {}, from {} s, while no fault was in effect. It may \
                 have hung: check the nodes' output at that time.",
                phrase::duration(length),
                Instants::telling_apart([]).say(longest.start),
            )
        })
    }
}

/// The time in which a fault may have kept the system from serving.
fn effect(run: &RunFacts<'_>, fault: &InjectionRecord) -> Range<u64> {
    let Span { from, mut to } = fault_span(run, fault);
    // A fault that was never seen in effect has no recorded end, though the lab gave it up.
    if !fault.verified && (fault.healed || fault.action.is_instant()) {
        to = from.saturating_add(Nanos::from(run.plan.verify_timeout).0);
    }
    from..to.saturating_add(AFTERMATH)
}

/// The parts of a time that none of the faults covers. These are sorted by their starts.
fn gaps(time: Range<u64>, faults: &[Range<u64>]) -> Vec<Range<u64>> {
    let mut gaps = Vec::new();
    let mut from = time.start;
    for fault in faults {
        gaps.push(from..fault.start.min(time.end));
        from = from.max(fault.end);
    }
    gaps.push(from..time.end);
    gaps.retain(|gap| !gap.is_empty());
    gaps
}
