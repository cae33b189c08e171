//! The checks that end every run, after the faults are healed and the final reads are done. The
//! monitor records each check that completes. Then the run is cleaned up, and its files written.

use testimony_engine::Nanos;

use super::{
    LoopEvent, RunLoop, record_conductor_logs, record_ending, stop_lab, until_interrupt,
    with_deaths, with_refused_calls,
};
use crate::lab::error::LabError;
use crate::run::options::Ended;
use crate::run::own_test::faults::record_exits;
use crate::run::own_test::programs::TestPrograms;

impl RunLoop {
    /// Runs the final checks on the live cluster, if the test has run to its end. What they find is
    /// recorded for the verdict, not returned. An interrupt skips the remaining checks.
    pub(super) async fn examine(&mut self) -> Result<(), LabError> {
        if !self.conductor.summary().finished {
            return Ok(());
        }

        // Wait for removed nodes to rejoin, and then for the user's workload program to complete an
        // operation, which shows that the cluster has recovered.
        let mut recovery = self.observe_while(RunLoop::awaits_members).await?;
        if !recovery.was_interrupted() {
            recovery = self.observe_while(RunLoop::awaits_workload).await?;
        }

        // Stop the workload program even after an interrupt, and wait for it to exit.
        if let Some(programs) = &mut self.programs {
            programs.stop_workload(self.clock.now())?;
        }
        let workload_exit = self.await_program().await?;
        if recovery.was_interrupted() || workload_exit.was_interrupted() {
            return Ok(());
        }

        // Now that the clients have stopped, wait for the replicas' data to become equal.
        self.node_watch.begin_to_settle(&self.conductor);
        let data_comparison = self.observe_while(RunLoop::awaits_equal_nodes).await?;
        if data_comparison.was_interrupted() {
            return Ok(());
        }

        // Wait likewise for the nodes' status fields that the setting `findings.agree` lists.
        self.node_watch.begin_to_agree(&mut self.conductor);
        let status_comparison = self.observe_while(RunLoop::awaits_equal_nodes).await?;
        if status_comparison.was_interrupted() {
            return Ok(());
        }

        // Run the user's own check program, if there is one.
        if let Some(programs) = &mut self.programs {
            programs.start_check(self.clock.now(), &mut self.conductor);
        }
        self.await_program().await?;
        Ok(())
    }

    /// Whether the run still waits for removed nodes to be members again.
    fn awaits_members(&mut self) -> bool {
        let has_recovered = self.conductor.has_recovered();
        let monitor = self.conductor.monitor();
        has_recovered && !monitor.has_all_members() && !monitor.give_up_members(self.clock.now())
    }

    fn awaits_workload(&mut self) -> bool {
        let Some(programs) = &mut self.programs else {
            return false;
        };
        programs.poll_recovery_wait(
            self.clock.now(),
            &self.node_watch.assertions,
            &mut self.conductor,
        )
    }

    fn awaits_equal_nodes(&mut self) -> bool {
        self.node_watch.is_settling()
    }

    /// Waits for the user's running program to exit, and abandons it after an interrupt.
    async fn await_program(&mut self) -> Result<WaitEnd, LabError> {
        let is_running =
            |run: &mut Self| run.programs.as_ref().is_some_and(TestPrograms::is_running);
        let wait_end = self.observe_while(is_running).await?;
        if let Some(programs) = &mut self.programs {
            programs
                .abandon(self.clock.now(), self.conductor.monitor())
                .await;
        }
        Ok(wait_end)
    }

    /// Goes on watching the nodes while the condition holds, or until an interrupt.
    async fn observe_while(&mut self, holds: fn(&mut Self) -> bool) -> Result<WaitEnd, LabError> {
        while holds(self) {
            match self.next_event().await {
                LoopEvent::Tick => drop(self.observe(self.clock.now())?),
                LoopEvent::Death(death) => self.record_death(death),
                LoopEvent::Break(error) => return Err(error),
                LoopEvent::Interrupt => return Ok(WaitEnd::Interrupted),
                LoopEvent::Signal(_) | LoopEvent::Work(_) => {}
            }
        }
        Ok(WaitEnd::Completed)
    }

