//! Jepsen's threads: one whose client crashed goes on under the number of its process plus the
//! number of threads. A lock knows its holder by the client, which is the same.

use rustc_hash::FxHashMap;

use crate::events::event::Kind;

/// More processes than these are left as they are.
const MOST: usize = 10_000;

/// How many threads there are, if any process is one that goes on after a crash. It takes the
/// process and the kind of each event of a client. O(n).
pub(super) fn count(events: impl Iterator<Item = (u64, Kind)>) -> Option<u64> {
    // When each process came first, and where it crashed.
    let mut lives: FxHashMap<u64, (usize, Option<usize>)> = FxHashMap::default();
    for (index, (process, kind)) in events.enumerate() {
        let life = lives.entry(process).or_insert((index, None));
        life.1 = (kind == Kind::Info).then_some(index);
    }
    if lives.len() > MOST || lives.values().all(|(_, crash)| crash.is_none()) {
        return None;
    }
    let goes_on = |process: u64, threads: u64| {
        let (first, _) = lives[&process];
        let before = process
            .checked_sub(threads)
            .and_then(|before| lives.get(&before));
        matches!(before, Some((_, Some(crash))) if *crash < first)
    };
    let highest = *lives.keys().max()?;
    let fits = |threads: &u64| {
        let mut later = lives
            .keys()
            .filter(|process| **process >= *threads)
            .peekable();
        later.peek().is_some() && later.all(|process| goes_on(*process, *threads))
    };
    let crashed = lives.iter().filter(|(_, (_, crash))| crash.is_some());
    let steps = crashed.filter_map(|(process, _)| highest.checked_sub(*process));
    steps.filter(|threads| *threads > 0).filter(fits).min()
}
