//! Shrinks the plan of a simulated run.
//!
//! The operations that the run called are listed in the plan, so that each can be left out without
//! moving the others. What is left out moves other things, though: messages take other times. So a
//! plan that does not show what was found is tried with a few more seeds.

use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::finding::FindingKind;
use testimony_engine::shrink::Shrinker;
use testimony_engine::trigger::StrikeLog;
use testimony_engine::{Plan, RunSpec};
use testimony_history::Event;
use testimony_lab::sim::{self, SimOptions};

use super::{Allowance, Shrunk, Size, conclude, guesses};
use crate::files::run_folder::RunFolder;
use crate::judge::judged_run::JudgedRun;
use crate::running::simulation;
use crate::shell::args::{Limits, ShrinkArguments};
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// Seeds tried with a plan that has few operations, and with any other.
const SEEDS_OF_SMALL: u64 = 8;
const SEEDS: u64 = 2;
/// Few operations.
const SMALL: usize = 64;
/// A plan with a fraction of the operations is worth as many times more seeds, up to so many.
const SEEDS_MAX: u64 = 64;
/// Progress is told after so many tries.
const TOLD_EVERY: u64 = 250;
const WITHIN: Duration = Duration::from_secs(120);

pub(super) fn run(arguments: &ShrinkArguments, earlier: &RunFolder) -> Result<Shrunk, Failure> {
    let judged = JudgedRun::of(earlier.clone(), &arguments.limits)?;
    let report = judged.report();
    let (plan, events) = (judged.plan(), report.recording.events.as_slice());
    let mut trials = SimulatedTrials::new(arguments, plan)?;
    let start = trials.start(plan, earlier.strikes().as_ref(), events);
    let guesses = guesses(report.counterexample(), events);
    let before = Size::of(&start);
    let shrunk = Shrinker::new(start, &mut |plan, what| trials.shows(plan, what)).shrink(&guesses);
    let summary = trials
        .allowance
        .summary(&trials.finding, &before, &Size::of(&shrunk));
    conclude(arguments, earlier, &shrunk, summary)
}

/// Carries plans out and looks whether they show what was found; a limited number of times.
struct SimulatedTrials<'a> {
    limits: &'a Limits,
    finding: String,
    /// How many operations the last plan has that showed it, and how large it is.
    calls: usize,
    size: String,
    allowance: Allowance,
}

impl<'a> SimulatedTrials<'a> {
    fn new(arguments: &'a ShrinkArguments, plan: &Plan) -> Result<Self, Failure> {
        let mut trials = SimulatedTrials {
            limits: &arguments.limits,
            finding: String::new(),
            calls: 0,
            size: Size::of(plan).to_string(),
            allowance: Allowance::new(arguments, WITHIN),
        };
        let nothing =
            || Failure::usage(anyhow!("this run found nothing, so nothing can be shrunk"));
        trials.finding = trials.finding(plan).ok_or_else(nothing)?;
        Ok(trials)
    }

    /// The plan with its strikes and operations listed, if it still shows what was found; else as
    /// it was.
    fn start(&mut self, plan: &Plan, strikes: Option<&StrikeLog>, events: &[Event]) -> Plan {
        let pinned = strikes.map(|strikes| RunSpec::of(plan).pinned(strikes));
        let mut listed = pinned.as_deref().unwrap_or(plan).scripted(events);
        if let Some(script) = &mut listed.script {
            script.probes = self.finding.starts_with(FindingKind::Stall.name());
        }
        let shown = self.shows(&listed, "list of operations");
        shown.unwrap_or_else(|| plan.clone())
    }

    /// The plan, with another seed perhaps, if it shows what was found.
    fn shows(&mut self, plan: &Plan, what: &'static str) -> Option<Plan> {
        let calls = plan
            .script
            .as_ref()
            .map_or(usize::MAX, |script| script.calls.len());
        let usual = if calls <= SMALL {
            SEEDS_OF_SMALL
        } else {
            SEEDS
        };
        let gain = (self.calls / calls.max(1)) as u64;
        let shown = (0..usual.max(gain).min(SEEDS_MAX)).find_map(|more| {
            let plan = Plan {
                seed: plan.seed.wrapping_add(more),
                ..plan.clone()
            };
            self.try_once(&plan, what).then_some(plan)
        });
        if let Some(shown) = &shown {
            (self.calls, self.size) = (calls, Size::of(shown).to_string());
        }
        shown
    }

    fn try_once(&mut self, plan: &Plan, what: &'static str) -> bool {
        if !self.allowance.take() {
            return false;
        }
        let shows = self.finding(plan).as_ref() == Some(&self.finding);
        if self.allowance.made.is_multiple_of(TOLD_EVERY) {
            let (made, size) = (self.allowance.made, &self.size);
            terminal::progress(&format!("{made} tries: {size}; trying less: {what}"));
        }
        shows
    }

    /// The signature of the violation that a plan shows.
    fn finding(&self, plan: &Plan) -> Option<String> {
        // Nodes that disagree may do much useless work, which says nothing more about the finding.
        let options = SimOptions {
            until_breach: [FindingKind::Invariant, FindingKind::Divergence]
                .iter()
                .any(|kind| self.finding.starts_with(kind.name())),
            ..SimOptions::default()
        };
        let ended = sim::run(plan, options).ok()?;
        simulation::judge(plan, ended, self.limits).signature
    }
}