    /// Runs the test, then stops the clients and the cluster, and writes the result files. The
    /// cleanup also happens if the test ends with an error. Returns the run's summary and crashes.
    pub(in crate::run) async fn run_to_completion(mut self) -> Result<Ended, LabError> {
        let run = self.run_and_stop_watching().await;
        let is_finished = run.result.is_ok() && self.conductor.summary().finished;

        // Stop the clients. Late answers are only worth waiting for if the test ran to its end.
        let processes = self.processes;
        if is_finished {
            until_interrupt(processes.await_late_answers(), &mut self.options).await;
        }
        // In a test of a queue, dequeues that were answered after their timeout count as completed.
        let late_dequeues = processes.stop().await;
        self.conductor.count_late_dequeues(late_dequeues);
        let mut summary = self.conductor.summary();

        // Cancel the background tasks, since they use the nodes that are about to stop.
        drop(self.fault_tasks);
        drop(self.observer);

        // Stop the cluster, after finding out why any nodes did not restart.
        if is_finished {
            until_interrupt(self.lab.investigate(), &mut self.options).await;
        }
        let faults = summary.all_injections();
        let has_unused_links =
            faults.planned > 0 && faults.verified == 0 && self.lab.has_unused_links().await;
        let warnings = stop_lab(&*self.lab, self.injections, &summary).await;
        run.warn_unless_failed(&warnings);

        // Unmount the nodes' disks before deleting their data folders.
        self.lab.release_disks(self.options.keep_data);
        let refused_calls = Vec::from_iter(self.lab.refused_calls().into_iter().map(str::to_owned));
        drop(self.lab);
        if !self.options.keep_data {
            self.folder.remove_data(&self.data_folder_owners);
        }

        // Correct the summary, since a fault is not healed if its node never came back.
        let node_exits = self.journal.settle_exits(&mut summary);

        // Write every file before looking at errors, so that one failure does not lose the others.
        let journal_result = self.journal.finish().and_then(|file| file.sync_all());
        let recording_result = self.recording.finish();
        let findings_result = self.node_watch.close(run.ended_at, &mut self.conductor);
        let mut ending = self.conductor.monitor().end_record(run.ended_at);
        ending.observations.has_unused_links = has_unused_links;
        ending.unstarted = self.shell.and_then(|shell| shell.take_unstarted());
        let write_results = [
            journal_result.map_err(LabError::write(&self.journal_path)),
            recording_result,
            run.watch_result,
            findings_result,
            record_conductor_logs(&self.folder, &self.conductor),
            record_ending(&self.folder, &ending),
            record_exits(&self.folder, &node_exits),
            self.programs
                .map_or(Ok(()), |programs| programs.record(&mut summary)),
        ];

        // An error of the test itself takes precedence over one in writing its files.
        run.result
            .map_err(|error| with_refused_calls(with_deaths(error, &self.deaths), refused_calls))?;
        for write_result in write_results {
            write_result?;
        }
        Ok(Ended {
            summary,
            deaths: self.deaths,
        })
    }

    /// Runs all phases of the test. Then stops watching the nodes, since what they log while the
    /// lab stops them does not count.
    async fn run_and_stop_watching(&mut self) -> PhasesOutcome {
        let result = self
            .run_phases()
            .await
            .and_then(|()| self.check_resources());

        self.held_calls = None;
        while let Ok(death) = self.death_receiver.try_recv() {
            self.record_death(death);
        }
        let ended_at = self.clock.now();
        let watch_result = self.finish_watching(ended_at).await;
        PhasesOutcome {
            result: self.ignore_error_after_violation(result),
            watch_result,
            ended_at,
        }
    }
}

/// How a wait in the final checks has ended.
#[derive(Clone, Copy)]
enum WaitEnd {
    Completed,
    Interrupted,
}

impl WaitEnd {
    fn was_interrupted(self) -> bool {
        matches!(self, WaitEnd::Interrupted)
    }
}

/// How and when the phases of a run have ended, before any cleanup.
struct PhasesOutcome {
    result: Result<(), LabError>,
    /// The result of writing the findings about the nodes.
    watch_result: Result<(), LabError>,
    ended_at: Nanos,
}

impl PhasesOutcome {
    /// Logs the warnings, unless the run broke off: they may just be effects of its error.
    fn warn_unless_failed(&self, warnings: &[String]) {
        if self.result.is_ok() {
            for warning in warnings {
                tracing::warn!("{warning}");
            }
        }
    }
}
