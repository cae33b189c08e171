//! Measures whether the machine lacks memory or room when a node ends.

use std::fs;
use std::path::{Path, PathBuf};

use testimony_engine::finding::Shortage;

/// Memory counts as short below this many bytes. A disk with more room never does.
const SCARCE: u64 = 64 << 20;
/// A disk with less room counts as full, however small the nodes' files are.
const ROOM_MIN: u64 = 1 << 20;

pub(super) struct MachineWatch {
    folder: PathBuf,
    oom_kills: Option<u64>,
}

impl MachineWatch {
    /// The nodes keep their data below `folder`.
    pub(super) fn new(folder: PathBuf) -> Self {
        MachineWatch {
            folder,
            oom_kills: oom_kills(),
        }
    }

    pub(super) fn measure(&self) -> Shortage {
        let available = number_in("/proc/meminfo", "MemAvailable:").map(|kib| kib << 10);
        let disk = rustix::fs::statvfs(&self.folder);
        Shortage {
            has_oom_kill: oom_kills() > self.oom_kills,
            lacks_memory: available.is_some_and(|bytes| bytes < SCARCE),
            lacks_disk: disk
                .is_ok_and(|disk| self.is_too_little(disk.f_bavail.saturating_mul(disk.f_frsize))),
        }
    }

    /// Whether another file such as the nodes write, a segment of a log for one, may not fit.
    fn is_too_little(&self, room: u64) -> bool {
        room < SCARCE && room < largest_file(&self.folder).max(ROOM_MIN)
    }
}

fn largest_file(folder: &Path) -> u64 {
    let mut largest = 0;
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        largest = match entry.metadata() {
            Ok(found) if found.is_dir() => largest.max(largest_file(&entry.path())),
            Ok(found) => largest.max(found.len()),
            Err(_) => largest,
        };
    }
    largest
}

/// How many processes Linux has killed for lack of memory, also within control groups; see
/// `__oom_kill_process` in mm/oom_kill.c. `None` on other systems.
fn oom_kills() -> Option<u64> {
    number_in("/proc/vmstat", "oom_kill")
}

/// The number after the word that begins a line.
fn number_in(path: &str, word: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        if words.next()? != word {
            return None;
        }
        words.next()?.parse().ok()
    })
}
