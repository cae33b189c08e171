//! Single-steps some turns of the nodes' threads, and lists the instructions at which a race can
//! end.
//!
//! A step takes as long as a system call, so a run can afford only a few hundred thousand. They are
//! spread over the run in bursts, each long enough for a whole request. Turns that begin where many
//! others have shown no new code are left out, since most of those are idle loops.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rustix::fs::FileType;
use rustix::io::Result;
use testimony_engine::CodeSample;
use testimony_engine::plan::virtual_lab::CodeAddress;

use super::instruction::{self, Instruction};
use super::splitting;
use crate::kernel::tracee::{Registers, Stop, Tracee};
use crate::kernel::{PAGE_BYTES, WORD_BYTES, page};
use crate::machine::Machine;
use crate::machine::stepping::Stepped;
use crate::terms::Sampling;

/// The most steps of one turn. A longer turn probably computes in a loop.
const TURN_STEPS_MAX: u64 = 20_000;
/// Once the steps are used up, the next burst waits until this many are due, or a third of all.
const BURST_STEPS: u64 = 40_000;
/// After this many turns from one place have shown no new instruction, no more are sampled.
const FRUITLESS_TURNS_MAX: u32 = 40;
/// A store is a candidate if its word was among this many loads before it.
const LOADS_REMEMBERED: usize = 64;
/// Memory this close to the stack pointer is taken for local variables.
const FRAME_BYTES: u64 = 2048;
/// A program counts as compiled at run time if more than one step in this many is in such code.
const GENERATED_SHARE: u64 = 10;

pub(super) struct Sampler {
    size: Sampling,
    /// The real time that the steps may take, and that they have taken.
    time_max: Option<Duration>,
    time: Duration,
    steps: u64,
    generated_steps: u64,
    is_in_burst: bool,
    /// Whether a breakpoint has fired, once one was tried.
    has_debug_registers: Option<bool>,
    turns: u64,
    turn: Option<Turn>,
    /// How many turns in a row from each place have shown no new instruction.
    fruitless_turns: BTreeMap<TurnStart, u32>,
    code: BTreeMap<Location, Decoded>,
    /// Every instruction that was seen in any process.
    seen: BTreeSet<CodeAddress>,
    /// The number of the first turn that used each word. `None` once another turn has used it too.
    users: BTreeMap<Location, Option<u64>>,
    atomics: BTreeSet<CodeAddress>,
    /// The stores that followed a load of the same word, with these words.
    updates: BTreeMap<CodeAddress, BTreeSet<Location>>,
}

/// An address in a process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Location {
    process: Tracee,
    address: u64,
}

/// Where a turn begins. All reads begin in one function of libc, so the depth of the stack tells
/// their callers apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct TurnStart {
    address: u64,
    stack_in_page: u64,
}

/// The turn that is being sampled.
struct Turn {
    start: TurnStart,
    process: Tracee,
    steps: u64,
    /// The words that the thread has loaded last.
    loads: VecDeque<u64>,
}

struct Decoded {
    at: CodeAddress,
    instruction: Instruction,
}

impl Sampler {
    pub(super) fn new(size: Sampling, time_max: Option<Duration>) -> Self {
        Sampler {
            size,
            time_max,
            time: Duration::ZERO,
            steps: 0,
            generated_steps: 0,
            is_in_burst: true,
            has_debug_registers: None,
            turns: 0,
            turn: None,
            fruitless_turns: BTreeMap::new(),
            code: BTreeMap::new(),
            seen: BTreeSet::new(),
            users: BTreeMap::new(),
            atomics: BTreeSet::new(),
            updates: BTreeMap::new(),
        }
    }

