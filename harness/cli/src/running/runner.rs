//! Runs plans, each in a folder of its own, and judges them.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use testimony_engine::plan::virtual_lab::VIRTUAL;
use testimony_engine::{FaultKind, Plan, Target};
use testimony_lab::maelstrom;
use testimony_report::{RunOutcome, counted};
use testimony_systems::scenario::OwnTarget;

use crate::files::run_folder::{RunEnd, RunFolder, SIMULATED_LAB};
use crate::files::runs::{Hold, Runs};
use crate::judge::judged_run::JudgedRun;
use crate::running::session::{self, Setting};
use crate::running::virtual_lab::VirtualRun;
use crate::running::{planning, secrets, simulation};
use crate::shell::args::Limits;
use crate::shell::failure::Failure;
use crate::shell::{chance, terminal};

/// The longest span that a plan may have: one week.
const RECOVERY_MAX: Duration = Duration::from_secs(7 * 24 * 3_600);

/// What all runs of one command have in common.
pub(crate) struct Runner<'a> {
    pub(crate) runs: Runs,
    pub(crate) limits: &'a Limits,
    /// Whether a run goes on after its first violation.
    pub(crate) to_the_end: bool,
    pub(crate) require_recovery: Option<Duration>,
    /// Whether each plan is told before it begins.
    pub(crate) announces: bool,
}

impl<'a> Runner<'a> {
    pub(crate) fn new(runs: Runs, limits: &'a Limits) -> Self {
        Runner {
            runs,
            limits,
            to_the_end: false,
            require_recovery: None,
            announces: true,
        }
    }

    /// From a plan to its report.
    pub(crate) fn perform(&mut self, plan: &Plan) -> Result<JudgedRun, Failure> {
        self.perform_after(plan, None)
    }

    /// The same with a plan that comes from an earlier run, which does not make room for this one.
    pub(crate) fn repeat(
        &mut self,
        plan: &Plan,
        earlier: &RunFolder,
    ) -> Result<JudgedRun, Failure> {
        let _hold = Hold::on(earlier.path());
        self.perform_after(plan, Some(earlier))
            .map_err(|failure| earlier.excuse(failure))
    }

    fn perform_after(
        &mut self,
        plan: &Plan,
        earlier: Option<&RunFolder>,
    ) -> Result<JudgedRun, Failure> {
        // What this program cannot start is refused before there is anything of it.
        let plan = &mut plan.clone();
        let secrets = secrets::settle(plan)?;
        planning::find_server(plan)?;
        // A run that gave up sooner would accuse a cluster that was still within the requirement.
        if let Some(required) = self.require_recovery.filter(|_| plan.lab != SIMULATED_LAB) {
            plan.recovery = plan.recovery.max(required.min(RECOVERY_MAX));
        }
        let plan = &*plan;
        let setting = setting(plan)?;
        let virtual_lab = (plan.lab == VIRTUAL).then(|| VirtualRun::prepare(plan, earlier));
        let virtual_lab = virtual_lab.transpose()?;
        let plan = virtual_lab
            .as_ref()
            .map_or(plan, |virtual_lab| &virtual_lab.plan);
        let (folder, _hold) = self.runs.begin(plan)?;
        if self.announces {
            announce(plan, &folder);
        }
        let judge = |run_end| self.judge(&folder, run_end);
        let mut judged = match (&virtual_lab, setting) {
            (Some(virtual_lab), _) => virtual_lab.perform(&folder, judge),
            (None, None) => simulation::perform(plan, &folder).and_then(judge),
            (None, Some(setting)) => {
                let ended = session::run(plan, setting, folder.path(), self.to_the_end);
                secrets::remove_from(folder.path(), &secrets);
                secrets::redact(ended, &secrets).and_then(judge)
            }
        };
        let outcome = judged.as_mut().map_or(RunOutcome::Broken, |judged| {
            judged.write();
            judged.outcome
        });
        self.runs.end(&folder, outcome);
        judged
    }

    fn judge(&self, folder: &RunFolder, run_end: RunEnd) -> Result<JudgedRun, Failure> {
        terminal::survive(folder.close(&run_end));
        let artifacts = folder.artifacts_with(Some(run_end))?;
        JudgedRun::of_artifacts(
            folder.clone(),
            artifacts,
            self.limits,
            self.require_recovery,
        )
    }
}

/// Is the harness in the box of the virtual lab. It only records, and goes on to the end: a stop at
/// the first violation would come at a moment of real time.
pub(crate) fn run_in_the_box() -> Result<(), Failure> {
    let folder = RunFolder::open(testimony_box::paths::FOLDER.as_ref())?;
    let plan = folder.plan().map_err(Failure::Broken)?;
    let setting = Setting::of(&plan, target_of(&plan)?);
    let ended = session::run(&plan, setting, folder.path(), true);
    folder.close(&secrets::redact(ended, &secrets::of(&plan)?)?)
}

