//! Finds out whether a thread only waits in a loop for another thread's write to memory.
//!
//! A spinning thread makes no system call, so it has to be interrupted in real time. But every
//! round of its loop is the same, so it can be brought to the same instruction in every run. Go's
//! sweeper spins like that, several times in a run of etcd. A breakpoint at that instruction finds
//! the loop at once the next time.

use rustix::io::Result;

use crate::kernel::tracee::{Registers, Stop, Tracee};
use crate::machine::Machine;
use crate::machine::stepping::Stepped;
use crate::machine::thread::SpinState;

/// How many instructions are single-stepped to find two rounds of a spin loop. A step takes as long
/// as a system call does.
const STEPS_MAX: usize = 2_000;

/// The flag with which the kernel lets a thread pass the breakpoint that it stands at.
const RESUME_FLAG: u64 = 1 << 16;

/// The observed activity of a thread.
pub(super) enum Activity {
    /// The thread waits in a loop, and is now in the state that is chosen in every run.
    Spins(SpinState),
    Computes,
    /// The thread has stopped for another reason while it was single-stepped.
    Stopped(Stop),
}

/// Steps through a thread's next instructions. It spins if its registers go twice through the same
/// round.
pub(super) fn examine(machine: &mut Machine, thread: Tracee) -> Result<Activity> {
    let mut states = Vec::<SpinState>::new();
    let mut goal = None;
    while goal.is_some() && states.len() < 2 * STEPS_MAX || states.len() < STEPS_MAX {
        let state = match machine.step_instruction(thread)? {
            Stepped::To(registers) => state_of(&registers),
            Stepped::Stopped(stop) => return Ok(Activity::Stopped(stop)),
        };
        // Aim for the loop's smallest register state, which does not depend on where the thread was
        // interrupted.
        if goal.is_none() && states.first() == Some(&state) {
            goal = round_of(&states).and_then(|round| round.iter().min().copied());
        }
        if goal == Some(state) {
            return Ok(Activity::Spins(state));
        }
        states.push(state);
    }
    Ok(Activity::Computes)
}

/// The first half of the states, if the second repeats it.
fn round_of(states: &[SpinState]) -> Option<&[SpinState]> {
    let (first, second) = states.split_at(states.len() / 2);
    (first == second).then_some(first)
}

pub(super) fn state_of(registers: &Registers) -> SpinState {
    [
        registers.rip,
        registers.rsp,
        registers.rbp,
        registers.rax,
        registers.rbx,
        registers.rcx,
        registers.rdx,
        registers.rsi,
        registers.rdi,
        registers.r8,
        registers.r9,
        registers.r10,
        registers.r11,
        registers.r12,
        registers.r13,
        registers.r14,
        registers.r15,
        registers.eflags & !RESUME_FLAG,
    ]
}
