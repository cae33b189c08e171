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
const TURNS_WITHOUT_NEW_CODE_MAX: u32 = 40;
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
    jit_steps: u64,
    is_in_sampling_burst: bool,
    /// Whether a breakpoint has fired, once one was tried.
    has_debug_registers: Option<bool>,
    turn_number: u64,
    turn_to_sample: Option<SampledTurn>,
    code: SeenCode,
    word_usage: WordUsage,
    atomics: BTreeSet<CodeAddress>,
    /// The stores that followed a load of the same word, with these words.
    writes_after_reads: BTreeMap<CodeAddress, BTreeSet<Location>>,
}

/// Tracks which words of memory more than one turn has used.
#[derive(Default)]
struct WordUsage {
    /// The number of the first turn that used each word. `None` once another turn has used it too.
    sole_user_turn: BTreeMap<Location, Option<u64>>,
}

impl WordUsage {
    fn record(&mut self, word: Location, turn: u64) {
        let user = self.sole_user_turn.entry(word).or_insert(Some(turn));
        if *user != Some(turn) {
            *user = None;
        }
    }

    fn is_shared(&self, word: &Location) -> bool {
        self.sole_user_turn.get(word) == Some(&None)
    }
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
struct SampledTurn {
    start: TurnStart,
    process: Tracee,
    steps: u64,
    /// The words that the thread has loaded last.
    recent_loads: VecDeque<u64>,
}

struct Decoded {
    code_address: CodeAddress,
    instruction: Instruction,
}

impl Sampler {
    pub(super) fn new(size: Sampling, time_max: Option<Duration>) -> Self {
        Sampler {
            size,
            time_max,
            time: Duration::ZERO,
            steps: 0,
            jit_steps: 0,
            is_in_sampling_burst: true,
            has_debug_registers: None,
            turn_number: 0,
            turn_to_sample: None,
            code: SeenCode::default(),
            word_usage: WordUsage::default(),
            atomics: BTreeSet::new(),
            writes_after_reads: BTreeMap::new(),
        }
    }

    /// Decides whether to single-step the thread during the turn (time slice) that it now begins,
    /// to find instructions that may race. If so, sets `self.turn_to_sample`.
    ///
    /// `search_time` is how long the run has searched for races, or `None` if this thread is
    /// exempt.
    pub(super) fn begin_turn(
        &mut self,
        machine: &Machine,
        thread: Tracee,
        search_time: Option<u64>,
    ) -> Result<()> {
        self.turn_to_sample = None;
        let Some(search_time) = search_time else {
            return Ok(());
        };
        let Some(thread_state) = machine.threads.get(&thread) else {
            return Ok(());
        };

        // Single-stepping is slow, so do it only in bursts, and only where a race can be provoked.
        self.update_burst(search_time);
        let may_have_breakpoints = self.has_debug_registers.unwrap_or(true);
        let process = thread_state.process;
        if self.is_in_sampling_burst && may_have_breakpoints && can_race(machine, thread, process) {
            self.sample_turn_unless_idle(process, &thread.registers()?);
        }
        Ok(())
    }

    /// Chooses the turn that begins with these registers for sampling, unless many turns in a row
    /// from the same place have shown no new code. Those are probably an idle loop.
    fn sample_turn_unless_idle(&mut self, process: Tracee, registers: &Registers) {
        let start = TurnStart {
            address: registers.rip,
            stack_in_page: registers.rsp % PAGE_BYTES,
        };
        let turn_count = self.code.turns_without_new_code.entry(start).or_default();
        if *turn_count >= TURNS_WITHOUT_NEW_CODE_MAX {
            return;
        }
        *turn_count += 1;

        self.turn_number += 1;
        self.turn_to_sample = Some(SampledTurn {
            start,
            process,
            steps: 0,
            recent_loads: VecDeque::new(),
        });
    }

