//! Finds, stops and kills the descendants of a process, since a node may have many.
//!
//! A stopped process neither starts children nor reaps them. So if parents are stopped before their
//! children are listed, none is missed, and a pid that was read still belongs to that child.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::time::{Instant, sleep};

use super::system::{self, look};

/// How long a signal may take to have its effect on a busy machine.
pub(crate) const EFFECT_DEADLINE: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Stops all descendants of a stopped process. Returns each with whether it was already stopped.
pub(crate) async fn stop_descendants(process: u32) -> io::Result<BTreeMap<u32, bool>> {
    let mut stopped = BTreeMap::new();
    let mut generation = look(move || children(process)).await??;
    while !generation.is_empty() {
        let mut next = Vec::new();
        for &member in &generation {
            stopped.insert(member, look(move || is_stopped(member)).await?);
            signal(member, Signal::STOP)?;
        }
        for member in generation {
            if await_stopped(member).await? {
                next.extend(look(move || children(member)).await??);
            } else {
                stopped.remove(&member);
            }
        }
        generation = next;
    }
    Ok(stopped)
}

/// Stops all descendants of a process that was sent SIGSTOP, and lists them. It needs no runtime,
/// and does not wait for a thread in a held call, which never stands still.
pub(super) fn stop_descendants_at_once(process: u32) -> Vec<u32> {
    let mut patience = EFFECT_DEADLINE;
    let runs = |member| states(member).is_ok_and(|states| states.contains(&'R'));
    search(process, |member| {
        // Wait until the process no longer runs: a thread in `fork` creates its child before it
        // obeys SIGSTOP.
        while runs(member) && !patience.is_zero() {
            std::thread::sleep(POLL_INTERVAL);
            patience = patience.saturating_sub(POLL_INTERVAL);
        }
        let children = children(member)?;
        for child in &children {
            let _ = signal(*child, Signal::STOP);
        }
        Ok(children)
    })
}

/// All descendants of a process, as they are at present.
pub(crate) fn descendants(process: u32) -> Vec<u32> {
    search(process, children)
}

/// Like [`descendants`], without holding up the runtime.
pub(super) async fn find_descendants(process: u32) -> io::Result<Vec<u32>> {
    look(move || descendants(process)).await
}

/// Lists the descendants of a process breadth first. `children` gives those of each.
pub(super) fn search(
    process: u32,
    mut children: impl FnMut(u32) -> io::Result<Vec<u32>>,
) -> Vec<u32> {
    let mut found = vec![process];
    let mut next = 0;
    while let Some(member) = found.get(next) {
        // A process that has ended meanwhile has no children.
        found.extend(children(*member).unwrap_or_default());
        next += 1;
    }
    found.split_off(1)
}

/// Waits until all threads of a process are stopped; false if it has ended.
pub(crate) async fn await_stopped(process: u32) -> io::Result<bool> {
    reaches(process, "stopped", |state| state == 'T').await
}

/// Waits until no thread of a process is stopped; false if it has ended.
pub(crate) async fn await_running(process: u32) -> io::Result<bool> {
    reaches(process, "continued", |state| state != 'T').await
}

/// Waits until a process is gone or a zombie. Its parent may be slow to reap it.
pub(crate) async fn await_gone(process: u32) -> io::Result<()> {
    reaches(process, "ended", |_| false).await.map(drop)
}

/// Whether a process is gone or a zombie.
pub(crate) fn is_gone(process: u32) -> bool {
    states(process).is_ok_and(|states| states.is_empty())
}

/// Sends a signal to a process. It is no error if the process has ended.
pub(crate) fn signal(process: u32, signal: Signal) -> io::Result<()> {
    match kill_process(pid(process)?, signal) {
        Err(Errno::SRCH) | Ok(()) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// SIGKILL to all that is left of a node's process group, which has its number. The process itself
/// must not have been reaped, or its pid could belong to another.
pub(super) fn kill_group(process: u32) {
    let _ = pid(process).map(|group| kill_process_group(group, Signal::KILL));
}

/// Whether all threads of a process are stopped.
pub(crate) fn is_stopped(process: u32) -> bool {
    states(process).is_ok_and(|states| states.iter().all(|state| *state == 'T'))
}

/// Whether a thread of a process or of its descendants runs, or waits for a processor or a disk.
pub(crate) fn is_busy(process: u32) -> bool {
    let members = descendants(process).into_iter().chain([process]);
    let mut states = members.flat_map(|member| states(member).unwrap_or_default());
    states.any(|state| matches!(state, 'R' | 'D'))
}

/// Waits until all threads are in a `wanted` state; false if the process has ended.
async fn reaches(process: u32, what: &str, wanted: impl Fn(char) -> bool) -> io::Result<bool> {
    let deadline = Instant::now() + EFFECT_DEADLINE;
    loop {
        let living = look(move || states(process)).await??;
        if living.is_empty() {
            return Ok(false);
        }
        if living.into_iter().all(&wanted) {
            return Ok(true);
        }
        if Instant::now() > deadline {
            let text = format!("process {process} has not {what} in time");
            return Err(io::Error::new(io::ErrorKind::TimedOut, text));
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub(crate) fn pid(process: u32) -> io::Result<Pid> {
    let pid = i32::try_from(process).ok().and_then(Pid::from_raw);
    Ok(pid.ok_or(Errno::SRCH)?)
}

fn states(process: u32) -> io::Result<Vec<char>> {
    system::current().states(process)
}

fn children(process: u32) -> io::Result<Vec<u32>> {
    system::current().children(process)
}
