//! Stops a process and all its descendants for a moment.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::time::Duration;

use rustix::process::Signal;
use tokio::time::sleep;

use super::memory::Memory;
use crate::os::process::{family, read_thread_files};

const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// How often to stop the processes in search of a moment when no thread is in the code to patch.
const TRIES: u32 = 50;

/// Stopped processes. Dropping this resumes those that were running before.
#[derive(Debug)]
pub(super) struct StoppedProcesses {
    /// Each process, and whether it was already stopped.
    members: BTreeMap<u32, bool>,
}

impl StoppedProcesses {
    /// Stops a process and its descendants, with no thread in one of these places of the vDSO.
    pub(super) async fn stop_outside_ranges(
        process: u32,
        places: &[Range<u64>],
    ) -> io::Result<StoppedProcesses> {
        for _ in 0..TRIES {
            let held = StoppedProcesses::all(process).await?;
            if held.is_outside(places)? {
                return Ok(held);
            }
            drop(held);
            sleep(POLL_INTERVAL).await;
        }
        Err(io::Error::other(
            "a thread was reading the clock at every attempt",
        ))
    }

    pub(super) fn members(&self) -> impl Iterator<Item = u32> {
        self.members.keys().copied()
    }

    async fn all(process: u32) -> io::Result<StoppedProcesses> {
        let mut held = StoppedProcesses {
            members: [(process, family::is_stopped(process))].into(),
        };
        family::signal(process, Signal::STOP)?;
        if family::await_stopped(process).await? {
            held.members
                .extend(family::stop_descendants(process).await?);
            return Ok(held);
        }
        Err(io::Error::other("it has ended"))
    }

    fn is_outside(&self, places: &[Range<u64>]) -> io::Result<bool> {
        for member in self.members() {
            let Some(vdso) = Memory::open(member)?.vdso()? else {
                continue;
            };
            let counters = program_counters(member)?;
            let inside = |counter: &u64| {
                let at = counter.wrapping_sub(vdso.start);
                places.iter().any(|place| place.contains(&at))
            };
            if counters.iter().any(inside) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Drop for StoppedProcesses {
    fn drop(&mut self) {
        let going = self.members.iter().filter(|(_, stood)| !**stood);
        for (member, _) in going {
            // The process may have been killed meanwhile.
            let _ = family::signal(*member, Signal::CONT);
        }
    }
}

/// The address of the next instruction of each thread of a stopped process.
fn program_counters(process: u32) -> io::Result<Vec<u64>> {
    let lines = read_thread_files(process, "syscall")?;
    let last = |line: &String| {
        let word = line.split_whitespace().next_back()?;
        u64::from_str_radix(word.strip_prefix("0x")?, 16).ok()
    };
    Ok(lines.iter().filter_map(last).collect())
}
