//! `replay --stop-at` in the virtual lab: lists the stopped nodes, and keeps them for a debugger.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use anyhow::anyhow;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use testimony_engine::{NodeName, Plan};

use crate::commands::args::ReplayArguments;
use crate::commands::terminal;
use crate::files::run_folder::RunFolder;
use crate::running::stopping::When;
use crate::running::virtual_lab::runtime::Runtime;
use crate::running::virtual_lab::stopped_run::StoppedRun;
use crate::running::virtual_lab::{VirtualRun, debugger};
use crate::running::{planning, secrets};
use crate::shell::failure::Failure;
use crate::shell::{console, interrupts};

/// How often to check for Ctrl-C while waiting for Enter.
const INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 50_000_000,
};

pub(super) fn show(
    when: &When,
    mut plan: Plan,
    earlier: &RunFolder,
    arguments: &ReplayArguments,
) -> Result<(), Failure> {
    let secrets = secrets::settle(&mut plan)?;
    planning::targets::find_server(&mut plan)?;
    let virtual_run = VirtualRun::prepare(&plan, Some(earlier))?;
    let (run, mut text) = virtual_run.stop_at(when, &arguments.limits)?;
    let mut nodes = plan.node_names();
    let first = run.processes().next().map(|(node, _)| node);
    nodes.sort_by_key(|node| Some(node) != first.as_ref());
    text.extend(nodes.iter().map(|node| describe(&run, node)));
    terminal::answer(&secrets.redact(&text))?;
    match &arguments.exec {
        Some(command) => execute(command, &run, &nodes),
        None => {
            await_enter();
            Ok(())
        }
    }
}

fn describe(run: &StoppedRun, node: &NodeName) -> String {
    let mut text = String::new();
    for (_, process) in run.processes().filter(|(owner, _)| owner == node) {
        text += &format!(
            "  process  {}  {}\n",
            process.process,
            process.command.trim_end()
        );
        let own_tool = Runtime::detect(process.thread).stack_command(process.thread);
        let mut label = "attach";
        for command in own_tool.as_deref().into_iter().chain(["gdb"]) {
            let command = debugger::attached_to(command, process.process, process.thread);
            text += &format!("  {:<9}{command}\n", std::mem::take(&mut label));
        }
    }
    let state = if text.is_empty() { " is down" } else { "" };
    format!(
        "\n{node}{state}\n{text}  data     {}\n",
        run.data(node).display()
    )
}

/// Runs the command of `--exec` on each live node. One success is enough, since only one node may
/// be stopped in the function of interest.
fn execute(command: &str, run: &StoppedRun, nodes: &[NodeName]) -> Result<(), Failure> {
    let mut has_run = false;
    let mut has_succeeded = false;
    for node in nodes {
        let Some((_, process)) = run.processes().find(|(owner, _)| owner == node) else {
            continue;
        };
        // These values are numbers and names of our own, so they need no quotes.
        let command = debugger::attached_to(command, process.process, process.thread)
            .replace("{node}", node.as_str())
            .replace("{data}", &run.data(node).to_string_lossy());
        terminal::answer(&format!("\n--- {node}\n"))?;
        has_run = true;
        match debugger::run(&command, Stdio::inherit(), Duration::MAX)? {
            None => return Err(Failure::Broken(anyhow!("--exec was interrupted on {node}"))),
            Some(status) if status.success() => has_succeeded = true,
            Some(status) => console::warn(&format!("--exec failed on {node} ({status})")),
        }
    }
    let why = match (has_run, has_succeeded) {
        (_, true) => return Ok(()),
        (true, _) => "--exec failed on every node",
        (false, _) => "--exec has not run, since every node is down; stop at another moment",
    };
    Err(Failure::usage(anyhow!(why)))
}

fn await_enter() {
    console::tell("\nattach from another terminal; Enter or Ctrl-C ends the nodes");
    let input = io::stdin();
    let mut byte = [0];
    while interrupts::count() == 0 && byte != *b"\n" {
        if poll(&mut [PollFd::new(&input, PollFlags::IN)], Some(&INTERVAL)) == Ok(1)
            && rustix::io::read(&input, &mut byte) != Ok(1)
        {
            return console::tell("the input is closed, so the nodes end; in a script, use --exec");
        }
    }
}
