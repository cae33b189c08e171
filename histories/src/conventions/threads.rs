//! Jepsen's threads: one whose client crashed goes on under the number of its process plus the
//! number of threads. A lock knows its holder by the client, which is the same.

use rustc_hash::FxHashMap;

use crate::events::event::{Kind, Process};
use crate::events::recording::Recording;

/// More processes than these are left as they are.
const MOST: usize = 10_000;

/// Gives each thread of a lock's history one number, if the numbers are Jepsen's. O(n).
pub(super) fn join(recording: &mut Recording) {
    let Some(threads) = threads(recording) else {
        return;
    };
    for event in &mut recording.events {
        if let Process::Client(process) = &mut event.process {
            *process %= threads;
        }
    }
}

/// How many threads there are, if any process is one that goes on after a crash.
fn threads(recording: &Recording) -> Option<u64> {
    // When each process came first, and where it crashed.
    let mut lives: FxHashMap<u64, (usize, Option<usize>)> = FxHashMap::default();
    for (index, event) in recording.events.iter().enumerate() {
        if let Process::Client(process) = event.process {
            let life = lives.entry(process).or_insert((index, None));
            life.1 = (event.kind == Kind::Info).then_some(index);
        }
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
