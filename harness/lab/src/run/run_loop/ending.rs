//! The checks that end every run, after the faults are healed and the final reads are done. The
//! monitor records each check that completes.

use super::{LoopEvent, RunLoop};
use crate::lab::error::LabError;
use crate::run::own_test::programs::TestPrograms;

impl RunLoop {
    /// Confirms the members, probes the cluster through the workload program, compares the nodes,
    /// and runs the check. An interrupt ends a step, and leaves out those after it.
    pub(super) async fn examine(&mut self) -> Result<(), LabError> {
        if !self.conductor.summary().finished {
            return Ok(());
        }
        let mut goes_on = self.observe_while(RunLoop::awaits_members).await?;
        goes_on = goes_on && self.observe_while(RunLoop::awaits_workload).await?;
        if let Some(programs) = &mut self.programs {
            programs.stop_workload(self.clock.now())?;
        }
        if !(self.await_program().await? && goes_on) {
            return Ok(());
        }
        self.watch.begin_to_settle(&self.conductor);
        if !self.observe_while(|run| run.watch.is_settling()).await? {
            return Ok(());
        }
        self.watch.begin_to_agree(&mut self.conductor);
        if !self.observe_while(|run| run.watch.is_settling()).await? {
            return Ok(());
        }
        if let Some(programs) = &mut self.programs {
            programs.start_check(self.clock.now(), &mut self.conductor);
        }
        self.await_program().await.map(drop)
    }

    /// Whether the run still waits for removed nodes to be members again. It reads the clock only
    /// if some are missing, because each reading changes a virtual run's fingerprint.
    fn awaits_members(&mut self) -> bool {
        let has_recovered = self.conductor.has_recovered();
        let monitor = self.conductor.monitor();
        has_recovered && !monitor.has_all_members() && !monitor.give_up_members(self.clock.now())
    }

    fn awaits_workload(&mut self) -> bool {
        let Some(programs) = &mut self.programs else {
            return false;
        };
        programs.awaits_service(
            self.clock.now(),
            &self.watch.assertions,
            &mut self.conductor,
        )
    }

    /// Returns whether the program has ended before an interrupt.
    async fn await_program(&mut self) -> Result<bool, LabError> {
        let is_running =
            |run: &mut Self| run.programs.as_ref().is_some_and(TestPrograms::is_running);
        let has_ended = self.observe_while(is_running).await?;
        if let Some(programs) = &mut self.programs {
            programs
                .abandon(self.clock.now(), self.conductor.monitor())
                .await;
        }
        Ok(has_ended)
    }

    /// Goes on watching the nodes while the condition holds. Returns `false` after an interrupt.
    async fn observe_while(&mut self, holds: fn(&mut Self) -> bool) -> Result<bool, LabError> {
        while holds(self) {
            match self.next_event().await {
                LoopEvent::Tick => drop(self.observe(self.clock.now())?),
                LoopEvent::Death(death) => self.record_death(death),
                LoopEvent::Break(error) => return Err(error),
                LoopEvent::Interrupt => return Ok(false),
                LoopEvent::Signal(_) | LoopEvent::Work(_) => {}
            }
        }
        Ok(true)
    }
}
