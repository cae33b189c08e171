//! `testimony client --check`: finds outcomes that a client program misreports, before they cause
//! false violations.

use std::path::Path;
use std::sync::Arc;

use anyhow::anyhow;
use serde::Serialize;
use testimony_engine::scenario::ClientProgram;
use testimony_engine::{Draft, NemesisDraft};
use testimony_lab::LabError;
use testimony_report::RunOutcome;
use testimony_systems::scenario::{self, Finding};

use super::next_test::without_faults;
use crate::answer::{Answer, NextStep};
use crate::commands::args::ClientArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::running::labs::{self, failed_start, own_target};
use crate::running::planning::resolved;
use crate::running::planning::targets::info;
use crate::running::{scenario_file, secrets};
use crate::shell::console;
use crate::shell::failure::Failure;

#[derive(Serialize)]
struct ClientJson<'a> {
    /// The trials. The outcome is `broken` if the program failed one.
    trials: Vec<TrialJson<'a>>,
}

#[derive(Serialize)]
struct TrialJson<'a> {
    /// What a correct program does.
    claim: &'a str,
    /// What your program did instead.
    failure: Option<&'a str>,
}

/// Checks the client program. If it misreports an outcome, the result is broken, and not a
/// violation.
pub(crate) fn run(arguments: &ClientArguments) -> Result<RunOutcome, Failure> {
    let path = scenario_file::or_usual(arguments.scenario.as_deref());
    let mut draft = match &path {
        Some(path) => scenario_file::over(Some(path), Draft::default())?,
        None => practice()?,
    };

    // A program after `--` takes the place of the scenario's client.
    let mut system = draft.description().unwrap_or_default();
    match (&mut system.client, &arguments.program[..]) {
        (None, []) => {
            return Err(Failure::usage(anyhow!(
                "there is no client to check: name a scenario with [system.client], or a program \
                 after `--`"
            )));
        }
        (Some(_), []) => {}
        (Some(client), words) => client.command = words.to_vec(),
        (None, words) => system.client = Some(ClientProgram::new(words.to_vec())),
    }

    console::tell(&match &path {
        Some(path) => format!(
            "checking the client against the cluster of {}",
            path.display()
        ),
        None => "checking the client against a built-in store that speaks `GET key` and `SET key \
                 value`; name a scenario to use your own system"
            .to_owned(),
    });

    // The check is the set-up of a run without faults.
    draft.describe(system);
    let draft = draft.overlay(Draft {
        seed: Some(0),
        nemesis: Some(NemesisDraft::only([])),
        ..Draft::default()
    });
    let info = info(&draft)?;
    let mut plan = resolved(draft, &info, path.as_deref())?;
    let secrets = secrets::settle(&mut plan)?;
    let target = Arc::new(own_target(&plan)?.examining_its_client());
    let folder = RunFolder::make(&arguments.out, &plan)?;
    let launch = labs::launch(&plan, |_| Ok(Arc::clone(&target) as _))?;
    let ended = launch.run_here(&plan, &folder, true);

    for node in plan.node_names() {
        // A database's files are large, and say nothing about its client.
        let _ = std::fs::remove_dir_all(folder.file(&format!("nodes/{node}/data")));
    }
    secrets::remove_from(folder.path(), &secrets);
    let ended = ended.map_err(|failure| failed_start::explain(failure, &plan, &folder));
    let ended = secrets::redact(ended, &secrets);

    match target.findings() {
        Some(findings) => show(findings, arguments, path.as_deref()),
        None => ended.map(|_| RunOutcome::Broken).map_err(unexamined),
    }
}

/// Starts the built-in store on which a client is checked without a scenario, and returns a draft
/// that points to it.
fn practice() -> Result<Draft, Failure> {
    let address = scenario::practice_store()?;
    let text = format!("lab = 'external'\nexternal.nodes.n1 = 'tcp://{address}'");
    Draft::from_toml(&text).map_err(Failure::usage)
}

/// Rewords a failed set-up as an unfinished check, because the lab runs the check as part of the
/// set-up.
fn unexamined(failure: Failure) -> Failure {
    if let Failure::Broken(error) = &failure
        && let Some(LabError::SetUp(why)) = error.downcast_ref()
    {
        return Failure::Broken(anyhow!("the check did not finish: {why}"));
    }
    failure
}

/// Prints which trials the client program passed. A `lie` is an outcome that it misreported.
fn show(
    findings: &[Finding],
    arguments: &ClientArguments,
    scenario: Option<&Path>,
) -> Result<RunOutcome, Failure> {
    let is_honest = findings.iter().all(|finding| finding.lie.is_none());
    let (outcome, title) = if is_honest {
        (
            RunOutcome::Pass,
            "PASS  the client program passed every trial",
        )
    } else {
        (
            RunOutcome::Broken,
            "BROKEN  the client program could accuse a correct system",
        )
    };

    let mut text = format!("{title}\n\n");
    for finding in findings {
        text += &match &finding.lie {
            None => format!("  yes  {}\n", finding.claim),
            Some(lie) => format!("  NO   {}\n       {lie}\n", finding.claim),
        };
    }

    let trials = findings.iter().map(|finding| TrialJson {
        claim: finding.claim,
        failure: finding.lie.as_deref(),
    });
    let fields = ClientJson {
        trials: trials.collect(),
    };
    let next = if is_honest && arguments.program.is_empty() {
        scenario.map(|path| without_faults(NextStep::on("run", path)))
    } else {
        None
    };
    let first_lie = findings.iter().find_map(|finding| finding.lie.clone());
    let answer = Answer::new(outcome, fields, next).about(first_lie);
    Ok(terminal::conclude(arguments.format, &text, &answer))
}
