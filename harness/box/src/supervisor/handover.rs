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
    /// Detaches from the programs under test and leaves them stopped, so that a debugger can
    /// attach. Lists their processes, the most relevant first. The ids are those inside the box,
    /// which only the caller can translate.
    pub(super) fn detach_for_debugger(&mut self) -> Result<Standstill> {
        // Clear our breakpoints, because a debugger sets its own.
        let all_threads: Vec<Tracee> = self.machine.threads.keys().copied().collect();
        for thread in all_threads {
            self.machine.set_breakpoints(thread, &[])?;
        }

        let mut processes = Vec::new();
        let mut stopped = Vec::new();
        for (&thread_id, thread) in self.threads_by_relevance() {
            list_process_once(&mut processes, thread_id, thread);
            if can_stop(thread) {
                let has_stopped_sibling = stopped.contains(&thread.process);
                detach_stopped(thread_id, has_stopped_sibling)?;
                stopped.push(thread.process);
            }
        }

        Ok(Standstill {
            point: self.survey.point,
            landmarks: std::mem::take(&mut self.survey.landmarks),
            processes,
        })
    }

    /// Lists the threads of the programs under test, which excludes those of the harness.
    fn threads_by_relevance(&self) -> Vec<(&Tracee, &Thread)> {
        let machine = &self.machine;
        let survey = &self.survey;
        let focus = match survey.breakpoint {
            Some(Breakpoint::Point(_)) => survey.thread_at_breakpoint,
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
        threads
    }
}

/// Adds a thread's process to the list, unless it is there already with another thread.
fn list_process_once(processes: &mut Vec<StoppedProcess>, thread_id: Tracee, thread: &Thread) {
    let process = thread.process.0;
    if processes.iter().any(|listed| listed.process == process) {
        return;
    }
    processes.push(StoppedProcess {
        host: thread.host,
        process,
        thread: thread_id.0,
        command: thread_id.proc("cmdline").replace('\0', " "),
    });
}

/// Whether the thread can be left stopped. The parent of a `vfork` would sleep where no signal
/// stops it, and a debugger would hang.
fn can_stop(thread: &Thread) -> bool {
    let cause = thread.wait.as_ref().map(|wait| &wait.cause);
    !matches!(cause, Some(Cause::Vfork(_)))
}

/// Detaches from a thread, which then stops before its next instruction.
fn detach_stopped(thread: Tracee, has_stopped_sibling: bool) -> Result<()> {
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
