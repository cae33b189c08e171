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

    /// Collects garbage by mark and compact: drops the links that cannot be reached from `ends`,
    /// and updates `ends` to the new indices.
    pub(crate) fn collect(&mut self, ends: Vec<&mut u32>) {
        let marks = self.mark_reachable(&ends);
        let new_indices = self.compact(marks);
        for end in ends {
            relocate(end, &new_indices);
        }

        // Waiting until the links have doubled keeps the cost for each link constant.
        self.room = self.links.len() * 2;
    }

    /// A mark for each link, which is `NONE` if the link cannot be reached from `ends`.
    fn mark_reachable(&self, ends: &[&mut u32]) -> Vec<u32> {
        const REACHABLE: u32 = 0;

        let mut marks = vec![NONE; self.links.len()];
        for end in ends {
            let mut link = **end;
            while link != NONE && marks[link as usize] != REACHABLE {
                marks[link as usize] = REACHABLE;
                link = self.links[link as usize].before;
            }
        }
        marks
    }

    /// Keeps only the marked links, and returns their new indices in the memory of `marks`.
    fn compact(&mut self, marks: Vec<u32>) -> Vec<u32> {
        let mut new_indices = marks;
        let mut kept = 0;
        for old_index in 0..self.links.len() {
            if new_indices[old_index] == NONE {
                continue;
            }
            // Links point backwards, so the predecessor already has its new index.
            let mut link = self.links[old_index];
            relocate(&mut link.before, &new_indices);
            self.links[kept] = link;
            new_indices[old_index] = narrow(kept);
            kept += 1;
        }
        self.links.truncate(kept);
        new_indices
    }

    /// Bytes, counting what growing and dropping would add.
    pub(crate) fn bytes(&self) -> usize {
        self.links.capacity() * (size_of::<TrailLink>() * 3 + size_of::<u32>())
    }
}

/// Replaces the index of a link by its index after compaction. `NONE` stays as it is.
fn relocate(link: &mut u32, new_indices: &[u32]) {
    if *link != NONE {
        *link = new_indices[*link as usize];
    }
}
