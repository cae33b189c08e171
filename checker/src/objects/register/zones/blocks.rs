//! Sorts the blocks (chains of clusters), and finds those whose zones conflict.

use super::{Clash, NONE, nearly};

/// The operations on a sequence of values that replace each other by compare-and-set. They are
/// adjacent in every linearization.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClusterChain {
    /// The earliest return among the chain's operations.
    pub(super) first_return: u32,
    /// The latest call among the chain's operations.
    pub(super) last_call: u32,
    /// The cluster of the chain's first value.
    pub(super) first: u32,
    pub(super) register: u32,
}

impl ClusterChain {
    /// Whether one of the chain's operations returned before another was called (a forward zone),
    /// so that its values occupy the register in between.
    fn is_forward(&self) -> bool {
        self.first_return < self.last_call
    }

    /// The key by which blocks are sorted. A forward zone stands where it begins. A backward one
    /// takes the first moment that it can have, its last call, and comes before a zone that begins
    /// there.
    fn place(&self) -> u64 {
        u64::from(self.first_return.min(self.last_call)) << 1 | u64::from(self.is_forward())
    }
}

/// The blocks built from some clusters, and the clashes found while building them.
pub(super) struct BlockLayout {
    pub(super) blocks: Vec<ClusterChain>,
    pub(super) clashes: Vec<Clash>,
}

impl BlockLayout {
    /// An empty layout with capacity for the blocks of this many clusters.
    pub(super) fn with_capacity(clusters: usize) -> Self {
        BlockLayout {
            blocks: Vec::with_capacity(clusters),
            clashes: Vec::new(),
        }
    }

    /// Adds the block or the clash that a cluster gave, if any.
    pub(super) fn add(&mut self, made: Result<Option<ClusterChain>, Clash>) {
        match made {
            Ok(None) => {}
            Ok(Some(block)) => self.blocks.push(block),
            Err(clash) => self.clashes.push(clash),
        }
    }

    /// Puts the blocks in order.
    pub(super) fn sort(&mut self) {
        nearly::sort_by_key(&mut self.blocks, ClusterChain::place);
    }

    /// Merges sorted layouts into one sorted layout.
    pub(super) fn together(parts: Vec<BlockLayout>) -> BlockLayout {
        parts
            .into_iter()
            .reduce(BlockLayout::with)
            .unwrap_or(BlockLayout::with_capacity(0))
    }

    /// Merges another sorted layout into this one. Only the short overlap of the two is sorted
    /// again.
    fn with(mut self, more: BlockLayout) -> BlockLayout {
        let last = self.blocks.last().map(ClusterChain::place);
        let first = more.blocks.first().map(ClusterChain::place);
        let place = |block: &ClusterChain| Some(block.place());
        let from = self.blocks.partition_point(|block| place(block) <= first);
        let to = more.blocks.partition_point(|block| place(block) < last);
        let to = self.blocks.len() + to;
        self.blocks.extend(more.blocks);
        self.clashes.extend(more.clashes);
        nearly::sort_by_key(&mut self.blocks[from..to], ClusterChain::place);
        self
    }
}

/// Finds the conflicts among sorted blocks: no block may have a return before the last call of the
/// preceding forward zone of its register.
pub(super) fn clashes(blocks: &[ClusterChain], registers: usize) -> Vec<Clash> {
    let mut clashes = Vec::new();
    // The last call and the first cluster of the last forward block of each register.
    let mut last = vec![(0, NONE); registers];
    for block in blocks {
        let last = &mut last[block.register as usize];
        let (last_call, first) = *last;
        if last_call > block.first_return {
            clashes.push(Clash::Between(first, block.first));
        }
        if block.is_forward() {
            *last = (block.last_call, block.first);
        }
    }
    clashes
}
