//! Hands the programs of a stopped run over to debuggers. A thread can have only one tracer, so the
//! supervisor lets go of them, and has the kernel keep them stopped.

use rustix::io::Result;

use super::Supervisor;
use crate::kernel::tracee::Tracee;
use crate::machine::call::Cause;
use crate::machine::thread::Thread;
use crate::terms::landmarks::{Breakpoint, Standstill, StoppedProcess};
use crate::terms::requests::Host;

impl Supervisor {
    /// Detaches from the programs on the hosts, and lists them. Their ids are those inside the box,
    /// which only the caller can translate.
    pub(super) fn hand_over(&mut self) -> Result<Standstill> {
        // A debugger sets breakpoints of its own.
        let all_threads: Vec<Tracee> = self.machine.threads.keys().copied().collect();
        for thread in all_threads {
            self.machine.set_breakpoints(thread, &[])?;
        }

        let machine = &self.machine;
        let survey = &mut self.survey;
        let focus = match survey.breakpoint {
            Some(Breakpoint::Point(_)) => survey.reached_by,
            _ => None,
        };
        let mut threads: Vec<_> = machine
            .threads
            .iter()
            .filter(|(_, thread)| {
                thread.host != Host::FIRST && thread.process != machine.first_process
            })
            .collect();
        // The thread at the breakpoint comes first, and then those of servers.
        threads.sort_by_key(|(number, thread)| {
            let serves = survey.servers.contains(&thread.process);
            (Some(**number) != focus, !serves, thread.host)
        });

        // Each process is listed once, with its first thread in that order.
        let mut processes = Vec::<StoppedProcess>::new();
        let mut stopped = Vec::new();
        for (number, thread) in threads {
            let is_listed = processes
                .iter()
                .any(|listed| listed.process == thread.process.0);
            if !is_listed {
                processes.push(StoppedProcess {
                    host: thread.host,
                    process: thread.process.0,
                    thread: number.0,
                    command: number.proc("cmdline").replace('\0', " "),
                });
            }
            if can_stop(thread) {
                let has_stopped_sibling = stopped.contains(&thread.process);
                release(*number, has_stopped_sibling)?;
                stopped.push(thread.process);
            }
        }

        Ok(Standstill {
            point: survey.point,
            landmarks: std::mem::take(&mut survey.landmarks),
            processes,
        })
    }
}

/// Whether the thread can be left stopped. The parent of a `vfork` would sleep where no signal
/// stops it, and a debugger would hang.
fn can_stop(thread: &Thread) -> bool {
    let cause = thread.wait.as_ref().map(|wait| &wait.cause);
    !matches!(cause, Some(Cause::Vfork(_)))
}

/// Detaches from a thread, which then stops before its next instruction.
fn release(thread: Tracee, has_stopped_sibling: bool) -> Result<()> {
    // Cancel the thread's pending system call and block its signals. The kernel would otherwise
    // carry out both at the detach.
    let mut registers = thread.call_registers()?;
    registers.orig_rax = u64::MAX;
    thread.set_call_registers(registers)?;
    thread.block_signals()?;
    // One signal stops the whole process. A second would stay pending, and surprise the debugger.
    if !has_stopped_sibling {
        thread.interrupt(libc::SIGSTOP)?;
    }
    thread.detach()?;
    let is_moving = |state: String| !matches!(state.as_str(), "T" | "Z");
    while thread.stat_field(3).is_some_and(is_moving) {
        std::thread::yield_now();
    }
    Ok(())
}