    /// Starts or ends a burst of sampling. Steps are saved up until they suffice for a whole
    /// request, and the burst then lasts until none is left.
    fn update_burst(&mut self, search_time: u64) {
        let steps_left = self.steps_due(search_time).saturating_sub(self.steps);
        let burst_steps = BURST_STEPS.min(self.affordable_steps() / 3);
        if steps_left > burst_steps {
            self.is_in_sampling_burst = true;
        } else if steps_left == 0 {
            self.is_in_sampling_burst = false;
        }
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

    /// Single-steps a thread and records each instruction, if its turn (time slice) was chosen for
    /// sampling. Later runs set breakpoints on the recorded instructions to provoke data races.
    /// `heartbeat` tells the watchdog that the thread is not stuck, and returns the real time.
    ///
    /// Returns the ptrace stop that ended the stepping, such as a system call, or `None` if the
    /// thread is to run on at full speed.
    pub(super) fn step(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        heartbeat: &dyn Fn() -> Duration,
    ) -> Result<Option<Stop>> {
        let Some(mut turn) = self.turn_to_sample.take() else {
            return Ok(None);
        };

        let mut last_step_at = None;
        while turn.steps < TURN_STEPS_MAX {
            turn.steps += 1;
            let now = heartbeat();
            self.charge_step_to_budget(now, last_step_at);
            last_step_at = Some(now);

            let registers = match machine.step_instruction(thread)? {
                Stepped::To(registers) => registers,
                Stepped::Stopped(stop) => {
                    // Keep the turn, because it may go on once the caller has handled the stop.
                    self.turn_to_sample = Some(turn);
                    return Ok(Some(stop));
                }
            };

            // The sample is useless without hardware breakpoints, so try one. If they do not work,
            // the thread runs past it and stops elsewhere, which ends the sampling.
            if let Some(unexpected_stop) =
                self.test_breakpoints_once(machine, thread, &registers)?
            {
                return Ok(Some(unexpected_stop));
            }

            self.note_instruction(machine, thread, &mut turn, &registers)?;
        }
        Ok(None)
    }

    /// Counts a step and the real time since the last one.
    fn charge_step_to_budget(&mut self, now: Duration, last_step_at: Option<Duration>) {
        self.steps += 1;
        if let Some(previous) = last_step_at {
            self.time += now - previous;
        }
    }

    /// Finds out whether hardware breakpoints fire on this machine, unless that is known. If the
    /// thread runs past the trial breakpoint, returns the stop that it has reached instead.
    fn test_breakpoints_once(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        registers: &Registers,
    ) -> Result<Option<Stop>> {
        if self.has_debug_registers.is_some() {
            return Ok(None);
        }
        let unexpected_stop = machine.try_breakpoint(thread, registers.rip)?;
        self.has_debug_registers = Some(unexpected_stop.is_none());
        Ok(unexpected_stop)
    }

    /// Records the instruction that a thread is about to execute, if it may be part of a data race:
    /// an atomic instruction, or the write of a read-modify-write such as `count += 1`.
    /// `turn` holds the recent reads of the thread's current time slice.
    fn note_instruction(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        turn: &mut SampledTurn,
        registers: &Registers,
    ) -> Result<()> {
        // The clock's code is ours, and no part of the program under test.
        if is_virtual_clock_code(registers.rip) {
            return Ok(());
        }

        let decoded = self.code.decode(machine, thread, turn, registers.rip)?;
        let code_address = &decoded.code_address;
        let instruction = &decoded.instruction;

        // A later run could not find JIT-compiled code in any file, so only count it.
        let is_jit_compiled = code_address.file.is_empty();
        if is_jit_compiled {
            self.jit_steps += 1;
            return Ok(());
        }

        if matches!(instruction, Instruction::Atomic) {
            self.atomics.insert(code_address.clone());
            return Ok(());
        }

        // Only shared memory can race, so track which time slices touch each word of memory.
        let Some(word) = accessed_word(instruction, registers, turn.process) else {
            return Ok(());
        };
        self.word_usage.record(word, self.turn_number);

        // A race can lose a write that follows a read. Skip libc, which guards its own state.
        if matches!(instruction, Instruction::Load(_)) {
            turn.remember_read(word);
        } else if turn.is_write_after_read(instruction, word) && !is_of_libc(code_address) {
            let words = self.writes_after_reads.entry(code_address.clone());
            words.or_default().insert(word);
        }
        Ok(())
    }

    pub(super) fn finish(self) -> CodeSample {
        // A word that only one turn has used is no state that two requests share.
        let is_shared = |word: &Location| self.word_usage.is_shared(word);
        let mut candidates = self.atomics.clone();
        for (store, words) in &self.writes_after_reads {
            if words.iter().any(is_shared) {
                candidates.insert(store.clone());
            }
        }
        CodeSample {
            candidates: Vec::from_iter(candidates),
            has_generated_code: self.jit_steps * GENERATED_SHARE > self.steps,
            lacks_debug_registers: self.has_debug_registers == Some(false),
        }
    }
}

/// The instructions that the sampled turns have executed.
#[derive(Default)]
struct SeenCode {
    /// How many turns in a row from each place have shown no new instruction.
    turns_without_new_code: BTreeMap<TurnStart, u32>,
    decode_cache: BTreeMap<Location, Decoded>,
    /// Every instruction that was seen in any process.
    instructions: BTreeSet<CodeAddress>,
}

impl SeenCode {
    /// Decodes the instruction at `address`, or takes it from the cache. If no process has executed
    /// it before, resets the count of turns without new code.
    fn decode(
        &mut self,
        machine: &mut Machine,
        thread: Tracee,
        turn: &SampledTurn,
        address: u64,
    ) -> Result<&Decoded> {
        let location = Location {
            process: turn.process,
            address,
        };
        match self.decode_cache.entry(location) {
            Entry::Occupied(known) => Ok(known.into_mut()),
            Entry::Vacant(unknown) => {
                let decoded = decode_at(machine, thread, address)?;
                let is_new = self.instructions.insert(decoded.code_address.clone());
                if is_new {
                    self.turns_without_new_code.insert(turn.start, 0);
                }
                Ok(unknown.insert(decoded))
            }
        }
    }
}

impl SampledTurn {
    /// Adds a word to the recent loads, and forgets the oldest if there are too many.
    fn remember_read(&mut self, word: Location) {
        self.recent_loads.push_front(word.address);
        self.recent_loads.truncate(LOADS_REMEMBERED);
    }

    /// Whether `word` was read by the instruction that writes it, or shortly before.
    fn is_write_after_read(&self, write: &Instruction, word: Location) -> bool {
        matches!(write, Instruction::Update(_)) || self.recent_loads.contains(&word.address)
    }
}

/// Whether `address` is in the page of code through which programs read the virtual clock.
fn is_virtual_clock_code(address: u64) -> bool {
    (page::ADDRESS..page::ADDRESS + PAGE_BYTES).contains(&address)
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
        code_address: machine.mappings(thread)?.instruction_at(address),
        instruction,
    })
}

/// The word that a plain load, store or update accesses. `None` for any other instruction, and for
/// memory close to the stack pointer, which is taken for local variables.
fn accessed_word(
    instruction: &Instruction,
    registers: &Registers,
    process: Tracee,
) -> Option<Location> {
    let address = match instruction {
        Instruction::Load(operand) | Instruction::Store(operand) | Instruction::Update(operand) => {
            operand.address(registers)?
        }
        Instruction::Atomic | Instruction::Other => return None,
    };
    if address.abs_diff(registers.rsp) < FRAME_BYTES {
        return None;
    }
    Some(Location {
        process,
        address: address - address % WORD_BYTES,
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
