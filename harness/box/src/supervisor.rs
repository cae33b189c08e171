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
use crate::kernel::tracee::Tracee;
use crate::kernel::{names, setup};
use crate::machine::Machine;
use crate::machine::thread::describe;
use crate::network::Network;
use crate::races::Races;
use crate::sandbox::{self, Fork};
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

/// Reads a run's configuration from stdin, runs its programs in a sandbox, and writes the result
/// to stdout.
pub(crate) fn serve() -> io::Result<()> {
    let config = read_config_from_stdin()?;

    // Fork into the sandbox. The child does the work, and the parent only waits for it.
    match sandbox::enter(&config)? {
        Fork::ParentAfterChildExited => return Ok(()),
        Fork::Child => {}
    }

    // Run the programs. A watchdog thread aborts the run if they hang.
    let mut supervisor = Supervisor::start(&config)?;
    let outcome = supervisor.run_programs()?;
    supervisor.watchdog.disable_hang_detection();

    // If the run stopped at a breakpoint, keep the programs alive so that a debugger can attach.
    if supervisor.has_reached_breakpoint() {
        let debug_info = supervisor.detach_for_debugger()?;
        let message_to_caller = Note::Stopped(debug_info);
        message_to_caller.send();

        // Sleep forever. The watchdog still reads stdin, and ends this process when it is closed.
        loop {
            std::thread::park();
        }
    }

    // In-memory folders vanish with the sandbox, so copy them to disk if they are still needed.
    if should_keep_files(&config, &outcome) {
        sandbox::mounts::save_memory_folders(&config)?;
    }

    supervisor.write_result_to_stdout(outcome);
    Ok(())
}

/// Whether a run's files are needed: it was not cut short, and did not just prepare for a debugger.
fn should_keep_files(order: &Order, ending: &Ending) -> bool {
    !matches!(ending, Ending::Interrupted | Ending::FoundLoop(_)) && !order.survey
}

/// Parses the run's configuration, which is one line of JSON.
fn read_config_from_stdin() -> io::Result<Order> {
    Ok(serde_json::from_slice(&first_line()?)?)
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
    /// Starts the order's command, stopped under ptrace, and the watchdog's thread.
    fn start(order: &Order) -> io::Result<Self> {
        let clock = Clock::new()?;
        let first_process = sandbox::first::start(order, calls::UNTRACED)?;
        Ok(Supervisor {
            machine: Machine::new(order, clock, first_process)?,
            files: Files::new(order),
            network: Network::new(order)?,
            loops: Loops::new(order),
            races: Races::new(order),
            survey: Survey::new(order),
            watchdog: Watchdog::start(order.patience, order.grace)?,
        })
    }

    /// Runs the programs, with `rdtsc` forbidden to this thread as it is to them.
    fn run_programs(&mut self) -> io::Result<Ending> {
        // Switching between threads that differ in whether `rdtsc` faults writes a control
        // register, which takes a tenth of a run's time in a virtual machine. Of the supervisor's
        // threads, only the watchdog needs `rdtsc`.
        setup::allow_rdtsc(false)?;
        let ending = self.run();
        setup::allow_rdtsc(true)?;
        ending
    }

    /// Whether the run has come to the point at which a debugger is to take over.
    fn has_reached_breakpoint(&self) -> bool {
        self.survey.thread_at_breakpoint.is_some()
    }

    /// Sends the caller all that was recorded about the finished run.
    fn write_result_to_stdout(mut self, ending: Ending) {
        let Machine { journal, clock, .. } = self.machine;
        let Survey {
            landmarks, point, ..
        } = self.survey;
        let mut result = journal.close(ending, clock.elapsed(), landmarks, point.time);
        result.holds = self.races.holding.take();
        result.sample = self.races.take_sample();
        Note::Ended(result).send();
    }

    /// Runs the event loop in virtual time, and returns why the run has ended.
    fn run(&mut self) -> io::Result<Ending> {
        let mut next_poll = NEVER;
        loop {
            if let Some(ending) = self.take_reason_to_end() {
                return Ok(ending);
            }
            self.forward_interrupt_request()?;

            match self.advance_to_next_event(next_poll) {
                Some(DueEvent::Poll) => {
                    next_poll = self.poll_network_and_descriptors()?;
                    continue;
                }
                Some(DueEvent::Turn(thread)) => self.turn(thread)?,
                // As in Linux, the expiry of a timer whose thread has ended is ignored.
                Some(DueEvent::Timer(expiry)) => {
                    let _ = timers::expire(&mut self.machine, expiry.process, expiry.timer_id);
                }
                None => return Ok(Ending::Stalled(self.describe_deadlock())),
            }

            // The thread or the timer may have sent bytes or made a descriptor ready, so poll soon.
            next_poll = next_poll.min(waiting::next_poll(self.machine.moment));
        }
    }

    /// Sends `SIGINT` to the command if the caller has asked for it, so that it can end by itself.
    fn forward_interrupt_request(&mut self) -> io::Result<()> {
        if self.watchdog.take_interrupt_request() {
            let first = self.machine.first_process;
            first.kill(libc::SIGINT)?;
            self.machine.wake_signal_receivers(first);
        }
        Ok(())
    }

    /// Advances virtual time to the earliest event and returns it, or `None` if none will come.
    fn advance_to_next_event(&mut self, next_poll: u64) -> Option<DueEvent> {
        let thread = self.machine.next();
        let timer = timers::next(&self.machine);
        let thread_due = thread.map_or(NEVER, |next| next.due);
        let timer_due = timer.map_or(NEVER, |expiry| expiry.due);
        let earliest = next_poll.min(thread_due).min(timer_due);
        if earliest == NEVER {
            return None;
        }

        self.advance_time_to(earliest);
        if next_poll == earliest {
            Some(DueEvent::Poll)
        } else if thread_due == earliest {
            thread.map(|next| DueEvent::Turn(next.thread))
        } else {
            timer.map(DueEvent::Timer)
        }
    }

    /// Returns why the run has to end, or `None` if it goes on.
    fn take_reason_to_end(&mut self) -> Option<Ending> {
        if let Some(ending) = self.watchdog.ending() {
            return Some(ending);
        }
        if self.has_reached_breakpoint() {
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

/// What the event loop handles next. Events that are due at the same time go in this order.
enum DueEvent {
    /// A poll of the network, and of the descriptors that threads wait for.
    Poll,
    Turn(Tracee),
    Timer(timers::Expiry),
}