    /// Decides whether this turn is sampled. `searched_for` is absent if no turn may be.
    pub(super) fn begin_turn(
        &mut self,
        machine: &Machine,
        thread: Tracee,
        searched_for: Option<u64>,
    ) -> Result<()> {
        self.turn = None;
        let (Some(time), Some(record)) = (searched_for, machine.threads.get(&thread)) else {
            return Ok(());
        };

        // Steps are spent in bursts that are long enough for a whole request. A burst lasts until
        // no step is left.
        let steps_left = self.steps_due(time).saturating_sub(self.steps);
        let burst = BURST_STEPS.min(self.affordable_steps() / 3);
        self.is_in_burst = steps_left > burst || (self.is_in_burst && steps_left > 0);
        if !self.is_in_burst
            || self.has_debug_registers == Some(false)
            || !can_race(machine, thread, record.process)
        {
            return Ok(());
        }

        // A place from which many turns have shown no new code is probably an idle loop. A turn
        // counts as fruitless until it shows some.
        let registers = thread.registers()?;
        let start = TurnStart {
            address: registers.rip,
            stack_in_page: registers.rsp % PAGE_BYTES,
        };
        let fruitless = self.fruitless_turns.entry(start).or_default();
        if *fruitless >= FRUITLESS_TURNS_MAX {
            return Ok(());
        }
        *fruitless += 1;

        self.turns += 1;
        self.turn = Some(Turn {
            start,
            process: record.process,
            steps: 0,
            loads: VecDeque::new(),
        });
        Ok(())
    }

    /// How many steps the whole sample can make in its time, at the pace so far.
    fn affordable_steps(&self) -> u64 {
        // The clock is coarse, so the first steps say little about the pace.
        let Some(time_max) = self.time_max.filter(|time_max| self.time > *time_max / 10) else {
            return self.size.steps;
        };
        let steps =
            u128::from(self.steps).saturating_mul(time_max.as_nanos()) / self.time.as_nanos();
        u64::try_from(steps)
            .unwrap_or(u64::MAX)
            .min(self.size.steps)
    }

    /// How many steps may have been made after `time`. A short plan may make all its calls at once,
    /// so a third is due from the start.
    fn steps_due(&self, time: u64) -> u64 {
        let all = u128::from(self.affordable_steps());
        let over = self.size.over.as_nanos().max(1);
        let due = all / 3 + (all * 2 / 3).saturating_mul(u128::from(time).min(over)) / over;
        u64::try_from(due).unwrap_or(u64::MAX)
    }

    pub(super) fn step(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        on_step: &dyn Fn() -> Duration,
    ) -> Result<Option<Stop>> {
        let Some(mut turn) = self.turn.take() else {
            return Ok(None);
        };

        let mut last_step = None;
        while turn.steps < TURN_STEPS_MAX {
            turn.steps += 1;
            self.steps += 1;
            let now = on_step();
            self.time += now - last_step.unwrap_or(now);
            last_step = Some(now);

            let registers = match machine.step_instruction(thread)? {
                Stepped::To(registers) => registers,
                Stepped::Stopped(stop) => {
                    // The turn may go on once the caller has handled the stop.
                    self.turn = Some(turn);
                    return Ok(Some(stop));
                }
            };

            // The first step also finds out whether breakpoints fire on this machine.
            if self.has_debug_registers.is_none() {
                let missed = machine.try_breakpoint(thread, registers.rip)?;
                self.has_debug_registers = Some(missed.is_none());
                if missed.is_some() {
                    return Ok(missed);
                }
            }

            self.note_instruction(machine, thread, &mut turn, &registers)?;
        }
        Ok(None)
    }

    /// Notes the instruction that the thread is about to execute.
    fn note_instruction(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        turn: &mut Turn,
        registers: &Registers,
    ) -> Result<()> {
        if (page::ADDRESS..page::ADDRESS + PAGE_BYTES).contains(&registers.rip) {
            // This is the box's own code for reading the clock.
            return Ok(());
        }

        let location = Location {
            process: turn.process,
            address: registers.rip,
        };
        let Decoded { at, instruction } = match self.code.entry(location) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => {
                let decoded = decode_at(machine, thread, registers.rip)?;
                if self.seen.insert(decoded.at.clone()) {
                    self.fruitless_turns.insert(turn.start, 0);
                }
                unknown.insert(decoded)
            }
        };
        // Code without a file was compiled at run time.
        if at.file.is_empty() {
            self.generated_steps += 1;
            return Ok(());
        }

