//! Turns a scenario and the command line into a plan.

use std::fs;
use std::path::Path;

use anyhow::{Context, anyhow};
use testimony_engine::plan::ServerProgram;
use testimony_engine::{
    Draft, LabKind, NemesisDraft, Plan, PlanError, RunSpec, TargetInfo, WorkloadDraft, WorkloadKind,
};
use testimony_lab::maelstrom;
use testimony_systems::{scenario, settle_isolation, targets};

use crate::running::scenario_file;
use crate::shell::args::{Choice, Overrides, RunArguments};
use crate::shell::failure::{Failure, placed};
use crate::shell::terminal;

/// The plan. A mistake in the scenario is reported with its line. If the planted bug belongs to
/// another target, the hint names that target.
pub(crate) fn resolved(
    draft: Draft,
    info: &TargetInfo,
    scenario: Option<&Path>,
) -> Result<RunSpec, Failure> {
    let bug = draft.bug.clone();
    let settled = |mut plan| settle_isolation(&mut plan).map(|()| plan);
    let plan = Plan::resolve(draft, info)
        .and_then(settled)
        .and_then(RunSpec::try_from);
    plan.map_err(|error| {
        let missing = bug.filter(|bug| info.bug(bug).is_none());
        let has_it =
            |info: &TargetInfo| missing.as_ref().is_some_and(|bug| info.bug(bug).is_some());
        let other = targets().into_iter().find(has_it);
        let hint = other.map(|info| format!("{} has that bug: --target {0}", info.name));
        let lacks_lab = matches!(error, PlanError::Unknown { what: "lab", .. });
        let hint = hint.or((lacks_lab && info.name == scenario::NAME).then(|| {
            "to test the Raft that comes with Testimony instead, give --target raft".to_owned()
        }));
        let scenario = scenario.and_then(|path| Some((path, fs::read_to_string(path).ok()?)));
        let error = match scenario {
            Some((path, text)) => placed(error, &path.display().to_string(), &text),
            None => error.into(),
        };
        Failure::usage_with_hint(error, hint.as_deref())
    })
}

/// The plan with `--set` and `--program`.
pub(crate) fn overridden(mut plan: RunSpec, overrides: &Overrides) -> Result<RunSpec, Failure> {
    let mut typed = Vec::new();
    for pair in &overrides.variables {
        // The word is not quoted, since it may be a secret.
        let pair = pair.split_once('=').context("--set takes NAME=VALUE");
        let (name, value) = pair.map_err(Failure::usage)?;
        let set = plan.set_variable(name, value).context("--set");
        set.map_err(Failure::usage)?;
        typed.push(name);
    }
    for (name, value) in plan.variables() {
        let differs = std::env::var(&name).is_ok_and(|it| !it.is_empty() && it != value);
        if differs && !typed.contains(&name.as_str()) {
            terminal::tell(&format!(
                "warning: this run takes {name} from its plan and not from the environment; \
                 --set {name}=VALUE changes it"
            ));
        }
    }
    if let Some(path) = &overrides.server {
        let path = std::path::absolute(path).context("--program");
        let path = path.map_err(Failure::usage)?.display().to_string();
        plan.change_keys(|keys| keys.server.program = Some(path));
    }
    // A simulated run looks for no program, and so would not refuse one.
    if let Some(path) = plan
        .keys()
        .server
        .program
        .as_ref()
        .filter(|_| plan.lab_kind().is_simulated())
    {
        testimony_systems::server_program(&plan.target, Some(path.as_ref()))
            .map_err(Failure::usage)?;
    }
    Ok(plan)
}

/// Warns of the keys that the plan's run does not use.
pub(crate) fn warn_of_unused_keys(plan: &RunSpec, draft: &Draft) {
    let unused = [
        plan.keys_of_other_labs(draft),
        plan.keys_of_other_workloads(),
    ];
    for sentence in unused.concat() {
        terminal::tell(&format!("warning: {sentence}"));
    }
}

