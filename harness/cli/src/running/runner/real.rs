//! Runs a plan on real programs.

use testimony_engine::Plan;
use testimony_engine::scenario::secrets::Secrets;

use super::Runner;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::running::labs::{self, Launch, failed_start};
use crate::running::virtual_lab::VirtualRun;
use crate::running::{machine, planning, secrets};
use crate::shell::failure::Failure;

/// Runs the plan in its lab, and judges it. A plan that cannot be started is refused before it gets
/// a folder.
pub(super) fn perform(
    runner: &mut Runner<'_>,
    mut plan: Plan,
    secrets: &Secrets,
    earlier: Option<&RunFolder>,
) -> Result<DecidedRun, Failure> {
    machine::check(&plan)?;
    planning::targets::find_server(&mut plan)?;
    let launch = labs::launch(&plan, labs::target_of)?;
    if let Launch::InBox(_) = launch {
        let virtual_lab = VirtualRun::prepare(&plan, earlier)?;
        return runner.record(&virtual_lab.plan, |runner, folder| {
            virtual_lab
                .run_and_judge(folder, runner.repeats_findings, |end| {
                    runner.judge(folder, end)
                })
                .map_err(|failure| failed_start::explain(failure, &plan, folder))
        });
    }
    runner.record(&plan, |runner, folder| {
        let ended = launch.run_here(&plan, folder, runner.to_the_end);
        secrets::remove_from(folder.path(), secrets);
        let ended = ended.map_err(|failure| failed_start::explain(failure, &plan, folder));
        let end = secrets::redact(ended, secrets)?;
        runner.judge(folder, end)
    })
}

/// The entry point of the harness inside the box of the virtual lab. It only records, and goes on
/// to the end: a stop at the first violation would come at a moment of real time.
pub(crate) fn run_in_the_box() -> Result<(), Failure> {
    let folder = RunFolder::open(testimony_box::paths::FOLDER.as_ref())?;
    let mut plan = folder.plan().map_err(Failure::Broken)?;
    // Use the server's recorded path, since the box has another working directory and may have
    // another `PATH`.
    plan.keys.server.program = plan.keys.server.ran.clone().map(|ran| ran.path);
    let ended = labs::launch(&plan, labs::target_of)?.run_here(&plan, &folder, true);
    let end = secrets::redact(ended, &secrets::look_up(&plan)?)?;
    match end.shortage {
        Some(why) => Err(Failure::Broken(anyhow::anyhow!(why))),
        None => folder.close(&end),
    }
}