        let address = match instruction {
            Instruction::Load(operand)
            | Instruction::Store(operand)
            | Instruction::Update(operand) => operand.address(registers),
            Instruction::Atomic => {
                self.atomics.insert(at.clone());
                return Ok(());
            }
            Instruction::Other => return Ok(()),
        };
        let Some(address) = address else {
            return Ok(());
        };
        // Memory close to the stack pointer is taken for local variables.
        if address.abs_diff(registers.rsp) < FRAME_BYTES {
            return Ok(());
        }

        // A word that a second turn uses is shared, and has no single user any more.
        let word = Location {
            process: turn.process,
            address: address - address % WORD_BYTES,
        };
        let user = self.users.entry(word).or_insert(Some(self.turns));
        if *user != Some(self.turns) {
            *user = None;
        }

        // A store after a load of the same word is an update, which a race could lose.
        if matches!(instruction, Instruction::Load(_)) {
            turn.loads.push_front(word.address);
            turn.loads.truncate(LOADS_REMEMBERED);
            return Ok(());
        }
        let has_loaded =
            matches!(instruction, Instruction::Update(_)) || turn.loads.contains(&word.address);
        if has_loaded && !is_of_libc(at) {
            self.updates.entry(at.clone()).or_default().insert(word);
        }
        Ok(())
    }

    pub(super) fn finish(self) -> CodeSample {
        // A word that only one turn has used is no state that two requests share.
        let is_shared = |word: &Location| self.users.get(word) == Some(&None);
        let mut candidates = self.atomics.clone();
        for (store, words) in &self.updates {
            if words.iter().any(is_shared) {
                candidates.insert(store.clone());
            }
        }
        let mut sample = CodeSample::default();
        sample.candidates = Vec::from_iter(candidates);
        sample.has_generated_code = self.generated_steps * GENERATED_SHARE > self.steps;
        sample.lacks_debug_registers = self.has_debug_registers == Some(false);
        sample
    }
}

/// Whether an instruction belongs to libc. Most of the stores that a C server passes are there, in
/// `malloc` and `printf`, which guard their own state.
fn is_of_libc(instruction: &CodeAddress) -> bool {
    let name = instruction.file.rsplit('/').next().unwrap_or_default();
    name.starts_with("libc.so") || name.starts_with("ld-")
}

/// Whether the thread belongs to a server with other threads. A process whose input is a pipe is a
/// client program.
fn can_race(machine: &Machine, thread: Tracee, process: Tracee) -> bool {
    let threads = machine.threads.values();
    let has_siblings = threads.filter(|other| other.process == process).count() > 1;
    let input = rustix::fs::stat(format!("/proc/{}/fd/0", thread.0));
    let is_client =
        input.is_ok_and(|input| FileType::from_raw_mode(input.st_mode) == FileType::Fifo);
    has_siblings && !is_client
}

fn decode_at(machine: &mut Machine, thread: Tracee, address: u64) -> Result<Decoded> {
    let instruction = match instruction::read(thread, address) {
        Instruction::Update(operand) if !splitting::may_split(machine, thread)? => {
            Instruction::Store(operand)
        }
        instruction => instruction,
    };
    Ok(Decoded {
        at: machine.mappings(thread)?.instruction_at(address),
        instruction,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_machine_makes_fewer_steps_in_the_same_time() {
        let size = Sampling {
            steps: 400_000,
            over: Duration::from_secs(5),
        };
        let mut sampler = Sampler::new(size, Some(Duration::from_secs(10)));
        assert_eq!(sampler.affordable_steps(), 400_000);

        sampler.time = Duration::from_secs(2);
        for (made, affordable) in [(12_000, 60_000), (60_000, 300_000), (120_000, 400_000)] {
            sampler.steps = made;
            assert_eq!(sampler.affordable_steps(), affordable);
        }
    }
}
