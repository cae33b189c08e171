//! Deals breakpoints to the runs of the virtual lab, so that they show races between two
//! instructions.
//!
//! A first run single-steps the nodes, and lists the instructions at which a race can end. Each run
//! gets the next part of that list, in a shuffled order. Its addresses hold only for one build of
//! the program.

use std::collections::BTreeSet;
use std::time::Duration;

use testimony_engine::plan::virtual_lab::CodeAddress;
use testimony_engine::{Chance, CodeSample, Plan};

/// The most instructions that a sample steps, which takes about ten seconds.
pub(crate) const SAMPLE_STEPS: u64 = 400_000;
/// The box sets four breakpoints at a time, and changes them twice a second.
const BREAKPOINTS_PER_SECOND: u64 = 8;
/// The fewest and the most breakpoints of a plan. Those of a longer run get several turns.
const BREAKPOINTS_MIN: u64 = 4;
const BREAKPOINTS_MAX: u64 = 64;
/// The fewest clients, and calls in a second, of a shrunk plan whose race is searched for. Another
/// call has to arrive while a thread is held.
const SEARCH_CLIENTS: u32 = 8;
const SEARCH_RATE: u32 = 200;

/// How much processor time a hunted run spends on races between the threads of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RaceEffort {
    /// Threads are held at breakpoints, which makes a run of etcd a fifth dearer.
    Breakpoints,
    /// Threads interleave only at their system calls.
    SystemCalls,
    /// Go runs one goroutine at a time, which saves nearly a third of a run of etcd.
    FewThreads,
}

impl RaceEffort {
    /// A race needs calls that overlap, so an even load always gets breakpoints. The thousands of
    /// calls of a backlog only fill a log. The other runs take turns.
    pub(crate) fn choose(plan: &Plan) -> Self {
        let keys = &plan.keys;
        if keys.calm_rate.is_none_or(|rate| rate >= plan.rate) {
            return RaceEffort::Breakpoints;
        }
        if keys.triggers.iter().any(|trigger| trigger.until.is_some()) {
            return RaceEffort::FewThreads;
        }
        match plan.seed % 3 {
            0 => RaceEffort::Breakpoints,
            1 => RaceEffort::SystemCalls,
            _ => RaceEffort::FewThreads,
        }
    }
}

/// The plan in which Go has one processor, unless the scenario gives that number.
pub(crate) fn with_few_threads(plan: &Plan) -> Plan {
    const VARIABLE: &str = "GOMAXPROCS";

    plan.with_virtual_lab(|settings| {
        if !settings.inherit.contains(VARIABLE) && !settings.environment.contains_key(VARIABLE) {
            let environment = &mut settings.environment;
            environment.insert(VARIABLE.to_owned(), "1".to_owned());
        }
    })
}

/// The instructions that samples of one build have listed.
#[derive(Default)]
pub(crate) struct Candidates(BTreeSet<CodeAddress>);

impl Candidates {
    pub(crate) fn add(&mut self, sample: &CodeSample) {
        self.0.extend(sample.candidates.iter().cloned());
    }

    /// The plan with the breakpoints of the run that has this number.
    pub(crate) fn deal(&self, plan: &Plan, number: u64) -> Plan {
        let mut deck = Vec::from_iter(&self.0);
        Chance::new(0, "breakpoints").shuffle(&mut deck);
        let seconds = (plan.warm_up + plan.time).as_secs();
        let count = seconds.saturating_mul(BREAKPOINTS_PER_SECOND);
        let count = count.clamp(BREAKPOINTS_MIN, BREAKPOINTS_MAX);
        let size = deck.len() as u64;
        let first = number.wrapping_mul(count).checked_rem(size).unwrap_or(0);
        let hand = deck.iter().cycle().skip(to_index(first));
        let mut hand = Vec::from_iter(hand.take(to_index(count.min(size))).copied().cloned());
        // The order decides when in the run each breakpoint is set.
        Chance::new(number, "order of breakpoints").shuffle(&mut hand);
        with_breakpoints(plan, hand)
    }

    /// The `count` instructions that lie nearest to `old` in its file. A small change of a program
    /// moves its instructions only a little.
    pub(crate) fn nearest_to(&self, old: &CodeAddress, count: usize) -> Vec<CodeAddress> {
        let in_file = self.0.iter().filter(|candidate| candidate.file == old.file);
        let mut nearest = Vec::from_iter(in_file.cloned());
        nearest.sort_by_key(|candidate| candidate.offset.abs_diff(old.offset));
        nearest.truncate(count);
        nearest
    }
}

fn to_index(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

/// Whether a hunt may give this plan breakpoints: its lab has them, and its scenario lists none.
pub(crate) fn may_deal(plan: &Plan) -> bool {
    plan.lab_kind().row().has_interleavings && plan.virtual_lab.breakpoints.is_none()
}

pub(crate) fn with_breakpoints(plan: &Plan, breakpoints: Vec<CodeAddress>) -> Plan {
    plan.with_virtual_lab(|settings| {
        settings.breakpoints = (!breakpoints.is_empty()).then_some(breakpoints);
        settings.hit = None;
    })
}

/// The plan in a form that suits a search without a hint: with drawn calls, and long enough to give
/// the most breakpoints their turn. A few listed calls would meet only the first four.
pub(crate) fn searching(mut plan: Plan) -> Plan {
    plan.keys.calm_rate = None;
    plan.script = None;
    if plan.keys.shrunk {
        plan.clients = plan.clients.max(SEARCH_CLIENTS);
        plan.rate = plan.rate.max(SEARCH_RATE);
    }
    let length = Duration::from_secs(BREAKPOINTS_MAX / BREAKPOINTS_PER_SECOND);
    plan.time = plan.time.max(length.saturating_sub(plan.warm_up));
    plan
}

/// The plan of a run that takes a sample, and holds no thread.
pub(crate) fn sampling(plan: &Plan, steps: u64, time: Option<Duration>) -> Plan {
    plan.with_virtual_lab(|settings| {
        settings.breakpoints = None;
        settings.hit = None;
        settings.sample = Some(steps);
        settings.sample_time = time;
    })
}
