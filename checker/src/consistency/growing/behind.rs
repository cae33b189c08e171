//! Finds the stale answers of logs and sets, and their lags.
//!
//! Elements are never removed. So an answer is stale if it lacks an element that was certainly
//! present before the call, or reports a length that the log had certainly exceeded by then.

use rustc_hash::FxHashMap;

use super::{Growing, Shown};
use crate::consistency::staleness::Stale;
use crate::consistency::time::{Moment, NEVER};

/// The moments from which elements were certainly present, earliest first.
struct Arrivals<'a> {
    key: &'a Growing,
    /// When each entry was certainly present, with its number.
    entries: Vec<(Moment, u32)>,
    /// When each element, hidden ones too, was certainly present, with the act whose end showed
    /// that.
    elements: Vec<(Moment, u32)>,
    /// For each entry, the number of the last answer that had it.
    met: Vec<u32>,
}

/// The elements missing from an answer.
struct Lack {
    since: Moment,
    by: u32,
    elements: u64,
}

impl Growing {
    /// The stale answers. O(n log n), and the length of all answers.
    pub(crate) fn stale(&self) -> Vec<Stale> {
        let mut stale = self.lacking();
        let places = stale.iter().map(|stale| stale.read).zip(0..);
        let places: FxHashMap<u32, usize> = places.collect();
        for toggled in self.toggled.iter().flatten() {
            let Some(&place) = places.get(&toggled.read) else {
                stale.push(*toggled);
                continue;
            };
            let versions = stale[place].versions + toggled.versions;
            if stale[place].lag < toggled.lag {
                stale[place] = *toggled;
            }
            stale[place].versions = versions;
        }
        stale
    }

    /// The answers that lack an element which was present before their call and is never removed.
    fn lacking(&self) -> Vec<Stale> {
        let mut arrivals = Arrivals::new(self);
        let mut stale = Vec::new();
        for (number, act) in (1..).zip(&self.acts) {
            let Some(shown) = act.shown().filter(|shown| shown.denies()) else {
                continue;
            };
            if let Some(lack) = arrivals.lacking(shown, number, act.start) {
                stale.push(Stale {
                    read: act.source,
                    by: self.acts[lack.by as usize].source,
                    lag: act.start.abs_diff(lack.since),
                    versions: lack.elements,
                });
            }
        }
        stale
    }
}

impl<'a> Arrivals<'a> {
    fn new(key: &'a Growing) -> Self {
        let numbered = (0..).zip(&key.entries);
        let mut entries: Vec<(Moment, u32)> = numbered
            .filter(|(_, entry)| entry.effect < NEVER)
            .map(|(number, entry)| (entry.effect, number))
            .collect();
        entries.sort_unstable();
        let numbered = (0..).zip(&key.acts).filter(|(_, act)| act.puts);
        let mut elements: Vec<(Moment, u32)> = numbered
            .map(|(number, act)| match act.entry {
                Some(entry) => {
                    let entry = &key.entries[entry as usize];
                    (entry.effect, entry.effect_by)
                }
                None => (act.end.unwrap_or(NEVER), number),
            })
            .filter(|(moment, _)| *moment < NEVER)
            .collect();
        elements.sort_unstable();
        Arrivals {
            key,
            entries,
            elements,
            met: vec![0; key.entries.len()],
        }
    }

    /// The elements that an answer lacks although they had arrived, that is, were certainly
    /// present, when it was `called`. `None` if it lacks none.
    ///
    /// `answer` is a number from 1 on that no other answer has. It marks the answer's entries in
    /// `met`, which therefore needs no clearing.
    fn lacking(&mut self, shown: &Shown, answer: u32, called: Moment) -> Option<Lack> {
        let arrival = |entry: u32| self.key.entries[entry as usize].effect;
        let lack = |entry: u32, elements: u64| Lack {
            since: arrival(entry),
            by: self.key.entries[entry as usize].effect_by,
            elements,
        };

        // An answer that lists all elements is stale since the first arrival that it omits.
        if let Some(all) = &shown.all {
            let arrived = self.entries.partition_point(|&(moment, _)| moment < called);
            let listed = all.iter().filter(|&&entry| arrival(entry) < called).count();
            for &entry in all {
                self.met[entry as usize] = answer;
            }
            let &(_, first) = self.entries[..arrived]
                .iter()
                .find(|(_, entry)| self.met[*entry as usize] != answer)?;
            return Some(lack(first, (arrived - listed) as u64));
        }

        // An answer that denies one element is stale if that element had arrived.
        if let Some((entry, false)) = shown.one {
            return (arrival(entry) < called).then(|| lack(entry, 1));
        }

        // Otherwise the answer only bounds a log's length, and lacks the arrivals beyond that.
        let initial_length = self.key.log?;
        let arrived = self
            .elements
            .partition_point(|&(moment, _)| moment < called);
        let elements = (initial_length + arrived as u64).checked_sub(shown.most)?;
        let first = usize::try_from(shown.most.checked_sub(initial_length)?).ok()?;
        let &(since, by) = self.elements[..arrived].get(first)?;
        Some(Lack {
            since,
            by,
            elements,
        })
    }
}