/// Records the program that a third-party target will run, and says if an earlier run had another.
pub(crate) fn find_server(plan: &mut RunSpec) -> Result<(), Failure> {
    let server = &plan.keys().server;
    // A plan of the virtual lab keeps the `PATH` of its first run, and so the server found there.
    let keeps_path = plan.virtual_lab().environment.contains_key("PATH");
    let recorded = server.ran.as_ref().map(|it| Path::new(&it.path));
    let recorded = recorded.filter(|it| keeps_path && it.is_file());
    let chosen = server.program.as_deref().map(Path::new).or(recorded);
    let found = testimony_systems::server_program(&plan.target, chosen);
    let Some(found) = found.map_err(Failure::usage)? else {
        return Ok(());
    };
    if let Some(earlier) = plan.keys().server.ran.as_ref().filter(|it| **it != found) {
        let (earlier, found) = (server_line(earlier), server_line(&found));
        terminal::tell(&format!(
            "warning: this plan ran {earlier}, and now runs {found}"
        ));
    }
    plan.change_keys(|keys| keys.server.ran = Some(found));
    Ok(())
}

/// A server's path and version.
pub(crate) fn server_line(program: &ServerProgram) -> String {
    let version = program.version.as_deref().unwrap_or("unknown");
    format!("{} (version {version})", program.path)
}

/// The lab that a call asks for, as far as it is understood: what is not is told when it is
/// carried out.
pub(crate) fn lab(arguments: &RunArguments) -> Option<String> {
    let scenario = arguments.choice().scenario();
    let (draft, _) = scenario_file::as_written(scenario.as_deref(), typed(arguments).ok()?).ok()?;
    let name = target_name(&draft);
    let info = targets().into_iter().find(|info| info.name == name)?;
    info.lab_for(&draft).map(str::to_owned)
}

/// What can be tested of the target that a draft is about.
pub(crate) fn info(draft: &Draft) -> Result<TargetInfo, Failure> {
    let name = target_name(draft);
    match &draft.description() {
        Some(system) if name == scenario::NAME => Ok(scenario::info_of(system, draft)),
        _ => {
            let mut all = targets().into_iter().chain([maelstrom::info()]);
            let info = all.find(|info| info.name == name);
            info.ok_or_else(|| Failure::usage(testimony_systems::unknown(&name)))
        }
    }
}

pub(crate) fn target_name(draft: &Draft) -> String {
    let usual = match &draft.system {
        Some(_) => scenario::NAME,
        None if scenario_file::runs_a_program(draft) => &maelstrom::info().name,
        None => testimony_systems::bundled::raft::NAME,
    };
    let target = draft.target.as_deref().unwrap_or(usual);
    target
        .split_once(':')
        .map_or(target, |(name, _)| name)
        .to_owned()
}

pub(crate) fn typed(arguments: &RunArguments) -> Result<Draft, Failure> {
    let lab = match (arguments.lab.as_deref(), &arguments.interleavings) {
        (None, Some(_)) => Some(LabKind::Virtual.name()),
        (Some(lab), Some(_)) if !LabKind::of(lab).row().has_interleavings => {
            return Err(Failure::usage(anyhow!(
                "only the virtual lab has interleavings; leave out --lab {lab}, or use --seeds"
            )));
        }
        (lab, _) => lab,
    };
    let nodes = arguments.nodes.map(u32::try_from).transpose();
    let clients = arguments.clients.map(u32::try_from).transpose();
    Ok(Draft {
        seed: arguments.seed,
        lab: lab.map(str::to_owned),
        nodes: nodes
            .context("--nodes is too large")
            .map_err(Failure::usage)?,
        clients: clients
            .context("--clients is too large")
            .map_err(Failure::usage)?,
        clients_at: arguments.clients_at,
        rate: arguments.rate,
        ..arguments.choice().draft()?
    })
}

impl Choice<'_> {
    /// What these options say.
    pub(crate) fn draft(&self) -> Result<Draft, Failure> {
        Ok(Draft {
            target: self.target.cloned(),
            bug: self.bug.cloned(),
            time: self.time,
            settings: self.property.settings(),
            workload: self.workload.map(workload).transpose()?,
            nemesis: nemesis(self.nemesis)?,
            program: (!self.program.is_empty()).then(|| self.program.to_vec()),
            ..Draft::default()
        })
    }
}

pub(crate) fn workload(word: &str) -> Result<WorkloadDraft, Failure> {
    let name = word.parse::<WorkloadKind>();
    let name = name.map_err(|why| Failure::usage(anyhow!(why)))?;
    Ok(WorkloadDraft {
        name: Some(name),
        ..WorkloadDraft::default()
    })
}

pub(crate) fn nemesis(words: Option<&Vec<String>>) -> Result<Option<NemesisDraft>, Failure> {
    let Some(words) = words else {
        return Ok(None);
    };
    NemesisDraft::from_words(&words.join(","))
        .map(Some)
        .map_err(Failure::usage)
}
