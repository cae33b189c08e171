//! Stops a process and all its descendants for a moment.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::time::Duration;

use rustix::process::Signal;
use tokio::time::sleep;

use super::memory::Memory;
use crate::os::process::{family, of_threads};

const LOOK_INTERVAL: Duration = Duration::from_millis(1);
/// How often they are stopped at most until no thread is where it must not be.
const TRIES: u32 = 50;

/// Processes that stand still. Dropping it lets those go on that did not stand still before.
#[derive(Debug)]
pub(super) struct StoppedProcesses {
    /// Whether each stood still before.
    members: BTreeMap<u32, bool>,
}

impl StoppedProcesses {
    /// Stops a process and its descendants, with no thread in one of these places of the vDSO.
    pub(super) async fn outside(
        process: u32,
        places: &[Range<u64>],
    ) -> io::Result<StoppedProcesses> {
        for _ in 0..TRIES {
            let held = StoppedProcesses::all(process).await?;
            if held.is_outside(places)? {
                return Ok(held);
            }
            drop(held);
            sleep(LOOK_INTERVAL).await;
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
            members: [(process, family::is_still(process))].into(),
        };
        family::signal(process, Signal::STOP)?;
        if family::stands_still(process).await? {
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
            // It may have been killed meanwhile.
            let _ = family::signal(*member, Signal::CONT);
        }
    }
}

/// Where each thread goes on.
fn program_counters(process: u32) -> io::Result<Vec<u64>> {
    let lines = of_threads(process, "syscall")?;
    let last = |line: &String| {
        let word = line.split_whitespace().next_back()?;
        u64::from_str_radix(word.strip_prefix("0x")?, 16).ok()
    };
    Ok(lines.iter().filter_map(last).collect())
}
