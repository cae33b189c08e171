//! Finds the loops in which a thread waits for another one and counts its rounds, as a thread of
//! MongoDB does.
//!
//! The count at which real time interrupts such a thread differs between runs, so the run that
//! finds the loop is lost. It names one instruction of the loop. The next run has a breakpoint
//! there from its start, and lets the other threads run after a fixed number of rounds.

use std::collections::BTreeMap;

use rustix::io::Result;

use crate::kernel::tracee::{Stop, Tracee};
use crate::machine::Machine;
use crate::machine::stepping::Stepped;

/// How many instructions are stepped to see several rounds of a loop.
const STEPS: usize = 8_000;
/// How often a thread is watched after others have run. A thread that stays longer computes.
const LOOKS_MAX: u32 = 20;

/// A loop in which a thread has been interrupted. It may be a wait or a computation.
pub(super) struct Suspect {
    /// How often each instruction of the loop's outermost function was executed.
    outermost: BTreeMap<u64, usize>,
    /// The stack pointer of that function.
    frame: u64,
    looks: u32,
}

/// What stepping has shown of a thread that was interrupted.
pub(super) enum Observed {
    Loop(Suspect),
    NoLoop,
    Stopped(Stop),
}

/// What a thread has done after the others had their turn.
pub(super) enum Sequel {
    Stays,
    /// The thread has left its loop at once, after seconds in it. So it has waited.
    Leaves,
    /// A signal has got in the way.
    Stopped(Stop),
}

/// Steps through a thread's next instructions, to see whether they form a loop.
pub(super) fn observe(machine: &mut Machine, thread: Tracee) -> Result<Observed> {
    let mut path = Vec::with_capacity(STEPS);
    while path.len() < STEPS {
        match machine.step_instruction(thread)? {
            Stepped::To(registers) => path.push(registers),
            Stepped::Stopped(stop) => return Ok(Observed::Stopped(stop)),
        }
    }
    let frame = path.iter().map(|step| step.rsp).max().unwrap_or(0);
    let mut outermost = BTreeMap::new();
    for step in path.iter().filter(|step| step.rsp == frame) {
        *outermost.entry(step.rip).or_default() += 1;
    }
    if outermost.values().any(|count| *count < 2) {
        return Ok(Observed::NoLoop);
    }
    Ok(Observed::Loop(Suspect {
        outermost,
        frame,
        looks: 0,
    }))
}

impl Suspect {
    /// The address of an instruction that each round executes once. The outermost function is the
    /// least likely to be called from elsewhere.
    pub(super) fn address(&self) -> u64 {
        let rarest = self.outermost.iter().min_by_key(|(_, count)| **count);
        rarest.map_or(0, |(address, _)| *address)
    }

    /// Steps the thread at the start of its next turn, to see whether it leaves the loop.
    pub(super) fn look_again(&mut self, machine: &mut Machine, thread: Tracee) -> Result<Sequel> {
        self.looks += 1;
        if self.looks > LOOKS_MAX {
            return Ok(Sequel::Stays);
        }
        for _ in 0..STEPS {
            match machine.step_instruction(thread)? {
                Stepped::To(step) => {
                    if step.rsp >= self.frame && !self.outermost.contains_key(&step.rip) {
                        return Ok(Sequel::Leaves);
                    }
                }
                Stepped::Stopped(Stop::Call) => return Ok(Sequel::Leaves),
                Stepped::Stopped(stop) => return Ok(Sequel::Stopped(stop)),
            }
        }
        Ok(Sequel::Stays)
    }
}
