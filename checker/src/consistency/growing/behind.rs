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
    last_listed_by: Vec<u32>,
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
        for (number, act) in (1..).zip(&self.operations) {
            let Some(shown) = act.shown().filter(|shown| shown.denies()) else {
                continue;
            };
            if let Some(lack) = arrivals.missing_from_answer(shown, number, act.start) {
                stale.push(Stale {
                    read: act.source,
                    by: self.operations[lack.by as usize].source,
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
        let numbered = (0..).zip(&key.operations).filter(|(_, act)| act.puts);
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
            last_listed_by: vec![0; key.entries.len()],
        }
    }

    /// Finds the elements that an answer lacks although they had arrived, that is, were certainly
    /// present, when it was `called`. `None` if it lacks none.
    fn missing_from_answer(
        &mut self,
        shown: &Shown,
        answer_id: u32,
        called: Moment,
    ) -> Option<Lack> {
        if let Some(listed) = &shown.all {
            return self.missing_from_list(listed, answer_id, called);
        }
        if let Some((entry, is_present)) = shown.one
            && !is_present
        {
            let lack = self.lack_of_entry(entry);
            return (lack.since < called).then_some(lack);
        }
        self.missing_beyond_length(shown.max_length, called)
    }

    /// Finds the arrivals that a list of all elements omits. The list is stale since the first of
    /// them.
    ///
    /// `answer_id` is a number from 1 on that no other answer has, so `last_listed_by` needs no
    /// clearing.
    fn missing_from_list(
        &mut self,
        listed: &[u32],
        answer_id: u32,
        called: Moment,
    ) -> Option<Lack> {
        let arrived = self.entries.partition_point(|&(moment, _)| moment < called);
        let arrived_and_listed = listed
            .iter()
            .filter(|&&entry| self.key.entries[entry as usize].effect < called)
            .count();

        for &entry in listed {
            self.last_listed_by[entry as usize] = answer_id;
        }
        let &(_, first_omitted) = self.entries[..arrived]
            .iter()
            .find(|(_, entry)| self.last_listed_by[*entry as usize] != answer_id)?;
        Some(Lack {
            elements: (arrived - arrived_and_listed) as u64,
            ..self.lack_of_entry(first_omitted)
        })
    }

    /// Finds the arrivals that do not fit into a log of `max_length` elements.
    fn missing_beyond_length(&self, max_length: u64, called: Moment) -> Option<Lack> {
        let initial_length = self.key.initial_log_length?;
        let arrived = self
            .elements
            .partition_point(|&(moment, _)| moment < called);
        let elements = (initial_length + arrived as u64).checked_sub(max_length)?;
        let first_missing = usize::try_from(max_length.checked_sub(initial_length)?).ok()?;
        let &(since, by) = self.elements[..arrived].get(first_missing)?;
        Some(Lack {
            since,
            by,
            elements,
        })
    }

    fn lack_of_entry(&self, entry: u32) -> Lack {
        let entry = &self.key.entries[entry as usize];
        Lack {
            since: entry.effect,
            by: entry.effect_by,
            elements: 1,
        }
    }
}
