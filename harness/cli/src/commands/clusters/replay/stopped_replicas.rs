//! `replay --stop-at` in the simulator: prints the state of each replica.

use std::fs;

use anyhow::anyhow;
use testimony_engine::finding::{Finding, FindingKind};
use testimony_engine::{Nanos, NodeName, Plan, ProcessId};
use testimony_sim::{Breakpoint, Simulator, Standstill, StoppedReplica};

use crate::commands::args::ReplayArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::running::simulation;
use crate::running::stopping::{self, Occasion, RecordedAnswer, When};
use crate::shell::console;
use crate::shell::failure::Failure;

/// The longest dump of a replica's disk that is always printed. A longer one holds a whole log, and
/// may need `--verbose`.
const DISK_BYTES: usize = 600;

pub(super) fn show(
    when: &When,
    plan: &Plan,
    earlier: &RunFolder,
    arguments: &ReplayArguments,
) -> Result<(), Failure> {
    if arguments.exec.is_some() {
        let why = anyhow!("--exec needs processes, and the simulator starts none");
        let hint = "without --exec, the state of each replica is printed";
        return Err(Failure::usage_with_hint(why, Some(hint)));
    }
    let (_place, folder) = stopping::scratch(plan)?;
    let end = simulation::perform(Simulator::BUNDLED, plan, &folder)?;
    let is_same = |name| fs::read(folder.file(name)).ok() == fs::read(earlier.file(name)).ok();
    console::tell(if is_same("history.jsonl") && is_same("status.jsonl") {
        "the same run as recorded, byte for byte"
    } else {
        "warning: this is not the recorded run: its files or Testimony have changed\n\
             --stop-at takes its finding and its numbers from this replay"
    });
    let length = end.costs.as_ref().map_or(Nanos::ZERO, |costs| costs.length);
    let (standstill, words) = stop(
        when.find(&folder, Ok(end), &arguments.limits)?,
        plan,
        length,
    )?;
    terminal::answer(&stopping::headline(standstill.time, &words))?;
    standstill.replicas.iter().try_for_each(print)
}

/// Simulates the plan up to `occasion`. Returns the replicas' states there, and a description of
/// that moment.
fn stop(
    occasion: Occasion,
    plan: &Plan,
    run_length: Nanos,
) -> Result<(Standstill, String), Failure> {
    match occasion {
        Occasion::Time(time, description) => Ok((state_at(time, plan, run_length)?, description)),
        Occasion::Answer(answer) => stop_at_answer(&answer, plan, run_length),
        Occasion::Log(node, text) => stop_before_log(node.as_ref(), &text, plan),
        Occasion::Found(finding) => stop_at_finding(&finding, plan, run_length),
        Occasion::Hold(_) => Err(stopping::no_hold()),
    }
}

/// Stops just before a node sends `answer`, or else when the client receives it.
fn stop_at_answer(
    answer: &RecordedAnswer,
    plan: &Plan,
    run_length: Nanos,
) -> Result<(Standstill, String), Failure> {
    let process = ProcessId(answer.operation.process);
    let span = [Nanos(answer.operation.called), answer.returned];
    if let Some(state) = simulate_until(Breakpoint::Answer(process, span), plan)? {
        return Ok((state, answer.before_sending()));
    }
    let state = state_at(answer.returned, plan, run_length)?;
    Ok((state, answer.at_return()))
}

/// Stops just before `text` is logged by `node`, or by any node if none is given.
fn stop_before_log(
    node: Option<&NodeName>,
    text: &str,
    plan: &Plan,
) -> Result<(Standstill, String), Failure> {
    let breakpoint = Breakpoint::Log(node.cloned(), text.to_owned());
    let Some(state) = simulate_until(breakpoint, plan)? else {
        return Err(stopping::never_logged(node, text));
    };
    let name = state.node.as_ref().map_or("a node", |node| node.as_str());
    let description = format!("before {name} logs {text:?}");
    Ok((state, description))
}

/// Stops where the replicas' states best show `finding`.
fn stop_at_finding(
    finding: &Finding,
    plan: &Plan,
    run_length: Nanos,
) -> Result<(Standstill, String), Failure> {
    // Stop before a crash, which destroys the node's state.
    if finding.kind == FindingKind::Crash {
        let state = state_at(finding.time, plan, run_length)?;
        return Ok((state, format!("before the crash: {}", finding.text)));
    }

    // Any other finding shows in the state after its event, or in the last state if it was made
    // after the run's end.
    let just_after = Nanos(finding.time.min(run_length).0 + 1);
    let state = state_at(just_after, plan, run_length)?;
    Ok((state, stopping::at_finding(finding)))
}

/// Simulates the plan up to `time`. Fails if the run ends first.
fn state_at(time: Nanos, plan: &Plan, run_length: Nanos) -> Result<Standstill, Failure> {
    simulate_until(Breakpoint::Time(time), plan)?.ok_or_else(|| stopping::beyond(time, run_length))
}

/// Simulates the plan up to `breakpoint`. Returns `None` if the run never reaches it.
fn simulate_until(breakpoint: Breakpoint, plan: &Plan) -> Result<Option<Standstill>, Failure> {
    testimony_sim::run_to(breakpoint, plan).map_err(|error| Failure::Broken(error.into()))
}

/// Prints a stopped replica's role and progress (its view), its state machine and its disk.
fn print(replica: &StoppedReplica) -> Result<(), Failure> {
    let view = replica
        .view
        .and_then(|view| serde_json::to_string(&view).ok());
    let long_disk = disk_too_long_to_print(replica);
    let disk = match long_disk {
        Some(disk) => Some(format!("{} bytes, which --verbose shows", disk.len())),
        None => replica.disk.clone(),
    };

    let mut text = heading(replica);
    for (label, content) in [("view", &view), ("store", &replica.store), ("disk", &disk)] {
        if let Some(content) = content {
            text += &format!("  {label:<6} {content}\n");
        }
    }
    terminal::answer(&text)?;
    if let Some(disk) = long_disk {
        console::detail(disk);
    }
    Ok(())
}

/// The line above a replica's state, such as "n1 is paused".
fn heading(replica: &StoppedReplica) -> String {
    let status = match replica.view {
        None => " is down",
        Some(_) if replica.is_paused => " is paused",
        Some(_) => "",
    };
    format!("\n{}{status}\n", replica.node)
}

/// The contents of the replica's disk, if only `--verbose` should show them.
fn disk_too_long_to_print(replica: &StoppedReplica) -> Option<&str> {
    // Always print the disk of a live replica without a state machine, such as a register's, since
    // only the disk shows its values.
    if replica.view.is_some() && replica.store.is_none() {
        return None;
    }
    replica
        .disk
        .as_deref()
        .filter(|disk| disk.len() > DISK_BYTES)
}
