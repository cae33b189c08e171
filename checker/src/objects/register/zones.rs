//! Zones: registers whose values are written once each are judged in linear time.
//!
//! Such a value is current once, without interruption: from the operation that wrote it to the next
//! that changes the register. So the operations of one value, its *cluster*, stand together in any
//! order that explains the history, the writer first. Let `f` be the first return in a cluster and
//! `s` its last call. A cluster can come before another exactly if none of the other's operations
//! returned before one of its own was called: if its `s` is not after the other's `f`. Gibbons and
//! Korach (1997) call what lies between `f` and `s` a zone: *forward* if `f` is before `s`, for
//! then the value is known to be current all the while; else *backward*, and one moment between `s`
//! and `f` is enough for it.
//!
//! There is an order exactly if no two forward zones overlap and no backward zone lies inside a
//! forward one. (Two backward zones never conflict: each would need its `s` after the `f` of the
//! other, and with `s <= f` in both that closes a circle.) For then each backward zone has a moment
//! outside all forward ones, and in the order of these moments and of the forward zones every
//! cluster can come before all later ones.
//!
//! Extensions to the textbook algorithm:
//!
//! - A compare-and-set that matched puts its cluster right behind that of the old value. Clusters
//!   linked so are a *chain*: one block, with the least `f` and the greatest `s`, whose inner order
//!   is given and only has to be checked. If two took the same value, or a chain goes in a circle,
//!   there is no order.
//! - An unknown update happened if an operation saw its value. Else it is left out: no answer would
//!   differ. An unknown compare-and-set that happened saw its old value.
//! - The initial value was written before everything.
//! - A comparison that did not match and told what it found is a read.
//!
//! O(n), but for a sort of what is nearly sorted. Values that are written twice, operations that
//! are neither reads nor updates of the whole, and `after` links are left to other algorithms.
//!
//! Many registers are judged at once, in the order of time and not one after the other, so that
//! what is looked at lies together in memory. For the same reason time is what several threads
//! share: each takes a [`ZoneStretch`] of it, whatever registers are used there.

mod blocks;
mod cluster;
mod conflict;
mod nearly;
mod stretch;
#[cfg(test)]
mod tests;

use rustc_hash::FxHashMap;

use crate::parallel;
use crate::spec::partition::narrow;
use blocks::{BlockLayout, ClusterChain};
use cluster::{Cluster, START};
pub(crate) use conflict::Conflict;
pub(crate) use stretch::{StretchBorder, ZoneStretch};

/// Marks an absent value, row or return.
pub(crate) const NONE: u32 = u32::MAX;

/// The value that a register starts with.
pub(crate) const INITIAL: u32 = NONE - 1;

/// One operation on a register. Times are positions raised by one, so that 0 is before everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ZoneRow {
    pub(crate) called: u32,
    /// When the operation returned; [`NONE`] if its outcome is unknown.
    pub(crate) returned: u32,
    pub(crate) register: u32,
    /// The value that was there before, if the operation tells.
    pub(crate) saw: u32,
    /// The value that was there afterwards, if the operation put it there.
    pub(crate) made: u32,
}

/// The result of the zone algorithm for some registers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Zoned {
    /// One order for all covered registers, cut into consecutive pieces. The rows of each register
    /// within it are that register's order. Rows that did not happen are absent. Empty if there is
    /// a conflict.
    pub(crate) order: Vec<Vec<u32>>,
    /// One conflict for each register that has no order.
    pub(crate) conflicts: Vec<Conflict>,
    /// For each register, whether the zone algorithm does not cover it.
    pub(crate) excused: Vec<bool>,
}

/// The times of rows, by number, as in [`ZoneRow`].
pub(crate) trait Times: Sync {
    fn called(&self, row: u32) -> u32;
    fn returned(&self, row: u32) -> u32;
}

/// The zone algorithm for many registers. Add their rows in the order of the calls, and then judge.
pub(crate) struct Zones {
    /// The clusters: first that of each register's initial value, then one for each value id, then
    /// those of values that occur in a second register.
    clusters: Vec<Cluster>,
    /// The cluster for each register and value, where another register has already claimed the
    /// value's default cluster.
    elsewhere: FxHashMap<(u32, u32), u32>,
    /// For each read, the previous read of the same value.
    earlier: Vec<u32>,
    swaps: Vec<Swap>,
    /// The compare-and-set links of each cluster; empty if there are none.
    links: Vec<ClusterLink>,
    /// For each register, whether it is not covered or already has a clash.
    out_of_play: Vec<bool>,
    clashes: Vec<Clash>,
}