/// What is started for a plan; nothing if it is simulated.
pub(crate) fn setting(plan: &Plan) -> Result<Option<Setting>, Failure> {
    Ok(match plan.lab.as_str() {
        SIMULATED_LAB => None,
        maelstrom::LAB => Some(Setting::Maelstrom),
        _ => Some(Setting::of(plan, target_of(plan)?)),
    })
}

/// The plan in one line.
pub(crate) fn headline(plan: &Plan) -> String {
    let bug = plan
        .bug
        .as_ref()
        .map(|bug| format!(", planted bug {bug}"))
        .unwrap_or_default();
    let place = plan.clients_at.map(|place| format!(" {place}"));
    format!(
        "seed {}: {}{bug}, {}, {}{}, {}/s, {} in {}",
        plan.seed,
        plan.system_name(),
        counted(plan.nodes.into(), "node"),
        counted(plan.clients.into(), "client"),
        place.unwrap_or_default(),
        counted(plan.rate.into(), "operation"),
        counted(plan.injections.len() as u64, "fault"),
        testimony_engine::span::format(plan.time),
    )
}

/// Labels and texts for the plan's variables, secrets and third-party program, if it has any.
pub(crate) fn inputs(plan: &Plan) -> Vec<(String, String)> {
    let variables = plan.variables().into_iter();
    let variables =
        variables.map(|(name, value)| format!("{name}={}", testimony_lab::quoted(&value)));
    let server = plan.server_program().map(|it| planning::server_line(&it));
    let lines = [
        ("variables", Vec::from_iter(variables).join(" ")),
        ("secrets", Vec::from_iter(plan.secret_names()).join(" ")),
        ("program", server.unwrap_or_default()),
    ];
    let lines = lines.into_iter().filter(|(_, text)| !text.is_empty());
    lines
        .map(|(label, text)| (label.to_owned(), text))
        .collect()
}

/// The seed and the plan, before anything happens.
fn announce(plan: &Plan, folder: &RunFolder) {
    terminal::progress(&headline(plan));
    for (label, text) in inputs(plan) {
        terminal::progress(&format!("{label}: {text}"));
    }
    if plan.lab == VIRTUAL {
        let virtual_lab = plan.virtual_lab();
        let names = Vec::from_iter(virtual_lab.environment.into_keys()).join(", ");
        let variables = match names.is_empty() {
            true => names,
            false => format!("; of your environment, programs get only {names}"),
        };
        terminal::progress(&format!(
            "interleaving {}{variables}",
            virtual_lab.interleaving
        ));
    }
    if let Some(promise) = plan.promise() {
        terminal::progress(&format!("judged at its end by the promise \"{promise}\""));
    }
    if let Some(level) = plan.level() {
        let asked = plan.isolation().map(|name| format!(" at isolation {name}"));
        let (workload, asked) = (plan.workload.name, asked.unwrap_or_default());
        terminal::progress(&format!("workload {workload}{asked}, judged as {level}"));
    }
    let upgrades = plan
        .injections
        .iter()
        .filter(|it| it.kind == FaultKind::RollingUpgrade);
    let (upgrades, nodes) = (upgrades.count(), plan.node_names().len());
    if upgrades < nodes && plan.description().is_some_and(|it| it.upgrade.is_some()) {
        terminal::tell(&format!(
            "warning: this plan upgrades {upgrades} of {nodes} nodes; name rolling-upgrade in \
             --nemesis, and give it enough --time"
        ));
    }
    for injection in &plan.injections {
        let (at, lasts) = (injection.at, injection.duration);
        let span = testimony_engine::span::format;
        let lasts = if lasts.is_zero() {
            String::new()
        } else {
            format!(" for {}", span(lasts))
        };
        terminal::detail(&format!("  {:>8}  {}{lasts}", span(at), injection.name()));
    }
    terminal::progress(&format!("plan: {}", folder.file("plan.toml").display()));
}

fn target_of(plan: &Plan) -> Result<Arc<dyn Target>, Failure> {
    let program = std::env::current_exe().context("the testimony executable cannot be found");
    if plan.system.is_some() {
        return Ok(Arc::new(own_target(plan)?));
    }
    let program = program.map_err(Failure::Broken)?;
    testimony_systems::target_of(plan, program).map_err(Failure::usage)
}

pub(crate) fn own_target(plan: &Plan) -> Result<OwnTarget, Failure> {
    // What an earlier run left in the system is not to be read in this one.
    let prefix = format!("t{:08x}-", chance::seed() & 0xffff_ffff);
    OwnTarget::of(plan, &prefix).map_err(|why| Failure::usage(anyhow::anyhow!(why)))
}
