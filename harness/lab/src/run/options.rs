//! The input and the result of a run in real time.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use testimony_engine::{Plan, RunSummary};
use tokio::sync::mpsc;

use super::host::command::Shell;
use super::progress::Progress;
use crate::lab::death::Death;
use crate::lab::error::LabError;
use crate::lab::{Lab, RunChannels};
use crate::os::process::Launcher;
use crate::recording::folder::Folder;

/// The caller's settings for a run, besides the plan.
pub struct LabOptions {
    /// The folder of this run: an empty one, or one to be made. Its name names the run.
    pub folder: PathBuf,
    /// Starts the node processes.
    pub launcher: Launcher,
    /// How long the nodes may take from their start until all answer and one leads.
    pub start_deadline: Duration,
    /// Receives the run's progress about ten times a second.
    pub progress: Box<dyn FnMut(&Progress) + Send>,
    /// Each message is an interrupt: the first ends the run early, with heal and final reads, the
    /// second at once.
    pub interrupts: mpsc::UnboundedReceiver<()>,
    /// Whether the nodes' data stay in the folder.
    pub keep_data: bool,
}

/// Builds a lab in the folder of the run, with the shell of its target if that has one. It starts
/// no node.
pub(crate) type BuildLab =
    Box<dyn for<'a> FnOnce(&'a Plan, Launcher, &'a Folder, RunChannels) -> Building<'a>>;

type Building<'a> = LocalBoxFuture<'a, Result<BuiltLab, LabError>>;

/// A lab whose nodes have not been started yet.
pub(crate) struct BuiltLab {
    pub(crate) lab: Arc<dyn Lab>,
    /// The shell that runs the target's commands, if it has any.
    pub(crate) shell: Option<Arc<Shell>>,
}

/// A run that came to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ended {
    /// The summary of the run.
    pub summary: RunSummary,
    /// Nodes that ended by themselves, unless a fault or the scenario explains it. A run with any
    /// of them does not pass; `findings.jsonl` in its folder says whether they have crashed.
    pub deaths: Vec<Death>,
}