/// A compare-and-set that matched, or may have; it leads from one cluster to another.
#[derive(Clone, Copy, Debug)]
struct Swap {
    row: u32,
    from: u32,
    to: u32,
}

/// The links that compare-and-sets give a cluster.
#[derive(Clone, Copy, Debug)]
struct ClusterLink {
    /// Whether a compare-and-set wrote the cluster's value.
    is_target: bool,
    /// The cluster of the value by which a compare-and-set replaced this one.
    successor: u32,
}

/// Why a register has no order. The numbers identify clusters.
#[derive(Clone, Copy, Debug)]
enum Clash {
    /// An operation saw a value that no operation wrote, or saw it before it was written.
    Unwritten(u32),
    /// Two compare-and-sets replaced the same value; these are the clusters of their new values.
    TakenTwice(u32, u32),
    /// Compare-and-sets form a cycle of values that no write starts.
    Circle(u32),
    /// Of two chains (by their first clusters) each would have to come first.
    Between(u32, u32),
    /// A value was seen after its replacement. The numbers are the chain's first cluster and the
    /// replacement's.
    Inside(u32, u32),
}

impl Zones {
    /// Empty zones for these numbers of registers, values and rows.
    pub(super) fn new(registers: u32, values: usize, rows: usize) -> Self {
        let mut clusters = vec![Cluster::EMPTY; values + registers as usize];
        for (register, cluster) in (0..registers).zip(&mut clusters) {
            *cluster = Cluster::initial(register);
        }
        Zones {
            clusters,
            elsewhere: FxHashMap::default(),
            earlier: vec![NONE; rows],
            swaps: Vec::new(),
            links: Vec::new(),
            out_of_play: vec![false; registers as usize],
            clashes: Vec::new(),
        }
    }

    /// Marks a register as not covered, which leaves it to other algorithms.
    pub(super) fn mark_not_covered(&mut self, register: u32) {
        self.out_of_play[register as usize] = true;
    }

    pub(super) fn is_not_covered(&self, register: u32) -> bool {
        self.out_of_play[register as usize]
    }

    /// Whether the zone algorithm covers none of the registers.
    pub(crate) fn excuse_all(&self) -> bool {
        !self.out_of_play.contains(&false)
    }

    /// Adds the next row that no [`ZoneStretch`] took. A row that neither reads nor writes is
    /// ignored. A second write of a value marks its register as not covered.
    pub(super) fn add_row(&mut self, number: u32, row: ZoneRow) {
        let mut cluster = |value| (value != NONE).then(|| self.cluster(row.register, value));
        let made = cluster(row.made);
        let saw = cluster(row.saw);
        let Some(at) = made.or(saw) else { return };
        let cluster = &mut self.clusters[at as usize];
        cluster.widen(&row);
        if made.is_none() {
            self.earlier[number as usize] = std::mem::replace(&mut cluster.reader, number);
        } else if cluster.writer != NONE {
            self.mark_not_covered(row.register);
        } else {
            cluster.writer = number;
            if let Some(from) = saw {
                self.swaps.push(Swap {
                    row: number,
                    from,
                    to: at,
                });
            }
        }
    }

    /// Judges the rows that were added, in parallel. O(n), except for sorting.
    pub(crate) fn judge(mut self, times: &impl Times, threads: usize) -> Zoned {
        self.link_up(times);
        let blocks = self.lay_out(times, threads);
        for clash in blocks::clashes(&blocks, self.out_of_play.len()) {
            self.record_clash(clash);
        }
        let order = if self.clashes.is_empty() {
            self.order(&blocks, threads)
        } else {
            Vec::new()
        };
        let conflict = |&clash: &Clash| self.conflict(times, clash);
        Zoned {
            order,
            conflicts: self.clashes.iter().map(conflict).collect(),
            excused: self.excused(),
        }
    }

    fn registers(&self) -> u32 {
        narrow(self.out_of_play.len())
    }

    /// The cluster of a value. Most values are met in one register only, and found by an index.
    fn cluster(&mut self, register: u32, value: u32) -> u32 {
        if value == INITIAL {
            return register;
        }
        let at = self.registers() + value;
        if self.clusters[at as usize].belongs_to(register) {
            return at;
        }
        let next = narrow(self.clusters.len());
        let at = *self.elsewhere.entry((register, value)).or_insert(next);
        if at == next {
            self.clusters.push(Cluster::of(register));
        }
        at
    }

