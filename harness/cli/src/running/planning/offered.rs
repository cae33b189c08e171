//! Learns which operations a client program offers, before its runs are planned.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use testimony_engine::finding::own::is_banner;
use testimony_engine::{NemesisDraft, Plan, Scenario, quoted};
use testimony_systems::scenario::{announced_in, init_line};

use super::Overrides;
use super::targets::info;
use crate::judge::properties::model_program::process::Process;
use crate::running::{scenario_file, secrets};

/// As long as a run waits for the answer to `init`.
const PATIENCE: Duration = Duration::from_secs(30);
/// A program that prints more before its answer is taken to give none.
const OUTPUT_MAX: u64 = 1 << 16;

/// Starts the draft's client program, if it has one, and records in the draft what it announces. A
/// stored plan stays as it is.
///
/// A mistake in the scenario or in the program is left to the run, which can say more about it.
pub(crate) fn ask_client(draft: &mut Scenario, scenario: Option<&Path>, overrides: &Overrides) {
    let has_program = draft
        .system
        .as_ref()
        .is_some_and(|own| own.client.is_some());
    if !has_program || scenario.is_some_and(scenario_file::is_plan) {
        return;
    }

    let announced = plan_to_ask_with(draft, overrides).and_then(|plan| ask(&plan));
    let silence = (!draft.chooses_calls()).then(BTreeSet::new);
    draft.keys.offered = announced.or(silence);
}

/// A plan that has the scenario's variables and workload.
fn plan_to_ask_with(scenario: &Scenario, overrides: &Overrides) -> Option<Plan> {
    let target = info(scenario).ok()?;
    let mut calm = Scenario {
        seed: Some(0),
        lab: target.lab_for(scenario).map(str::to_owned),
        nemesis: Some(NemesisDraft::only([])),
        ..scenario.clone()
    };
    // A promise or a mix may fit only the workload that the answer will choose.
    let plan = Plan::resolve(calm.clone(), &target).or_else(|_| {
        calm.promise = None;
        calm.isolation = None;
        calm.level = None;
        calm.workload = None;
        Plan::resolve(calm, &target)
    });

    let mut plan = plan.ok()?;
    for assignment in &overrides.variables {
        super::apply_assignment(&mut plan, assignment).ok()?;
    }
    Some(plan)
}

fn ask(plan: &Plan) -> Option<BTreeSet<String>> {
    let mut variables = plan.variables_with(&secrets::look_up(plan).ok()?);
    let words = plan
        .system
        .as_ref()?
        .client
        .as_ref()?
        .command_with(&variables);
    let words = Vec::from_iter(words.iter().map(|word| quoted(word)));
    // The virtual lab copies the project, which this must leave as it is.
    variables.insert("PYTHONDONTWRITEBYTECODE".to_owned(), "1".to_owned());

    // Its standard error may show secrets, which only a run redacts.
    let command = format!("exec 2>/dev/null {}", words.join(" "));
    let (mut ours, theirs) = UnixStream::pair().ok()?;
    let _process = Process::start(&command, None, &variables, theirs.into()).ok()?;
    ours.set_read_timeout(Some(PATIENCE)).ok()?;
    ours.write_all(init_line(plan).as_bytes()).ok()?;

    // A driver may print a banner first.
    let mut lines = BufReader::new(ours.take(OUTPUT_MAX))
        .lines()
        .map_while(Result::ok);
    let answer = lines.find(|line| !line.trim().is_empty() && !is_banner(line.trim()))?;
    announced_in(&answer, plan)
}
