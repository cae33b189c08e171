//! Stores the sequence of operations that led to each configuration of a search.

use super::NONE;
use crate::spec::partition::narrow;

/// Which operations led to each configuration, as chains that share their beginnings.
#[derive(Debug, Default)]
pub(crate) struct Trails {
    links: Vec<TrailLink>,
    /// How many links there may be before those that lead nowhere are dropped.
    room: usize,
}

#[derive(Clone, Copy, Debug)]
struct TrailLink {
    before: u32,
    op: u32,
}

impl Trails {
    /// The least number of links at which unreachable ones are dropped.
    const ROOM: usize = 1 << 16;

    /// Adds a link for `op` after the link `before`, and returns its index.
    pub(crate) fn push(&mut self, before: u32, op: u32) -> u32 {
        self.links.push(TrailLink { before, op });
        narrow(self.links.len() - 1)
    }

    /// The operations that lead to a link, in order.
    pub(crate) fn trail(&self, end: u32) -> Vec<u32> {
        let first = (end != NONE).then_some(end);
        let links = std::iter::successors(first, |&at| {
            let before = self.links[at as usize].before;
            (before != NONE).then_some(before)
        });
        let mut trail: Vec<u32> = links.map(|at| self.links[at as usize].op).collect();
        trail.reverse();
        trail
    }

    /// Whether it is time to [`collect`](Trails::collect).
    pub(crate) fn needs_collection(&self) -> bool {
        self.links.len() >= self.room.max(Self::ROOM)
    }

    /// Collects garbage. A trail is an order of operations, linked backwards from its end. This
    /// drops the links that no trail in `ends` uses, and updates `ends` to the new indices.
    pub(crate) fn collect(&mut self, ends: Vec<&mut u32>) {
        const MARKED: u32 = 0;

        // Mark the links behind each end.
        let mut new_index = vec![NONE; self.links.len()];
        for &&mut end in &ends {
            let mut link = end;
            while link != NONE && new_index[link as usize] == NONE {
                new_index[link as usize] = MARKED;
                link = self.links[link as usize].before;
            }
        }

        // Move the marked links to the front, and note their new indices.
        let mut kept = 0;
        for link in 0..self.links.len() {
            if new_index[link] != NONE {
                let TrailLink { before, op } = self.links[link];
                // Links point backwards, so the predecessor already has its new index.
                let before = if before == NONE {
                    NONE
                } else {
                    new_index[before as usize]
                };
                self.links[kept] = TrailLink { before, op };
                new_index[link] = narrow(kept);
                kept += 1;
            }
        }
        self.links.truncate(kept);
        for end in ends.into_iter().filter(|end| **end != NONE) {
            *end = new_index[*end as usize];
        }

        // Waiting until the links have doubled keeps the cost for each link constant.
        self.room = kept * 2;
    }

    /// Bytes, counting what growing and dropping would add.
    pub(crate) fn bytes(&self) -> usize {
        self.links.capacity() * (size_of::<TrailLink>() * 3 + size_of::<u32>())
    }
}
