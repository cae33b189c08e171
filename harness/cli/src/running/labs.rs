//! Starts the lab that a plan names. A new lab needs one arm in [`launch`].

pub(crate) mod failed_start;
mod progress;
pub(super) mod session;
mod stop_on_violation;

use std::sync::{Arc, Once};

use anyhow::anyhow;
use testimony_engine::{LabKind, Plan, Target};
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

/// Prepares a run in the environment (lab) that `plan` names, such as local processes or Docker
/// Compose. `target` builds the system under test if the lab needs it. Nothing is started yet.
pub(crate) fn launch(
    plan: &Plan,
    target: impl Fn(&Plan) -> Result<Arc<dyn Target>, Failure>,
) -> Result<Launch, Failure> {
    let Some(lab) = LabKind::from_name(&plan.lab) else {
        return Err(unknown_lab(&plan.lab));
    };
    Ok(match lab {
        LabKind::Process => Launch::Direct(local_session(Threads::One, target(plan)?)),
        LabKind::Netns => Launch::Direct(local_session(Threads::Many, target(plan)?)),
        LabKind::Virtual => Launch::InBox(local_session(Threads::One, target(plan)?)),
        LabKind::External => Launch::Direct(external_session(target(plan)?)),
        LabKind::Maelstrom => Launch::Direct(maelstrom_session(plan)?),
        LabKind::Compose => Launch::Direct(compose_session(plan, target(plan)?)?),
        LabKind::Sim => return Err(Failure::usage(anyhow!("the simulator starts no programs"))),
    })
}

fn unknown_lab(name: &str) -> Failure {
    let known = LabKind::names(|_| true).join(", ");
    Failure::usage(anyhow!(
        "this program cannot start the lab `{name}`; it has {known}"
    ))
}

/// The session for a cluster that is already running.
fn external_session(target: Arc<dyn Target>) -> Session {
    Session::new(Threads::Many, async |plan, options| {
        external::run(plan, target, options).await
    })
}

/// The session for nodes that speak Maelstrom's protocol.
fn maelstrom_session(plan: &Plan) -> Result<Session, Failure> {
    maelstrom::check_settings(plan).map_err(|why| Failure::usage(anyhow!(why)))?;
    Ok(Session::new(Threads::Many, maelstrom::run))
}

/// The session for the containers of a Compose file.
fn compose_session(plan: &Plan, target: Arc<dyn Target>) -> Result<Session, Failure> {
    let file = ResolvedFile::of(plan)?;

    // All runs of a command use the same Compose file, so its notes are printed once.
    static TOLD: Once = Once::new();
    TOLD.call_once(|| file.notes().iter().for_each(|note| console::progress(note)));

    Ok(Session::new(Threads::Many, async |plan, options| {
        compose::run(plan, target, file, options).await
    }))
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
        plan: &Plan,
        folder: &RunFolder,
        to_the_end: bool,
    ) -> Result<RunEnd, Failure> {
        let (Launch::Direct(session) | Launch::InBox(session)) = self;
        session::run(plan, session, folder.path(), to_the_end)
    }
}

/// The system that the plan tests.
pub(crate) fn target_of(plan: &Plan) -> Result<Arc<dyn Target>, Failure> {
    let program = program::path();
    if plan.system.is_some() {
        return Ok(Arc::new(own_target(plan)?));
    }
    let program = program?;
    testimony_systems::target_of(plan, program).map_err(Failure::usage)
}

pub(crate) fn own_target(plan: &Plan) -> Result<OwnTarget, Failure> {
    // A fresh prefix for the keys keeps this run from reading what an earlier one wrote.
    let prefix = format!("t{:08x}-", chance::seed() & 0xffff_ffff);
    OwnTarget::of(plan, &prefix).map_err(|why| Failure::usage(anyhow!(why)))
}
