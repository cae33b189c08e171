//! Makes the runs that come before the seeds: one without faults, and one that measures the
//! failover.

use std::sync::OnceLock;
use std::time::Duration;

use testimony_engine::{Draft, span};
use testimony_report::RunOutcome;

use super::remembered::RememberedFailover;
use super::runs::HuntRuns;
use super::setup::HuntSetup;
use super::{Hunted, is_decided, mark_if_cut_short};
use crate::campaign::schedule::RunId;
use crate::shell::console::{self, TOLD_EVERY};
use crate::shell::failure::Failure;
use crate::shell::pool;
use crate::shell::stopwatch::Stopwatch;

/// The runs that measure the failover have this seed, so that a seed gives the same plan wherever
/// the hunt begins.
const MEASURING_SEED: u64 = 0;

impl Hunted<'_> {
    pub(super) fn make_first_runs(
        &mut self,
        setup: &mut HuntSetup<'_>,
        runs: &HuntRuns<'_>,
    ) -> Result<(), Failure> {
        let calm = setup.hunt.first_run_without_faults(MEASURING_SEED);
        self.make_first_run(setup, runs, calm, "trying the full rate without faults")?;
        let (drafts, memory) = (
            setup.hunt.first_runs(MEASURING_SEED),
            RememberedFailover::of(setup),
        );
        let remembered = memory.as_ref().and_then(RememberedFailover::read);
        if let Some(failover) = remembered.filter(|_| !drafts.is_empty()) {
            console::progress(
                "taking the failover from an earlier hunt; `hunt.failover` sets another",
            );
            setup.hunt.set_failover(failover);
            return Ok(());
        }
        let is_wanted = !drafts.is_empty();
        for draft in drafts {
            let what = "measuring how long the cluster takes to replace its leader";
            if let Some(failover) = self.make_first_run(setup, runs, Some(draft), what)? {
                setup.hunt.set_failover(failover);
                memory.inspect(|it| it.write(failover));
                return Ok(());
            }
        }
        if is_wanted
            && !is_decided(setup.options, &self.results, &self.tally)
            && !runs.is_too_late()
        {
            console::progress(&format!(
                "no other node was seen to take over, so the hunt assumes a failover of {}; set \
                 `hunt.failover` to give that time and to skip the measuring",
                span::format(setup.hunt.failover())
            ));
        }
        Ok(())
    }

    /// Returns the failover that the run shows. It is counted only if it decides something, since
    /// it has too few faults to be a test.
    fn make_first_run(
        &mut self,
        setup: &HuntSetup<'_>,
        runs: &HuntRuns<'_>,
        draft: Option<Draft>,
        what: &str,
    ) -> Result<Option<Duration>, Failure> {
        let is_open = !is_decided(setup.options, &self.results, &self.tally);
        let Some(draft) = draft.filter(|_| is_open && !runs.is_too_late()) else {
            return Ok(None);
        };
        console::progress(what);
        let (seed, interleaving) = (MEASURING_SEED, None);
        let (made, mut silence) = (OnceLock::new(), Stopwatch::start());
        let work = || {
            drop(made.set(runs.perform(setup, RunId { seed, interleaving }, draft.clone(), true)));
        };
        pool::side_by_side(1, &work, &mut || {
            if silence.seconds() >= TOLD_EVERY {
                silence = Stopwatch::start();
                console::progress(&format!(
                    "{:.0} s: still {what}",
                    self.sweep.watch.seconds()
                ));
            }
        });
        let mut run = made.into_inner().expect("the job has set it")?;
        mark_if_cut_short(&mut run, runs);
        let (failover, is_cut_short) = (run.failover, std::mem::replace(&mut run.is_extra, true));
        self.tally.pass_over(&mut self.results, &run);
        let is_dead = !self.tally.has_answered && !is_cut_short;
        if run.outcome == RunOutcome::Violation || run.is_interrupted || is_dead {
            self.tally.add(&mut self.results, run);
        }
        Ok(failover)
    }
}
