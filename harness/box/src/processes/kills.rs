//! Handles the calls that send signals. `SIGSTOP` is emulated: the scheduler skips the stopped
//! process.

use libc::{SIGCONT, SIGKILL, SIGSTOP};
use rustix::io::Result;
use testimony_engine::plan::virtual_lab::Difference;

use super::children::{group_of, tell_parent};
use crate::kernel::tracee::Tracee;
use crate::machine::Machine;
use crate::machine::call::{Answer, Call, Reply};
use crate::machine::descriptor::process_of;
use crate::machine::signals::{Signals, set_of};
use crate::machine::thread::Change;

/// Answers `kill` and the other calls that send a signal, and updates the scheduler for each
/// receiver. Signal 0 only tests whether a process exists.
pub(crate) fn kill(machine: &mut Machine, call: &mut Call) -> Answer {
    let signal = match call.number {
        libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo => call.int(2),
        _ => call.int(1),
    };
    let receivers = receivers(machine, call)?;
    if receivers.is_empty() || signal == 0 {
        return Ok(Reply::Kernel);
    }

    // The supervisor carries out these three signals itself. The kernel sends all others.
    if !matches!(signal, SIGKILL | SIGSTOP | SIGCONT) {
        machine.execute(call)?;
    }

    for process in receivers {
        match signal {
            SIGKILL => kill_and_reap(machine, process),
            SIGSTOP => set_stopped(machine, process, true),
            SIGCONT => resume(machine, process),
            _ => wake_for_signal(machine, process, signal),
        }
    }
    Reply::DONE
}

/// Kills a process and reaps it at once, so that the sockets of several processes close in order.
fn kill_and_reap(machine: &mut Machine, process: Tracee) {
    if process.kill(SIGKILL).is_ok() {
        machine.reap();
    }
}

/// Wakes the threads that can take a signal that the kernel has sent. A stop by a terminal's signal
/// is not emulated, so it is recorded as a difference from Linux.
fn wake_for_signal(machine: &mut Machine, process: Tracee, signal: i32) {
    let is_terminal_stop = matches!(signal, libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU);
    if is_terminal_stop && Signals::read(process).has_default_action(signal) {
        machine.journal.note_difference(Difference::TerminalStop);
    }
    machine.wake_signal_receivers(process);
}

fn set_stopped(machine: &mut Machine, process: Tracee, is_stopped: bool) {
    if machine.set_stopped(process, is_stopped) {
        let change = if is_stopped {
            Change::Stopped
        } else {
            Change::Continued
        };
        // This fails for an orphan, whose parent is the supervisor.
        let _ = tell_parent(machine, process, change);
    }
}

fn resume(machine: &mut Machine, process: Tracee) {
    set_stopped(machine, process, false);
    if Signals::read(process).caught & set_of(SIGCONT) != 0 && process.kill(SIGCONT).is_ok() {
        machine.wake_signal_receivers(process);
    }
}

/// The processes that get the signal and still run.
fn receivers(machine: &mut Machine, call: &Call) -> Result<Vec<Tracee>> {
    let target = match call.number {
        libc::SYS_pidfd_send_signal => process_of(&*machine.descriptor(call, call.int(0))?),
        libc::SYS_kill => Some(call.int(0)),
        _ => Some(call.int(0)).filter(|target| *target > 0),
    };
    let all = machine.processes.keys().copied();
    let members = |group| {
        all.clone()
            .filter(|process| group_of(*process) == group)
            .collect()
    };
    Ok(match target {
        None => Vec::new(),
        Some(-1) => all.filter(|process| *process != call.process).collect(),
        Some(0) => members(group_of(call.process)),
        Some(group @ ..0) => members(Some(group.saturating_neg())),
        Some(id) => {
            let owner = machine
                .threads
                .get(&Tracee(id))
                .map(|thread| thread.process);
            all.filter(|process| *process == owner.unwrap_or(Tracee(id)))
                .collect()
        }
    })
}
