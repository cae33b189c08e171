//! `testimony shrink` on a run in the virtual lab: a smaller plan that shows the same.
//!
//! A run that ends right after its finding is the same until then, so that cut always holds. Any
//! other change gives another run, in which a race may not happen. So the finding's rate among
//! interleavings is measured first, and decides with how many of them each smaller plan is tried.

use std::time::Duration;

use anyhow::anyhow;
use testimony_engine::finding::FindingKind;
use testimony_engine::shrink::Shrinker;
use testimony_engine::{Plan, RunSpec};
use testimony_report::Report;

use super::shrink_run::{Allowance, Shrunk, Size, conclude, end_of_finding, guesses};
use crate::files::run_folder::RunFolder;
use crate::judge::judged_run::JudgedRun;
use crate::running::virtual_lab::VirtualRun;
use crate::shell::args::ShrinkArguments;
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// The rate is measured until so many interleavings have shown the finding, or so many have run.
const HITS: u64 = 3;
const SAMPLES: u64 = 20;
/// A plan is tried often enough to show the finding twice, if it keeps the rate.
const EXPECTED_HITS: u64 = 2;
/// A plan that lists the strikes of a run is tried with so many interleavings.
const PINNED_TRIES: u64 = 4;
const WITHIN: Duration = Duration::from_secs(600);

pub(super) fn run(arguments: &ShrinkArguments, earlier: &RunFolder) -> Result<Shrunk, Failure> {
    let judged = JudgedRun::of(earlier.clone(), &arguments.limits)?;
    let nothing = || Failure::usage(anyhow!("this run found nothing, so nothing can be shrunk"));
    let end = end_of_finding(&judged).ok_or_else(nothing)?;
    let mut trials = VirtualTrials {
        arguments,
        virtual_lab: VirtualRun::prepare(&RunSpec::of(judged.plan()), Some(earlier))?,
        allowance: Allowance::new(arguments, WITHIN),
        interleavings: 1,
        finding: judged
            .report()
            .signature()
            .filter(|_| judged.report().counterexample().is_none()),
    };
    let whole = trials.virtual_lab.plan.clone().into_plan();
    let mut plans = [whole.until(end), whole].into_iter();
    let shown = plans.find_map(|plan| Some((trials.once(&plan)?, plan)));
    let (first, mut best) = shown.ok_or_else(|| {
        Failure::Broken(anyhow!(
            "the finding did not come back; `testimony replay` on the folder says what differs"
        ))
    })?;
    // Strikes can be left out one by one only if the plan lists them.
    if let Some(strikes) = earlier.strikes() {
        let pinned = RunSpec::of(&best).pinned(&strikes);
        trials.interleavings = PINNED_TRIES;
        best = trials.shows(&pinned, "list of strikes").unwrap_or(best);
    }
    let (hits, samples) = trials.rate(&best);
    let mut remark = format!("  {hits} of {samples} other interleavings showed it");
    if hits > 0 {
        trials.interleavings = (EXPECTED_HITS * samples).div_ceil(hits);
        remark += &format!(
            ", so each plan was tried with up to {}\n",
            trials.interleavings
        );
        best = trials.shrink(best, &first.report());
    } else if trials.allowance.is_spent() {
        remark += "\n";
    } else {
        remark +=
            ": that rate is too low to go on, since a smaller plan would not show it either\n";
    }
    let finding = trials.finding.as_deref().unwrap_or("violation");
    let summary = trials
        .allowance
        .summary(finding, &Size::of(judged.plan()), &Size::of(&best));
    conclude(arguments, earlier, &best, summary + &remark)
}

struct VirtualTrials<'a> {
    arguments: &'a ShrinkArguments,
    virtual_lab: VirtualRun,
    allowance: Allowance,
    /// How many a plan is tried with.
    interleavings: u64,
    /// The cause to look for, unless the history is illegal.
    finding: Option<String>,
}

impl VirtualTrials<'_> {
    /// How many other interleavings of the plan show the finding, of how many.
    fn rate(&mut self, plan: &Plan) -> (u64, u64) {
        let (own, mut hits, mut samples) = (plan.boxed().interleaving, 0, 0);
        while hits < HITS && samples < SAMPLES && !self.allowance.is_spent() {
            samples += 1;
            hits += u64::from(
                self.once(&plan.interleaved(own.wrapping_add(samples)))
                    .is_some(),
            );
        }
        (hits, samples)
    }

    fn shrink(&mut self, plan: Plan, report: &Report<'_>) -> Plan {
        let events = report.recording.events.as_slice();
        let guesses = guesses(report.counterexample(), events);
        let mut listed = plan.scripted(events);
        if let Some(script) = &mut listed.script {
            script.probes = report
                .finding()
                .is_some_and(|it| it.kind == FindingKind::Stall);
        }
        let start = self.shows(&listed, "list of operations").unwrap_or(plan);
        Shrinker::new(start, &mut |plan, what| self.shows(plan, what)).shrink(&guesses)
    }

    /// The plan with an interleaving that shows the finding, its own first.
    fn shows(&mut self, plan: &Plan, what: &str) -> Option<Plan> {
        let own = plan.boxed().interleaving;
        let mut plans =
            (0..self.interleavings).map(|more| plan.interleaved(own.wrapping_add(more)));
        let shown = plans.find(|plan| self.once(plan).is_some())?;
        terminal::progress(&format!("{what}: {}", Size::of(&shown)));
        Some(shown)
    }

    /// Its run, if that shows the finding.
    fn once(&mut self, plan: &Plan) -> Option<JudgedRun> {
        if !self.allowance.take() {
            return None;
        }
        self.virtual_lab.plan = RunSpec::try_from(plan).ok()?;
        let place = tempfile::tempdir().ok()?;
        let tried = self.virtual_lab.try_in(place.path());
        if self.virtual_lab.was_interrupted() {
            self.allowance.give_up();
            return None;
        }
        let (folder, run_end) = tried.ok()?;
        let artifacts = folder.artifacts_with(Some(run_end)).ok()?;
        let judged = JudgedRun::of_artifacts(folder, artifacts, &self.arguments.limits).ok()?;
        let report = judged.report();
        let shows = match &self.finding {
            Some(_) => report.signature() == self.finding,
            None => report.counterexample().is_some(),
        };
        shows.then_some(judged)
    }
}
