//! Runs a thread's own code, and ends its turn between two system calls: where it waits in a loop,
//! where it has computed for too long, or at a breakpoint that is meant to show a race.

use std::collections::BTreeMap;

use rustix::io::Result;
use testimony_engine::plan::virtual_lab::CodeAddress;

use super::Supervisor;
use super::counting::{self, Observed, Sequel, Suspect};
use super::spinning::{self, Activity};
use super::watchdog::SLICE_NANOS;
use crate::clocks::MILLISECOND;
use crate::kernel::tracee::{Stop, Tracee, Trap};
use crate::machine::stepping::BREAKPOINTS_MAX;
use crate::machine::thread::describe;
use crate::terms::Order;

/// A thread spins if it has come to its process's spin loop so often in the known state.
const SPIN_ROUNDS: u32 = 3;
/// After so many hits in other states, the thread is stepped to see whether it spins in a new one.
const STRANGE_HITS_MAX: u32 = 50;
/// A thread in a counting loop lets the others run after so many rounds. Ordinary code may pass the
/// same instruction, and should not be slowed in virtual time.
const COUNTED_ROUNDS: u32 = 1_000;

/// What the supervisor knows of the loops in which threads wait.
pub(super) struct Loops {
    /// See [`Order::loops`].
    counting: Vec<CodeAddress>,
    may_find_more: bool,
    suspects: BTreeMap<Tracee, Suspect>,
    pub(super) found: Option<CodeAddress>,
    hits: Hits,
}

/// How often the running thread has reached the breakpoints of loops in its turn.
#[derive(Default)]
struct Hits {
    spinning: u32,
    strange: u32,
    counting: u32,
}

impl Loops {
    pub(super) fn new(order: &Order) -> Self {
        Loops {
            counting: order.loops.clone(),
            // One debug register stays free for a spin loop.
            may_find_more: order.finds_loops && order.loops.len() + 1 < BREAKPOINTS_MAX,
            suspects: BTreeMap::new(),
            found: None,
            hits: Hits::default(),
        }
    }
}

/// What becomes of a thread that was stopped between two calls.
enum Course {
    GoesOn,
    TurnEnds,
    /// The thread was stepped, and has come to this stop.
    Stopped(Stop),
}

impl Supervisor {
    /// Prepares a turn in which a thread runs its own code.
    pub(super) fn begin_running(&mut self, thread: Tracee, was_preempted: bool) -> Result<()> {
        self.loops.hits = Hits::default();
        if !was_preempted {
            self.loops.suspects.remove(&thread);
        }
        self.races.begin_turn(&self.machine, thread)
    }

    /// Resumes a thread with a signal or 0, and returns its next stop. `None` if its turn has ended
    /// on the way.
    pub(super) fn run_code(
        &mut self,
        thread: Tracee,
        process: Tracee,
        mut signal: i32,
    ) -> Result<Option<Stop>> {
        let mut course = Course::GoesOn;
        if signal == 0 {
            course = self.look_at_suspect(thread)?;
        }
        loop {
            let stop = match course {
                Course::GoesOn => self.resume(thread, process, std::mem::take(&mut signal))?,
                Course::TurnEnds => return Ok(None),
                Course::Stopped(stop) => stop,
            };
            course = match stop {
                // Only the watchdog sends a real `SIGSTOP`. Those of programs are emulated.
                Stop::Signal(libc::SIGSTOP) => self.after_interruption(thread, process)?,
                Stop::Signal(libc::SIGTRAP) if let Trap::Breakpoint(address) = thread.trap()? => {
                    self.watchdog.count_stop();
                    self.at_breakpoint(thread, process, address)?
                }
                stop => return Ok(Some(stop)),
            };
        }
    }

    fn resume(&mut self, thread: Tracee, process: Tracee, signal: i32) -> Result<Stop> {
        self.renew_breakpoints(thread, process)?;
        let on_step = || {
            self.watchdog.count_stop();
            self.watchdog.real_time()
        };
        if signal == 0
            && let Some(stop) = self.races.sample(&mut self.machine, thread, &on_step)?
        {
            return Ok(stop);
        }
        thread.resume(signal)?;
        Ok(self.machine.await_plain_stop(thread, process))
    }

    /// Shares out the thread's debug registers. Loops come first, since they keep a run repeatable.
    fn renew_breakpoints(&mut self, thread: Tracee, process: Tracee) -> Result<()> {
        let mut addresses = self.counting_addresses(thread)?;
        addresses.extend(self.spin_address(process)?);
        addresses.extend(self.races.breakpoints(&mut self.machine, thread)?);
        self.machine.set_breakpoints(thread, &addresses)
    }

    fn counting_addresses(&mut self, thread: Tracee) -> Result<Vec<u64>> {
        let mut addresses = Vec::new();
        for instruction in &self.loops.counting {
            addresses.extend(self.machine.mappings(thread)?.address_of(instruction));
        }
        Ok(addresses)
    }

    fn spin_address(&mut self, process: Tracee) -> Result<Option<u64>> {
        let state = self.machine.process(process)?.spin;
        Ok(state.map(|[address, ..]| address))
    }

    /// Handles a thread that has hit a hardware breakpoint. The breakpoint marks a loop in which
    /// threads wait for each other, or else an instruction that may race.
    fn at_breakpoint(&mut self, thread: Tracee, process: Tracee, address: u64) -> Result<Course> {
        if self.spin_address(process)? == Some(address) {
            return self.at_spin_loop(thread, process);
        }
        if self.counting_addresses(thread)?.contains(&address) {
            return self.at_counting_loop(thread);
        }
        self.at_race_candidate(thread, address)
    }