    fn at(&self, cluster: u32) -> &Cluster {
        &self.clusters[cluster as usize]
    }

    /// Records that a register has no order. Only its first clash counts.
    fn record_clash(&mut self, clash: Clash) {
        let register = self.at(clash.cluster()).register as usize;
        if !std::mem::replace(&mut self.out_of_play[register], true) {
            self.clashes.push(clash);
        }
    }

    /// For each register, whether the zone algorithm leaves it to other algorithms. A register with
    /// a conflict counts as decided.
    fn excused(&self) -> Vec<bool> {
        let mut excused = self.out_of_play.clone();
        for clash in &self.clashes {
            excused[self.at(clash.cluster()).register as usize] = false;
        }
        excused
    }

    /// Finds the compare-and-sets that happened; an unknown one did if its value was read, or taken
    /// by one that happened.
    fn link_up(&mut self, times: &impl Times) {
        if self.swaps.is_empty() {
            return;
        }
        self.links.resize(self.clusters.len(), ClusterLink::NONE);
        for swap in &self.swaps {
            self.links[swap.to as usize].is_target = true;
        }
        for at in 0..self.swaps.len() {
            let swap = self.swaps[at];
            if times.returned(swap.row) != NONE || self.at(swap.to).reader != NONE {
                self.happened(times, swap);
            }
        }
    }

    /// Links the clusters of a compare-and-set that happened, and those of the unknown ones that
    /// led to its old value.
    fn happened(&mut self, times: &impl Times, mut swap: Swap) {
        let register = self.at(swap.to).register as usize;
        while !self.out_of_play[register] {
            let link = &mut self.links[swap.from as usize];
            match link.successor {
                NONE => link.successor = swap.to,
                same if same == swap.to => return,
                other => return self.record_clash(Clash::TakenTwice(other, swap.to)),
            }
            let writer = self.at(swap.from).writer;
            if !self.link(swap.from).is_target || times.returned(writer) != NONE {
                return;
            }
            swap = self.swap_of(writer);
        }
    }

    /// The compare-and-set of a row.
    fn swap_of(&self, row: u32) -> Swap {
        let at = self.swaps.partition_point(|swap| swap.row < row);
        self.swaps[at]
    }

    /// Builds a block for each chain of values that compare-and-sets link, in parallel, and sorts
    /// the blocks by time. Records the conflicts found on the way.
    fn lay_out(&mut self, times: &impl Times, threads: usize) -> Vec<ClusterChain> {
        let parts = parallel::ranges(self.clusters.len(), threads);
        let parts = parallel::side_by_side(parts, |part| {
            // The other parts are merged into the first, so it gets the capacity for all.
            let room = if part.start == 0 {
                part.len() * threads
            } else {
                part.len()
            };
            let mut layout = BlockLayout::with_capacity(room);
            for first in part {
                layout.add(self.block(times, narrow(first)));
            }
            layout.sort();
            layout
        });
        let layout = BlockLayout::together(parts);
        layout
            .clashes
            .into_iter()
            .for_each(|clash| self.record_clash(clash));
        if !self.swaps.is_empty() {
            self.find_circles(&layout.blocks);
        }
        layout.blocks
    }

    /// Builds the chain of values that compare-and-sets link to the value of cluster `first`, as in
    /// `write 1, cas 1 to 2, cas 2 to 3`. Returns `None` if no chain starts there.
    ///
    /// Fails if a value was seen before its write or after its replacement.
    fn block(&self, times: &impl Times, first: u32) -> Result<Option<ClusterChain>, Clash> {
        let cluster = self.at(first);
        if cluster.register == NONE || self.is_not_covered(cluster.register) {
            return Ok(None);
        }

        let link = self.link(first);
        if was_seen_unwritten(cluster, link, times) {
            return Err(Clash::Unwritten(first));
        }
        if !starts_chain(cluster, link) {
            return Ok(None);
        }

        let chain = ClusterChain {
            first_return: cluster.first_return,
            last_call: cluster.last_call,
            first,
            register: cluster.register,
        };
        self.with_chain(chain, link.successor).map(Some)
    }

