//! Replays a run up to a moment, and keeps its nodes stopped there.
//!
//! A recording shows when an answer arrived but not when it was sent, and has a digest only of the
//! whole run. So a first replay runs to the end and notes each send, log line and exit, and a
//! second replay stops at the chosen one.

use std::path::PathBuf;

use anyhow::{Context, anyhow};
use testimony_box::{Account, Breakpoint, Stopped, StoppedProcess};
use testimony_engine::NodeName;

use super::breakpoints::{self, node_on};
use super::watcher::Watcher;
use super::{VirtualRun, dependencies, holds, run_end, supervisor, take_error_report};
use crate::files::disk::scratch::ScratchFolder;
use crate::files::run_folder::RunFolder;
use crate::running::secrets;
use crate::running::stopping::{self, Occasion, When};
use crate::shell::failure::Failure;
use crate::shell::limits::Limits;
use crate::shell::{console, interrupts};

/// The nodes of a stopped run. They end when this is dropped.
pub(crate) struct StoppedRun {
    stopped: Stopped,
    /// Whether the run so far equals the one in which its breakpoint was found.
    pub(super) is_same: bool,
    _folder: ScratchFolder,
}

impl VirtualRun {
    /// Replays a recorded run and pauses it at `when`, so that the user can attach a debugger.
    /// Returns the paused run, and a message that says where it stopped.
    pub(crate) fn stop_at(
        &self,
        when: &When,
        limits: &Limits,
    ) -> Result<(StoppedRun, String), Failure> {
        // The recording is too coarse to place a breakpoint, so first replay it with tracing on.
        console::progress("replaying the whole run, to find the moment");
        let (temp_dir, folder) = stopping::scratch(&self.plan)?;
        let trace = self.replay_with_tracing(&folder)?;
        let moment = self.find_moment(when, &folder, &trace, limits)?;
        let (breakpoint, description) = breakpoints::find(moment, &trace)?;
        drop(temp_dir);

        // The run is deterministic, so a second replay should reach the same breakpoint.
        console::progress("replaying it up to that moment");
        let run = self.run_to(breakpoint, &trace)?;
        if !run.is_same {
            console::warn(
                "this is not the recorded run: its two replays differ, so the nodes may \
                 stand at another moment",
            );
        }

        let stop_time = match breakpoint {
            Breakpoint::Time(requested_time) => requested_time,
            _ => run.stopped.standstill.point.time,
        };
        Ok((run, stopping::headline(stop_time.into(), &description)))
    }

    /// Replays the whole run in `folder`, and notes each send, log line and exit.
    fn replay_with_tracing(&self, folder: &RunFolder) -> Result<Account, Failure> {
        let mut order = self.order(folder)?;
        order.survey = true;
        let account = self.run_in_box(folder, &order, true)?;
        self.check_interrupts()?;
        self.compare_with_recorded(&account);
        holds::record(&account, folder)?;
        Ok(account)
    }

    /// Looks up `when` in a finished replay. A node's crash at its start counts as the finding.
    fn find_moment(
        &self,
        when: &When,
        folder: &RunFolder,
        account: &Account,
        limits: &Limits,
    ) -> Result<Occasion, Failure> {
        let mut failure = take_error_report(folder);
        let mut crash = None;
        if let Some(failure) = &mut failure {
            // The scratch folder is about to be removed, so the failure must not point to it.
            if let Some(broke_off) = &mut failure.broke_off {
                broke_off.folder = None;
            }
            crash = breakpoints::crash_at_start(folder, failure, &account.landmarks);
        }

        let end = run_end(folder, account, failure);
        self.pass_on_carried_model(folder)?;
        match crash {
            Some(crash) if *when == When::Finding => Ok(Occasion::Found(crash)),
            _ => when.find(folder, secrets::redact(end, &self.secrets), limits),
        }
    }

    /// Replays the plan up to `breakpoint`, and leaves the nodes stopped. `account` describes the
    /// earlier run that the replay should match.
    pub(super) fn run_to(
        &self,
        breakpoint: Breakpoint,
        account: &Account,
    ) -> Result<StoppedRun, Failure> {
        let (place, folder) = stopping::scratch(&self.plan)?;
        let mut watcher = Watcher::new(&self.plan, folder.path(), &self.secrets);
        watcher.warnings = None;
        let order = self.order(&folder)?;
        let stopped = testimony_box::run_to(breakpoint, supervisor()?, order, &mut watcher);
        self.check_interrupts()?;
        let why = "the run is not repeatable: its second replay ended before the moment; \
                   `testimony manual virtual-rules` says how to find the cause";
        let stopped = stopped?.context(why).map_err(Failure::usage)?;
        let is_same = match breakpoint {
            Breakpoint::Point(point) => stopped.standstill.point == point,
            _ => account.landmarks.starts_with(&stopped.standstill.landmarks),
        };
        Ok(StoppedRun {
            stopped,
            is_same,
            _folder: place,
        })
    }

    fn check_interrupts(&self) -> Result<(), Failure> {
        if interrupts::count() == 0 {
            return Ok(());
        }
        self.interrupted.set(true);
        Err(Failure::Broken(anyhow!(
            "the replay was interrupted before it reached the moment"
        )))
    }

    fn compare_with_recorded(&self, account: &Account) {
        let replayed = dependencies::fingerprint(account, &self.surroundings);
        match &self.recorded {
            Some(recorded) => dependencies::tell_comparison(recorded, &replayed),
            None => console::warn(
                "this is not the recorded run: its plan was changed, or has no digest",
            ),
        }
        if self
            .recorded
            .as_ref()
            .is_none_or(|recorded| recorded.digest != replayed.digest)
        {
            console::tell("--stop-at takes its finding and its numbers from this replay");
        }
    }
}

impl StoppedRun {
    /// The processes of the nodes. The one that answers, logs or dies comes first, and a server
    /// comes before the script that started it.
    pub(crate) fn processes(&self) -> impl Iterator<Item = (NodeName, &StoppedProcess)> {
        let all = self.stopped.standstill.processes.iter();
        all.map(|process| (node_on(process.host), process))
    }

    /// The path of a node's data folder. It stays in the box's memory, since it may hold secrets.
    pub(crate) fn data(&self, node: &NodeName) -> PathBuf {
        self.stopped.folder.join(format!("nodes/{node}/data"))
    }
}