    /// Counts a round of a busy-wait loop. After many rounds, lets the other threads run, with a
    /// linear backoff.
    fn at_counting_loop(&mut self, thread: Tracee) -> Result<Course> {
        const YIELDS_MAX: u32 = 128;
        const YIELDS_PER_MILLISECOND: u32 = 4;

        self.loops.hits.counting += 1;
        if self.loops.hits.counting < COUNTED_ROUNDS {
            return Ok(Course::GoesOn);
        }
        self.defer(thread, |yields| {
            MILLISECOND * u64::from(1 + yields.min(YIELDS_MAX) / YIELDS_PER_MILLISECOND)
        })
    }

    /// Decides at random whether to hold the thread at this instruction, so that others can race
    /// with it, and schedules the end of the hold.
    fn at_race_candidate(&mut self, thread: Tracee, address: u64) -> Result<Course> {
        let holding = &mut self.races.holding;
        let Some(duration) = holding.draw_hold_duration(&mut self.machine, thread, address)? else {
            return Ok(Course::GoesOn);
        };
        if self.survey.check_breakpoint_before(&self.machine, thread) {
            return Ok(Course::TurnEnds);
        }
        if let Some(stop) = self.races.split(&mut self.machine, thread)? {
            return Ok(Course::Stopped(stop));
        }

        let holding = &mut self.races.holding;
        holding.record_hold(&mut self.machine, thread, address, self.survey.point)?;
        let due = self.machine.clock.now() + duration;
        self.machine.schedule(thread, due);
        Ok(Course::TurnEnds)
    }

    fn at_spin_loop(&mut self, thread: Tracee, process: Tracee) -> Result<Course> {
        let state = spinning::state_of(&thread.registers()?);
        let hits = &mut self.loops.hits;
        let known = &mut self.machine.process(process)?.spin;
        if *known == Some(state) {
            hits.spinning += 1;
        } else {
            hits.strange += 1;
        }
        if hits.spinning >= SPIN_ROUNDS {
            return self.defer_spinning(thread);
        }
        if hits.strange < STRANGE_HITS_MAX {
            return Ok(Course::GoesOn);
        }
        *known = None;
        self.renew_breakpoints(thread, process)?;
        self.examine(thread, process)
    }

    /// Steps a thread to see whether it spins, and sets it aside if it does.
    fn examine(&mut self, thread: Tracee, process: Tracee) -> Result<Course> {
        match spinning::examine(&mut self.machine, thread)? {
            Activity::Spins(state) => {
                self.machine.process(process)?.spin = Some(state);
                self.defer_spinning(thread)
            }
            Activity::Computes => Ok(Course::GoesOn),
            Activity::Stopped(stop) => Ok(Course::Stopped(stop)),
        }
    }

    /// Handles a thread that the watchdog has interrupted.
    fn after_interruption(&mut self, thread: Tracee, process: Tracee) -> Result<Course> {
        match self.examine(thread, process)? {
            Course::GoesOn if self.watchdog.is_overdue() => self.preempt(thread),
            course => Ok(course),
        }
    }

    /// Reschedules a thread that spins until another one acts, with an exponential backoff.
    fn defer_spinning(&mut self, thread: Tracee) -> Result<Course> {
        self.defer(thread, |yields| MILLISECOND << yields.min(6))
    }

    /// Sets a waiting thread aside. `pause` gives the time from how often in a row that was done.
    fn defer(&mut self, thread: Tracee, pause: fn(u32) -> u64) -> Result<Course> {
        let now = self.machine.clock.now();
        let record = self.machine.thread(thread)?;
        let due = now + pause(record.yields);
        record.yields = record.yields.saturating_add(1);
        self.machine.schedule(thread, due);
        Ok(Course::TurnEnds)
    }

    /// Ends the turn of a thread that has computed for too long, and gives the others one slice of
    /// virtual time.
    fn preempt(&mut self, thread: Tracee) -> Result<Course> {
        if self.loops.may_find_more && !self.loops.suspects.contains_key(&thread) {
            match counting::observe(&mut self.machine, thread)? {
                Observed::Loop(suspect) => drop(self.loops.suspects.insert(thread, suspect)),
                Observed::NoLoop => {}
                Observed::Stopped(stop) => return Ok(Course::Stopped(stop)),
            }
        }
        self.machine.journal.preempted.insert(describe(thread));
        let due = self.machine.clock.now() + SLICE_NANOS;
        self.machine.thread(thread)?.was_preempted = true;
        self.machine.schedule(thread, due);
        Ok(Course::TurnEnds)
    }

    /// Ends the run if the thread turns out to have waited in the loop where it was preempted.
    fn look_at_suspect(&mut self, thread: Tracee) -> Result<Course> {
        let Some(suspect) = self.loops.suspects.get_mut(&thread) else {
            return Ok(Course::GoesOn);
        };
        match suspect.look_again(&mut self.machine, thread)? {
            Sequel::Stays => Ok(Course::GoesOn),
            Sequel::Stopped(stop) => Ok(Course::Stopped(stop)),
            Sequel::Leaves => {
                let mappings = self.machine.mappings(thread)?;
                self.loops.found = Some(mappings.instruction_at(suspect.address()));
                Ok(Course::TurnEnds)
            }
        }
    }
}
