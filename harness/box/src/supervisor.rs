//! The loop of the box: the thread that is due first takes a turn, until the command has ended.

mod calls;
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
use crate::sandbox;
use crate::terms::{Ending, Note, Order};
use crate::waiting::{self, timers};
use survey::Survey;
use watchdog::Watchdog;

/// So many threads are named where all wait for ever.
const NAMED_MAX: usize = 5;

/// Process 1 of the box.
struct Supervisor {
    machine: Machine,
    files: Files,
    network: Network,
    survey: Survey,
    watchdog: Arc<Watchdog>,
}

/// Reads the order, carries it out, and sends the account.
pub(crate) fn serve() -> io::Result<()> {
    let order: Order = serde_json::from_slice(&first_line()?)?;
    if !sandbox::enter(&order)? {
        return Ok(());
    }
    let clock = Clock::new()?;
    let first = sandbox::first::start(&order, calls::FREE)?;
    let mut supervisor = Supervisor {
        machine: Machine::new(&order, clock, first)?,
        files: Files::new(&order),
        network: Network::new(&order)?,
        survey: Survey::new(&order),
        watchdog: Watchdog::start(order.patience)?,
    };
    // A switch between threads that differ in this writes a control register, which takes a tenth
    // of a run's time in a virtual machine. Of the supervisor's threads only the watchdog needs it.
    setup::allow_counting_cycles(false)?;
    let ending = supervisor.run();
    setup::allow_counting_cycles(true)?;
    let ending = ending?;
    supervisor.watchdog.rest();
    if supervisor.survey.reached_by.is_some() {
        Note::Stopped(supervisor.hand_over()?).send();
        // The watchdog ends the box when the caller is done with it.
        loop {
            std::thread::park();
        }
    }
    if ending != Ending::Interrupted && !order.survey {
        sandbox::mounts::put_away(&order)?;
    }
    let Machine { journal, clock, .. } = supervisor.machine;
    let Survey {
        landmarks, point, ..
    } = supervisor.survey;
    Note::Ended(journal.close(ending, clock.elapsed(), landmarks, point.time)).send();
    Ok(())
}

/// Byte by byte: what follows the line is for the watchdog.
fn first_line() -> io::Result<Vec<u8>> {
    let (mut line, mut byte) = (Vec::new(), [0]);
    while rustix::io::read(io::stdin(), &mut byte)? == 1 && byte != *b"\n" {
        line.extend(byte);
    }
    Ok(line)
}

impl Supervisor {
    fn run(&mut self) -> io::Result<Ending> {
        let mut next_look = NEVER;
        loop {
            if let Some(ending) = self.watchdog.ending() {
                return Ok(ending);
            }
            if self.survey.reached_by.is_some() {
                return Ok(Ending::Interrupted);
            }
            let (first, None) = self.machine.first else {
                return Ok(Ending::Exited(self.machine.first.1.unwrap_or_default()));
            };
            if self.watchdog.is_interrupted() {
                first.kill(libc::SIGINT)?;
                self.machine.signalled(first);
            }
            let (thread, timer) = (self.machine.next(), timers::next(&self.machine));
            let due = thread
                .map_or(NEVER, |it| it.0)
                .min(timer.map_or(NEVER, |it| it.0));
            if next_look <= due && next_look != NEVER {
                self.advance(next_look);
                next_look = match self.network.carry(self.machine.moment)? {
                    NEVER => NEVER,
                    due => waiting::next_look(self.machine.moment.max(due - 1)),
                };
                waiting::wake_the_ready(&mut self.machine)?;
                continue;
            }
            if due == NEVER {
                return Ok(Ending::Stalled(self.deadlock()));
            }
            self.advance(due);
            match (thread, timer) {
                (Some((soonest, thread)), _) if soonest == due => self.turn(thread)?,
                // As in Linux, a timer whose thread has ended rings for no one.
                (_, Some((_, process, bell))) => {
                    let _ = timers::ring(&mut self.machine, process, bell);
                }
                _ => {}
            }
            next_look = next_look.min(waiting::next_look(self.machine.moment));
        }
    }

    fn advance(&mut self, to: u64) {
        self.machine.moment = self.machine.moment.max(to);
        self.machine.clock.advance(to);
        self.watchdog.advance(self.machine.clock.elapsed());
    }

    fn deadlock(&self) -> String {
        let calls = self
            .machine
            .threads
            .values()
            .filter_map(|it| it.call.as_ref());
        let waits =
            calls.map(|it| format!("{} in {}", describe(it.thread), names::of_call(it.number)));
        let waits = Vec::from_iter(waits.take(NAMED_MAX)).join("; ");
        format!("every thread waits for ever: {waits}")
    }
}
