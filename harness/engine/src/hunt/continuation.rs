//! Draws other futures for a simulated run that has broken an invariant, to find one in which a
//! client sees the harm.
//!
//! A continuation keeps the run's faults up to the breach, and so repeats it. Then it takes away
//! the nodes that may still know better. Times are in thousandths of a failover.

use std::ops::RangeInclusive;
use std::time::Duration;

use super::schedule::end_of;
use crate::chance::Chance;
use crate::fault::PlannedInjection;
use crate::hunt::Hunt;
use crate::hunt::run::Run;
use crate::plan::RunSpec;
use crate::trigger::Strike;

const STRIKES: [Strike; 7] = [
    Strike::Kill,
    Strike::Kill,
    Strike::KillAll,
    Strike::Isolate,
    Strike::Isolate,
    Strike::Split,
    Strike::Pause,
];
const FAULTS: RangeInclusive<u64> = 1..=8;
/// The next message may repair the wrong state, so the first fault mostly comes before it.
const FIRST_AFTER_MICROS: RangeInclusive<u64> = 1..=20_000;
const GAP: RangeInclusive<u64> = 10..=3_000;
const DURATION: RangeInclusive<u64> = 100..=6_000;
/// The time after the last fault in which the clients can see what was lost.
const AFTERMATH: u64 = 4_000;
/// The percentage of continuations in which the earlier faults end with the first new one.
const HEALS_PERCENT: u32 = 50;

impl Hunt {
    /// Draws another future for a run that has broken an invariant, in which a client may see the
    /// harm. `None` if the scenario allows no suitable faults.
    ///
    /// `pinned` lists the run's faults, and the invariant broke `broken_after` their beginning. The
    /// new plan keeps the faults up to then, and adds others, which differ for each `number`.
    #[doc(hidden)]
    pub fn continuation(
        &self,
        pinned: &RunSpec,
        broken_after: Duration,
        number: u64,
    ) -> Option<RunSpec> {
        let run = Run {
            nodes: pinned.nodes,
            ..Run::new(self, pinned.seed)
        };
        let chance = &mut run.chance(&format!("continuation {number}"));
        let mut strikes = STRIKES.to_vec();
        strikes.retain(|strike| run.allows(*strike));
        if strikes.is_empty() || !self.bounds.are_open() {
            return None;
        }

        let mut plan = pinned.clone().into_plan();
        let start = broken_after + Duration::from_micros(chance.log_uniform_in(FIRST_AFTER_MICROS));
        plan.injections.retain(|earlier| earlier.at <= broken_after);

        // A system that need not survive the loss of all nodes gets one fault at a time.
        let is_one_at_a_time = self.repertoire.max_down().is_some();
        if is_one_at_a_time || chance.percent(HEALS_PERCENT) {
            for earlier in &mut plan.injections {
                earlier.duration = earlier.duration.min(start - earlier.at);
            }
        }

        let mut at = start;
        let last_pinned_id = pinned.injections.iter().map(|fault| fault.id).max();
        for count in 1..=chance.between_in(FAULTS) {
            let strike = chance.one_of(&strikes);
            let injection = PlannedInjection {
                id: last_pinned_id.unwrap_or(0) + count,
                at,
                ..drawn_fault(&run, pinned, strike, chance)?
            };
            at += run.span(chance.log_uniform_in(GAP));
            if is_one_at_a_time {
                at += injection.duration;
            }
            plan.injections.push(injection);
        }

        plan.time = end_of(&plan.injections) + run.span(AFTERMATH);
        RunSpec::try_from(plan).ok()
    }
}

fn drawn_fault(
    run: &Run<'_>,
    plan: &RunSpec,
    strike: Strike,
    chance: &mut Chance,
) -> Option<PlannedInjection> {
    let nodes = plan.node_names();
    let victim = chance.index(nodes.len());
    let duration = run.span(chance.log_uniform_in(DURATION));
    Some(PlannedInjection {
        id: 0,
        at: Duration::ZERO,
        duration,
        kind: strike.kind(),
        fault: strike.fault(&nodes, &[victim], victim, duration, chance)?,
    })
}
