//! One run in real time: a runtime, signals, a progress display.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use testimony_engine::plan::virtual_lab::VIRTUAL;
use testimony_engine::{Plan, RunSummary, Target};
use testimony_lab::{Death, LabError, LabOptions, Launcher, external, maelstrom};
use tokio::runtime::Builder;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc::unbounded_channel;

use crate::files::run_folder::{self, RunEnd};
use crate::running::progress::Display;
use crate::running::stop_on_violation::{Interrupter, StopOnViolation};
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// How long the servers may take until one of them leads.
const START_DEADLINE: Duration = Duration::from_secs(30);

/// Where a run is made, and of what.
pub(crate) enum Setting {
    /// Processes of a target.
    Processes(Arc<dyn Target>),
    /// A cluster that already runs.
    External(Arc<dyn Target>),
    /// The plan's program, over its standard streams.
    Maelstrom,
}

impl Setting {
    /// The target in the plan's lab.
    pub(crate) fn of(plan: &Plan, target: Arc<dyn Target>) -> Self {
        match plan.lab.as_str() {
            external::LAB => Setting::External(target),
            _ => Setting::Processes(target),
        }
    }
}

/// Carries the plan out in `folder`; unless it is to go on `to_the_end`, the first violation ends
/// it early. Whatever goes wrong, what was recorded until then is there.
pub(crate) fn run(
    plan: &Plan,
    setting: Setting,
    folder: &Path,
    to_the_end: bool,
) -> Result<RunEnd, Failure> {
    let program = std::env::current_exe().context("the testimony executable cannot be found");
    let launcher = Launcher {
        program: program.map_err(Failure::Broken)?,
        args: Vec::new(),
    };
    let (interrupt, interrupts) = unbounded_channel();
    let mut display = Display::new(plan);
    let setup = plan.description().and_then(|system| system.setup);
    let options = LabOptions {
        folder: folder.to_path_buf(),
        launcher,
        progress: Box::new(move |progress| display.show(progress)),
        interrupts,
        start_deadline: setup.and_then(|it| it.timeout).unwrap_or(START_DEADLINE),
        // Whether they stay depends on the verdict.
        keep_data: true,
    };
    // Waking another thread for each call and each reply costs more than the call. The other labs
    // have work that blocks, such as entering a namespace.
    let mut runtime = match plan.lab.as_str() {
        "process" | VIRTUAL => Builder::new_current_thread(),
        _ => Builder::new_multi_thread(),
    };
    let runtime = runtime
        .enable_all()
        .build()
        .context("the runtime cannot be started")
        .map_err(Failure::Broken)?;
    let interrupter = Interrupter::new(interrupt);
    let watcher = (!to_the_end && StopOnViolation::can_watch(plan))
        .then(|| StopOnViolation::start(plan, folder, interrupter.clone()));
    let ended = runtime.block_on(async {
        tokio::spawn(forward_interrupts(interrupter));
        match setting {
            Setting::Processes(target) => testimony_lab::run(plan, target, options).await,
            Setting::External(target) => external::run(plan, target, options).await,
            Setting::Maelstrom => maelstrom::run(plan, options).await,
        }
    });
    let stopped_early = watcher.and_then(StopOnViolation::end);
    if let Err(error @ LabError::Client(_)) = &ended {
        let noted = std::fs::write(folder.join(run_folder::DISTRUST), format!("{error}\n"));
        terminal::survive(noted.map_err(Failure::from));
    }
    let where_to_look = || format!("the run in {} broke off", folder.display());
    let (summary, deaths) = match ended {
        // The disk became full after the violation was recorded, which stands.
        Err(error @ LabError::Write { .. }) if stopped_early.is_some() => {
            (RunSummary::default(), vec![error.to_string()])
        }
        ended => {
            let ended = ended.with_context(where_to_look).map_err(Failure::Broken)?;
            (ended.summary, Death::in_sentences(&ended.deaths))
        }
    };
    let has_commands = (plan.system.is_some() || plan.program.is_some()) && plan.lab != VIRTUAL;
    Ok(RunEnd {
        summary,
        deaths,
        stopped_early,
        called_in: run_folder::here().filter(|_| has_commands),
        ..RunEnd::default()
    })
}

/// The first Ctrl-C ends the run early, with heal and final reads; the second at once. So do the
/// signals of `timeout`, of a job that is cancelled and of a terminal that is closed: a cluster of
/// the user's own would stay broken else.
pub(super) async fn forward_interrupts(interrupter: Interrupter) {
    let signals = [
        SignalKind::interrupt(),
        SignalKind::terminate(),
        SignalKind::hangup(),
    ];
    let [Ok(mut interrupts), Ok(mut ends), Ok(mut hangups)] = signals.map(signal) else {
        return;
    };
    loop {
        tokio::select! {
            _ = interrupts.recv() => {}
            _ = ends.recv() => {}
            _ = hangups.recv() => {}
        }
        terminal::tell(
            "interrupted: healing and reading every key; press Ctrl-C again to stop at \
            once",
        );
        if !interrupter.interrupt() {
            return;
        }
    }
}
