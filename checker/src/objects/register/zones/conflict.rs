//! The few rows that suffice to show that there is no order.
//!
//! All clusters but those that clash are left out as a whole, after a compare-and-set out of a
//! cluster that goes has been weakened to a write: values are written once, so no other operation
//! can tell. Reads are left out as they please. Each step maps an order of what was to an order of
//! what is left.

use super::cluster::{Cluster, START};
use super::{Clash, NONE, Times, Zones};

/// Rows that no order explains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Conflict {
    pub(crate) register: u32,
    pub(crate) rows: Vec<u32>,
    /// The compare-and-sets among `rows` that count as writes, since the writer of their old value
    /// was left out.
    pub(crate) weakened: Vec<u32>,
}

impl Zones {
    /// Selects the rows that show a clash: a few of each cluster involved, and the swaps between
    /// them.
    pub(super) fn conflict(&self, times: &impl Times, clash: Clash) -> Conflict {
        let mut core = Core {
            zones: self,
            times,
            chosen: Vec::new(),
        };
        match clash {
            Clash::Unwritten(at) => core.unwritten(at),
            Clash::TakenTwice(first, second) => {
                core.cluster(self.swap_of(self.at(first).writer).from);
                core.cluster(first);
                core.cluster(second);
            }
            Clash::Circle(at) => core.circle(at),
            Clash::Between(first, second) => {
                core.chain(first);
                core.chain(second);
            }
            Clash::Inside(first, at) => core.inside(first, at),
        }
        core.finish(clash)
    }
}

struct Core<'a, T> {
    zones: &'a Zones,
    times: &'a T,
    chosen: Vec<u32>,
}

impl<T: Times> Core<'_, T> {
    fn finish(mut self, clash: Clash) -> Conflict {
        self.chosen.sort_unstable();
        self.chosen.dedup();
        let rows = self.chosen;
        let left_out = |&row: &u32| {
            let swap = self.zones.swaps.binary_search_by_key(&row, |swap| swap.row);
            swap.is_ok_and(|at| {
                let writer = self.zones.at(self.zones.swaps[at].from).writer;
                writer < START && rows.binary_search(&writer).is_err()
            })
        };
        Conflict {
            register: self.zones.at(clash.cluster()).register,
            weakened: rows.iter().copied().filter(left_out).collect(),
            rows,
        }
    }

    /// The rows that read a cluster's value.
    fn readers(&self, at: u32) -> impl Iterator<Item = u32> {
        let present = |row: u32| (row != NONE).then_some(row);
        let earlier = move |&row: &u32| present(self.zones.earlier[row as usize]);
        std::iter::successors(present(self.zones.at(at).reader), earlier)
    }

    /// Selects a cluster's write. If its outcome is unknown, also selects an operation that proves
    /// it.
    fn cluster(&mut self, at: u32) {
        let mut at = at;
        while at != NONE {
            let Cluster { writer, reader, .. } = *self.zones.at(at);
            if writer >= START {
                return;
            }
            self.chosen.push(writer);
            if self.times.returned(writer) != NONE {
                return;
            }
            if reader != NONE {
                return self.chosen.push(reader);
            }
            at = self.zones.link(at).successor;
        }
    }

    /// Selects the write of a value, if there is one, and the first operation that saw the value.
    fn unwritten(&mut self, at: u32) {
        self.cluster(at);
        let returned = |&reader: &u32| self.times.returned(reader);
        match self.readers(at).min_by_key(returned) {
            Some(reader) => self.chosen.push(reader),
            None => self.cluster(self.zones.link(at).successor),
        }
    }

    /// Selects the compare-and-sets of the cycle of values through cluster `start`.
    fn circle(&mut self, start: u32) {
        let mut at = start;
        loop {
            self.cluster(at);
            at = self.zones.link(at).successor;
            if at == start || at == NONE {
                return;
            }
        }
    }

    /// Selects the row of a chain that returned first, and the one that was called last.
    fn chain(&mut self, first: u32) {
        let chain: Vec<u32> = self.zones.chain_from(first).collect();
        let first_return = (0..chain.len()).min_by_key(|&at| self.zones.at(chain[at]).first_return);
        let last_call = (0..chain.len()).max_by_key(|&at| self.zones.at(chain[at]).last_call);
        if let (Some(first_return), Some(last_call)) = (first_return, last_call) {
            self.stretch(&chain, first_return, last_call);
        }
    }

    /// Selects the first return of cluster `at`, and the last call of the clusters before it in its
    /// chain.
    fn inside(&mut self, first: u32, at: u32) {
        let before = self
            .zones
            .chain_from(first)
            .take_while(|&cluster| cluster != at);
        let mut chain: Vec<u32> = before.collect();
        let last_call = (0..chain.len()).max_by_key(|&at| self.zones.at(chain[at]).last_call);
        chain.push(at);
        if let Some(last_call) = last_call {
            self.stretch(&chain, chain.len() - 1, last_call);
        }
    }

    /// Takes the extreme rows of two clusters of a chain, and the writers from the one to the
    /// other.
    fn stretch(&mut self, chain: &[u32], first: usize, second: usize) {
        self.extremes(chain[first]);
        self.extremes(chain[second]);
        for &at in &chain[first.min(second)..=first.max(second)] {
            self.cluster(at);
        }
    }

    /// Selects the reads that bound a cluster's zone: with its first return, and with its last
    /// call.
    fn extremes(&mut self, at: u32) {
        let Cluster {
            first_return,
            last_call,
            ..
        } = *self.zones.at(at);
        let first = self
            .readers(at)
            .find(|&reader| self.times.returned(reader) == first_return);
        let last = self
            .readers(at)
            .find(|&reader| self.times.called(reader) == last_call);
        self.chosen.extend(first);
        self.chosen.extend(last);
    }
}
