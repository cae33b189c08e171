//! `replay --stop-at` in the simulator: prints the state of each replica.

use std::fs;

use anyhow::anyhow;
use testimony_engine::finding::FindingKind;
use testimony_engine::{Nanos, ProcessId, RunSpec};
use testimony_sim::{Breakpoint, Simulator, Standstill, StoppedReplica};

use crate::commands::args::ReplayArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::running::simulation;
use crate::running::stopping::{self, Occasion, When};
use crate::shell::console;
use crate::shell::failure::Failure;

/// The longest dump of a replica's disk that is always printed. A longer one holds a whole log, and
/// may need `--verbose`.
const DISK_BYTES: usize = 600;

pub(super) fn show(
    when: &When,
    plan: &RunSpec,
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
    plan: &RunSpec,
    length: Nanos,
) -> Result<(Standstill, String), Failure> {
    let run_to = |breakpoint| {
        testimony_sim::run_to(breakpoint, plan).map_err(|error| Failure::Broken(error.into()))
    };
    let at = |time| run_to(Breakpoint::Time(time))?.ok_or_else(|| stopping::beyond(time, length));

    Ok(match occasion {
        Occasion::Time(time, words) => (at(time)?, words),
        Occasion::Answer(answer) => {
            let process = ProcessId(answer.operation.process);
            let span = [Nanos(answer.operation.called), answer.returned];
            match run_to(Breakpoint::Answer(process, span))? {
                Some(standstill) => (standstill, answer.before_sending()),
                None => (at(answer.returned)?, answer.at_return()),
            }
        }
        Occasion::Log(node, text) => {
            let Some(found) = run_to(Breakpoint::Log(node.clone(), text.clone()))? else {
                return Err(stopping::never_logged(node.as_ref(), &text));
            };
            let node = found.node.as_ref().map_or("a node", |node| node.as_str());
            let words = format!("before {node} logs {text:?}");
            (found, words)
        }
        Occasion::Hold(_) => return Err(stopping::no_hold()),
        // Stop before a crash, which destroys the node's state. Any other finding shows in the
        // state after its event, or in the last state if it was made after the run's end.
        Occasion::Found(finding) if finding.kind == FindingKind::Crash => (
            at(finding.time)?,
            format!("before the crash: {}", finding.text),
        ),
        Occasion::Found(finding) => (
            at(Nanos(finding.time.min(length).0 + 1))?,
            stopping::at_finding(&finding),
        ),
    })
}

/// Prints the state of a stopped replica. A long disk is usually shown only with `--verbose`.
fn print(replica: &StoppedReplica) -> Result<(), Failure> {
    let state = match replica.view {
        None => " is down",
        Some(_) if replica.is_paused => " is paused",
        Some(_) => "",
    };
    let view = replica
        .view
        .and_then(|view| serde_json::to_string(&view).ok());

    // Always print the disk of a live replica without a state machine, such as a register's, since
    // only the disk shows its values.
    let may_omit_disk = replica.store.is_some() || replica.view.is_none();
    let long_disk = replica
        .disk
        .as_ref()
        .filter(|disk| may_omit_disk && disk.len() > DISK_BYTES);
    let disk = match long_disk {
        Some(disk) => Some(format!("{} bytes, which --verbose shows", disk.len())),
        None => replica.disk.clone(),
    };

    let mut text = format!("\n{}{state}\n", replica.node);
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
