//! Calls that wait. None of them ever blocks in the kernel: the supervisor parks the thread, looks
//! at its descriptors through copies, and has the call tried again when it can go on.

pub(crate) mod futex;
pub(crate) mod locks;
pub(crate) mod polls;
pub(crate) mod sleeps;
pub(crate) mod streams;
pub(crate) mod timers;

use rustix::event::PollFd;
use rustix::io::Result;

use crate::machine::Machine;
use crate::machine::call::Cause;
use crate::machine::descriptor::look_at;

/// Wakes the threads for which a descriptor has become ready.
pub(crate) fn wake_the_ready(machine: &mut Machine) -> Result<()> {
    let (mut waiters, mut watched) = (Vec::new(), Vec::new());
    for (number, thread) in machine.threads.iter().filter(|it| !it.1.is_stopped) {
        if let Some(Cause::Descriptors(all)) = thread.wait.as_ref().map(|wait| &wait.cause) {
            waiters.extend(all.iter().map(|_| *number));
            watched.extend(all.iter().map(|(file, events)| PollFd::new(file, *events)));
        }
    }
    if watched.is_empty() || look_at(&mut watched)? == 0 {
        return Ok(());
    }
    let mut events = watched.iter().map(PollFd::revents);
    waiters.retain(|_| events.next().is_some_and(|events| !events.is_empty()));
    waiters.into_iter().for_each(|thread| machine.wake(thread));
    Ok(())
}
