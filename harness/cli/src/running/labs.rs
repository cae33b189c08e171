//! Starts the lab that a plan names. A new lab needs one arm in [`launch`].

pub(crate) mod failed_start;
mod progress;
pub(super) mod session;
mod stop_on_violation;

use std::sync::{Arc, Once};

use anyhow::anyhow;
use testimony_engine::{LabKind, RunSpec, Target};
use testimony_lab::compose::{self, PreflightError, ResolvedFile};
use testimony_lab::{external, maelstrom};
use testimony_systems::scenario::OwnTarget;

use crate::files::run_folder::{RunEnd, RunFolder};
use crate::shell::failure::Failure;
use crate::shell::{chance, console, program};
use session::{Session, Threads};

/// How a plan is run.
pub(crate) enum Launch {
    /// This process runs the plan, in real time.
    Direct(Session),
    /// A child process runs the plan inside the virtual lab's deterministic sandbox.
    InBox(Session),
}

/// Chooses the lab, and builds the `target` if the lab needs one. Nothing is started yet.
pub(crate) fn launch(
    spec: &RunSpec,
    target: impl Fn(&RunSpec) -> Result<Arc<dyn Target>, Failure>,
) -> Result<Launch, Failure> {
    Ok(match LabKind::from_name(&spec.lab) {
        Some(LabKind::Process) => Launch::Direct(local_session(Threads::One, target(spec)?)),
        Some(LabKind::Netns) => Launch::Direct(local_session(Threads::Many, target(spec)?)),
        Some(LabKind::Virtual) => Launch::InBox(local_session(Threads::One, target(spec)?)),
        Some(LabKind::Sim) => {
            return Err(Failure::usage(anyhow!("the simulator starts no programs")));
        }
        Some(LabKind::External) => {
            let target = target(spec)?;
            Launch::Direct(Session::new(Threads::Many, async |plan, options| {
                external::run(plan, target, options).await
            }))
        }
        Some(LabKind::Maelstrom) => {
            maelstrom::check_settings(spec).map_err(|why| Failure::usage(anyhow::anyhow!(why)))?;
            Launch::Direct(Session::new(Threads::Many, maelstrom::run))
        }
        Some(LabKind::Compose) => {
            let target = target(spec)?;
            let file = ResolvedFile::of(spec)?;

            // All runs of a command use the same Compose file, so its notes are printed once.
            static TOLD: Once = Once::new();
            TOLD.call_once(|| file.notes().iter().for_each(|note| console::progress(note)));

            Launch::Direct(Session::new(Threads::Many, async |plan, options| {
                compose::run(plan, target, file, options).await
            }))
        }
        None => {
            let lab = &spec.lab;
            let known = LabKind::names(|_| true).join(", ");
            let why = anyhow!("this program cannot start the lab `{lab}`; it has {known}");
            return Err(Failure::usage(why));
        }
    })
}

/// The session of a lab that starts its nodes on this machine.
fn local_session(threads: Threads, target: Arc<dyn Target>) -> Session {
    Session::new(threads, async |plan, options| {
        testimony_lab::run(plan, target, options).await
    })
}

impl From<PreflightError> for Failure {
    fn from(error: PreflightError) -> Self {
        match error {
            PreflightError::Machine(_) => Failure::Broken(error.into()),
            _ => Failure::usage(error),
        }
    }
}

impl Launch {
    /// Runs the plan in this process and records it in `folder`. The first violation ends a run in
    /// real time early, unless it is to go on `to_the_end`.
    pub(crate) fn run_here(
        self,
        spec: &RunSpec,
        folder: &RunFolder,
        to_the_end: bool,
    ) -> Result<RunEnd, Failure> {
        let (Launch::Direct(session) | Launch::InBox(session)) = self;
        session::run(spec, session, folder.path(), to_the_end)
    }
}

/// The system that the plan tests.
pub(crate) fn target_of(plan: &RunSpec) -> Result<Arc<dyn Target>, Failure> {
    let program = program::path();
    if plan.system.is_some() {
        return Ok(Arc::new(own_target(plan)?));
    }
    let program = program?;
    testimony_systems::target_of(plan, program).map_err(Failure::usage)
}

pub(crate) fn own_target(plan: &RunSpec) -> Result<OwnTarget, Failure> {
    // A fresh prefix for the keys keeps this run from reading what an earlier one wrote.
    let prefix = format!("t{:08x}-", chance::seed() & 0xffff_ffff);
    OwnTarget::of(plan, &prefix).map_err(|why| Failure::usage(anyhow!(why)))
}