    /// Extends a block by the clusters that compare-and-sets chain to it, and checks their order.
    fn with_chain(&self, mut block: ClusterChain, mut next: u32) -> Result<ClusterChain, Clash> {
        while next != NONE {
            let &Cluster {
                first_return,
                last_call,
                ..
            } = self.at(next);
            if block.last_call > first_return {
                return Err(Clash::Inside(block.first, next));
            }
            block.first_return = block.first_return.min(first_return);
            block.last_call = block.last_call.max(last_call);
            next = self.link(next).successor;
        }
        Ok(block)
    }

    fn link(&self, cluster: u32) -> ClusterLink {
        let link = self.links.get(cluster as usize);
        link.copied().unwrap_or(ClusterLink::NONE)
    }

    /// The clusters of a chain, from one on.
    fn chain_from(&self, first: u32) -> impl Iterator<Item = u32> {
        let next = |&cluster: &u32| {
            let next = self.link(cluster).successor;
            (next != NONE).then_some(next)
        };
        std::iter::successors(Some(first), next)
    }

    /// Records a clash for the compare-and-sets that happened but are in no block: they form a
    /// cycle.
    fn find_circles(&mut self, blocks: &[ClusterChain]) {
        let mut in_chain = vec![false; self.clusters.len()];
        for block in blocks {
            self.chain_from(block.first)
                .for_each(|at| in_chain[at as usize] = true);
        }
        for at in 0..self.swaps.len() {
            let Swap { from, to, .. } = self.swaps[at];
            if !in_chain[to as usize] && self.link(from).successor == to {
                self.record_clash(Clash::Circle(to));
            }
        }
    }

    /// The rows, block after block; each value's writer, then its readers as they were called.
    fn order(&self, blocks: &[ClusterChain], threads: usize) -> Vec<Vec<u32>> {
        let pieces = parallel::ranges(blocks.len(), threads);
        parallel::side_by_side(pieces, |piece| self.order_of(&blocks[piece]))
    }

    /// The rows of some blocks. Readers are linked backwards, so it is put together from the end.
    fn order_of(&self, blocks: &[ClusterChain]) -> Vec<u32> {
        let mut backwards = Vec::with_capacity(3 * blocks.len());
        let mut rest = Vec::new();
        for block in blocks.iter().rev() {
            rest.extend(self.chain_from(block.first).skip(1));
            while let Some(cluster) = rest.pop() {
                self.put_backwards(cluster, &mut backwards);
            }
            self.put_backwards(block.first, &mut backwards);
        }
        backwards.reverse();
        backwards
    }

    fn put_backwards(&self, cluster: u32, rows: &mut Vec<u32>) {
        let &Cluster {
            writer, mut reader, ..
        } = self.at(cluster);
        while reader != NONE {
            rows.push(reader);
            reader = self.earlier[reader as usize];
        }
        if writer != START {
            rows.push(writer);
        }
    }
}

/// Whether a read returned the cluster's value, or a compare-and-set replaced it.
#[inline]
fn was_seen(cluster: &Cluster, link: ClusterLink) -> bool {
    cluster.reader != NONE || link.successor != NONE
}

/// Whether the cluster's value was seen although no write of it had been called.
#[inline]
fn was_seen_unwritten(cluster: &Cluster, link: ClusterLink, times: &impl Times) -> bool {
    if cluster.writer == NONE && was_seen(cluster, link) {
        return true;
    }

    // To save time, look up the writer's call only if some return precedes some call.
    cluster.first_return < cluster.last_call
        && cluster.writer != START
        && cluster.first_return < times.called(cluster.writer)
}

/// Whether the cluster's value is the first of a chain. One that a compare-and-set wrote never is.
/// An unknown write or an initial value counts only if it was seen.
#[inline]
fn starts_chain(cluster: &Cluster, link: ClusterLink) -> bool {
    let was_certainly_written = cluster.first_return != NONE && cluster.writer != START;
    !link.is_target && (was_certainly_written || was_seen(cluster, link))
}

impl ClusterLink {
    const NONE: ClusterLink = ClusterLink {
        is_target: false,
        successor: NONE,
    };
}

impl Clash {
    /// One of the clusters involved, which identifies the register.
    fn cluster(self) -> u32 {
        match self {
            Clash::Unwritten(at)
            | Clash::TakenTwice(at, _)
            | Clash::Circle(at)
            | Clash::Between(at, _)
            | Clash::Inside(at, _) => at,
        }
    }
}
