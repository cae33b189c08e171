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
        life.crash = (kind == Kind::Info).then_some(index);
    }
    if lives.len() > PROCESSES_MAX || lives.values().all(|life| life.crash.is_none()) {
        return None;
    }
    let follows_crash = |process: u64, threads: u64| {
        let first = lives[&process].first;
        let before = process
            .checked_sub(threads)
            .and_then(|before| lives.get(&before));
        before
            .and_then(|life| life.crash)
            .is_some_and(|crash| crash < first)
    };
    let highest = *lives.keys().max()?;
    let fits = |threads: &u64| {
        let mut later = lives
            .keys()
            .filter(|process| **process >= *threads)
            .peekable();
        later.peek().is_some() && later.all(|process| follows_crash(*process, *threads))
    };
    // The highest process must continue a crashed one, which gives the candidates.
    let crashed = lives.iter().filter(|(_, life)| life.crash.is_some());
    let steps = crashed.filter_map(|(process, _)| highest.checked_sub(*process));
    steps.filter(|threads| *threads > 0).filter(fits).min()
}
