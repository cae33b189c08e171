//! Infers the number of Jepsen's threads. After a crash, a thread continues as its old process
//! number plus the number of threads. It is still the same client, and so still holds its locks.

use rustc_hash::FxHashMap;
use testimony_core::Kind;

/// Threads are not inferred for a history with more processes than this.
const PROCESSES_MAX: usize = 10_000;

/// The positions among all events at which a process began and crashed.
struct ProcessLife {
    first: usize,
    crash: Option<usize>,
}

/// How many threads there are, if any process is one that goes on after a crash. It takes the
/// process and the kind of each event of a client. O(n).
pub(super) fn count(events: impl Iterator<Item = (u64, Kind)>) -> Option<u64> {
    let mut lives: FxHashMap<u64, ProcessLife> = FxHashMap::default();
    for (index, (process, kind)) in events.enumerate() {
        let life = lives.entry(process).or_insert(ProcessLife {
            first: index,
            crash: None,
        });
        // A process has crashed if its last event is an unknown outcome.
        life.crash = (kind == Kind::Info).then_some(index);
    }
    if lives.len() > PROCESSES_MAX || lives.values().all(|life| life.crash.is_none()) {
        return None;
    }

    // The highest process must continue a crashed one, which gives the candidates.
    let highest = *lives.keys().max()?;
    lives
        .iter()
        .filter(|(_, life)| life.crash.is_some())
        .filter_map(|(process, _)| highest.checked_sub(*process))
        .filter(|&threads| threads > 0 && explains_all(threads, &lives))
        .min()
}

/// Whether, with so many threads, each further process began after its predecessor had crashed.
fn explains_all(threads: u64, lives: &FxHashMap<u64, ProcessLife>) -> bool {
    lives.iter().all(|(process, life)| {
        let Some(predecessor) = process.checked_sub(threads) else {
            return true;
        };
        let crash = lives.get(&predecessor).and_then(|before| before.crash);
        crash.is_some_and(|crash| crash < life.first)
    })
}
