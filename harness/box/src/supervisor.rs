//! The loop of the box: the thread that is due first takes a turn, until the command has ended.

mod between_calls;
mod calls;
mod counting;
mod handover;
mod lag;
mod requests;
mod spinning;
mod survey;
mod turn;
mod watchdog;

use std::io;
use std::sync::Arc;

use crate::clocks::{Clock, NEVER};
use crate::files::Files;
use crate::kernel::{names, setup};
use crate::machine::Machine;
use crate::machine::thread::describe;
use crate::network::Network;
use crate::races::Races;
use crate::sandbox;
use crate::terms::{Ending, Note, Order};
use crate::waiting::{self, timers};
use between_calls::Loops;
use survey::Survey;
use watchdog::Watchdog;

/// The message about a deadlock names at most this many threads.
const NAMED_MAX: usize = 5;

/// Process 1 of the box.
struct Supervisor {
    machine: Machine,
    files: Files,
    network: Network,
    loops: Loops,
    races: Races,
    survey: Survey,
    watchdog: Arc<Watchdog>,
}

/// Reads a run's specification from stdin, runs it in the sandbox, and writes the result to stdout.
pub(crate) fn serve() -> io::Result<()> {
    let order: Order = serde_json::from_slice(&first_line()?)?;
    if !sandbox::enter(&order)? {
        // This is the parent. Its child has done the run, and has ended.
        return Ok(());
    }

    let clock = Clock::new()?;
    let first_process = sandbox::first::start(&order, calls::UNTRACED)?;
    let mut supervisor = Supervisor {
        machine: Machine::new(&order, clock, first_process)?,
        files: Files::new(&order),
        network: Network::new(&order)?,
        loops: Loops::new(&order),
        races: Races::new(&order),
        survey: Survey::new(&order),
        watchdog: Watchdog::start(order.patience, order.grace)?,
    };

    // Switching between threads that differ in whether `rdtsc` faults writes a control register,
    // which takes a tenth of a run's time in a virtual machine. Of the supervisor's threads, only
    // the watchdog needs `rdtsc`.
    setup::allow_rdtsc(false)?;
    let ending = supervisor.run();
    setup::allow_rdtsc(true)?;
    let ending = ending?;
    supervisor.watchdog.stop_watching();

    // A run that has reached its breakpoint leaves its programs stopped, for a debugger.
    if supervisor.survey.thread_at_breakpoint.is_some() {
        Note::Stopped(supervisor.hand_over()?).send();
        // Sleep forever. The watchdog thread ends this process when the caller closes stdin.
        loop {
            std::thread::park();
        }
    }

    if !matches!(ending, Ending::Interrupted | Ending::FoundLoop(_)) && !order.survey {
        sandbox::mounts::save_memory_folders(&order)?;
    }

    let Machine { journal, clock, .. } = supervisor.machine;
    let Survey {
        landmarks, point, ..
    } = supervisor.survey;
    let mut result = journal.close(ending, clock.elapsed(), landmarks, point.time);
    result.holds = supervisor.races.holding.take();
    result.sample = supervisor.races.take_sample();
    Note::Ended(result).send();
    Ok(())
}

/// Reads the first line of stdin without a buffer, because the watchdog reads what follows.
fn first_line() -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    let mut byte = [0];
    while rustix::io::read(io::stdin(), &mut byte)? == 1 && byte != *b"\n" {
        line.extend(byte);
    }
    Ok(line)
}

impl Supervisor {
    /// Runs the event loop in virtual time, and returns why the run has ended.
    ///
    /// Each round handles the earliest of three events: a poll of the network and descriptors, a
    /// thread's turn, or a timer's expiry. Ties go in that order. An absent event is due `NEVER`.
    fn run(&mut self) -> io::Result<Ending> {
        let mut next_poll = NEVER;
        loop {
            if let Some(ending) = self.take_reason_to_end() {
                return Ok(ending);
            }

            // The command gets the caller's interrupt, so that it can end by itself.
            if self.watchdog.take_interrupt_request() {
                let first = self.machine.first_process;
                first.kill(libc::SIGINT)?;
                self.machine.wake_signal_receivers(first);
            }

            let thread = self.machine.next();
            let timer = timers::next(&self.machine);
            let thread_due = thread.map_or(NEVER, |next| next.due);
            let timer_due = timer.map_or(NEVER, |expiry| expiry.due);
            let due = thread_due.min(timer_due);

            if next_poll <= due && next_poll != NEVER {
                self.advance_time_to(next_poll);
                next_poll = self.poll_network_and_descriptors()?;
                continue;
            }

            if due == NEVER {
                return Ok(Ending::Stalled(self.describe_deadlock()));
            }
            self.advance_time_to(due);
            match (thread, timer) {
                (Some(next), _) if next.due == due => self.turn(next.thread)?,
                // As in Linux, the expiry of a timer whose thread has ended is ignored.
                (_, Some(expiry)) => {
                    let _ = timers::expire(&mut self.machine, expiry.process, expiry.timer_id);
                }
                _ => {}
            }

            // The turn or the timer may have sent bytes, or made a descriptor ready.
            next_poll = next_poll.min(waiting::next_poll(self.machine.moment));
        }
    }

    /// Returns why the run has to end, or `None` if it goes on.
    fn take_reason_to_end(&mut self) -> Option<Ending> {
        if let Some(ending) = self.watchdog.ending() {
            return Some(ending);
        }
        if self.survey.thread_at_breakpoint.is_some() {
            return Some(Ending::Interrupted);
        }
        if let Some(instruction) = self.loops.found.take() {
            return Some(Ending::FoundLoop(instruction));
        }
        self.machine.exit_code.map(Ending::Exited)
    }

    /// Delivers the traffic that is due, and wakes the threads whose descriptors are ready. Returns
    /// the first regular time of a poll at which the network has more to deliver, or `NEVER`.
    fn poll_network_and_descriptors(&mut self) -> io::Result<u64> {
        let next_poll = match self.network.carry(self.machine.moment)? {
            NEVER => NEVER,
            delivery => waiting::next_poll(self.machine.moment.max(delivery - 1)),
        };
        waiting::wake_ready_threads(&mut self.machine)?;
        Ok(next_poll)
    }

    fn advance_time_to(&mut self, to: u64) {
        self.machine.moment = self.machine.moment.max(to);
        self.machine.clock.advance(to);
        self.watchdog.advance(self.machine.clock.elapsed());
    }

    fn describe_deadlock(&self) -> String {
        let calls = self
            .machine
            .threads
            .values()
            .filter_map(|thread| thread.call.as_ref());
        let waits = calls.map(|call| {
            format!(
                "{} in {}",
                describe(call.thread),
                names::of_call(call.number)
            )
        });
        let waits = Vec::from_iter(waits.take(NAMED_MAX)).join("; ");
        format!("every thread waits for ever: {waits}")
    }
}
