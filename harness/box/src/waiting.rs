//! Calls that wait. None of them ever blocks in the kernel: the supervisor parks the thread, looks
//! at its descriptors through copies, and has the call tried again when it can go on.

pub(crate) mod futex;
pub(crate) mod interceptions;
mod interests;
pub(crate) mod locks;
pub(crate) mod polls;
pub(crate) mod signalfd;
pub(crate) mod sleeps;
pub(crate) mod streams;
pub(crate) mod timers;

use rustix::event::PollFd;
use rustix::io::Result;

use crate::clocks::MICROSECOND;
use crate::machine::Machine;
use crate::machine::call::Cause;
use crate::machine::descriptor::poll_now;

/// Descriptors are polled at multiples of this time, so waking takes about as long as on loopback.
/// Polling after every call costs a tenth more, and wakes a proxy for each single message.
const POLL_INTERVAL: u64 = 100 * MICROSECOND;

/// When to look at the descriptors after a thread has run at `moment`.
pub(crate) fn next_poll(moment: u64) -> u64 {
    (moment + 1).next_multiple_of(POLL_INTERVAL)
}

/// Wakes the threads for which a descriptor has become ready.
pub(crate) fn wake_ready_threads(machine: &mut Machine) -> Result<()> {
    let room = machine.threads.len();
    let mut waiters = Vec::with_capacity(room);
    let mut watched = Vec::with_capacity(room);
    for (number, thread) in &machine.threads {
        if let Some(Cause::Descriptors(all)) = thread.wait.as_ref().map(|wait| &wait.cause)
            && !thread.is_stopped
        {
            for (file, events) in all {
                waiters.push(*number);
                watched.push(PollFd::new(file, *events));
            }
        }
    }
    if watched.is_empty() || poll_now(&mut watched)? == 0 {
        return Ok(());
    }
    let mut events = watched.iter().map(PollFd::revents);
    waiters.retain(|_| events.next().is_some_and(|events| !events.is_empty()));
    waiters.into_iter().for_each(|thread| machine.wake(thread));
    Ok(())
}
