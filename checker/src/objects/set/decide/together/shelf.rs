//! Many rows of numbers that differ in little, kept as trees that share their branches. Equal rows
//! have one number, so that to compare them is to compare that.

use crate::search::table::Interner;

/// A row, or a branch of it.
pub(super) type Node = u32;

/// Rows of one length.
pub(super) struct Shelf {
    branches: Interner<(Node, Node)>,
    /// How many branches are between a row and its numbers.
    height: u32,
}

impl Shelf {
    /// For rows that are at least so long.
    pub(super) fn new(length: usize) -> Self {
        Shelf {
            branches: Interner::new(),
            height: length.next_power_of_two().trailing_zeros(),
        }
    }

    /// How many branches are between a row and its numbers.
    pub(super) fn height(&self) -> u32 {
        self.height
    }

    /// A row of these numbers, and this one where there are no more.
    pub(super) fn row(&mut self, numbers: &[u32], rest: u32) -> Node {
        let mut nodes = numbers.to_vec();
        nodes.resize(1 << self.height, rest);
        while nodes.len() > 1 {
            nodes = nodes
                .chunks(2)
                .map(|pair| self.join(pair[0], pair[1]))
                .collect();
        }
        nodes[0]
    }

    pub(super) fn join(&mut self, left: Node, right: Node) -> Node {
        self.branches.intern((left, right)).0
    }

    /// The halves of a branch.
    pub(super) fn halves(&self, node: Node) -> (Node, Node) {
        *self.branches.get(node)
    }

    pub(super) fn get(&self, row: Node, at: u32) -> u32 {
        (0..self.height).rev().fold(row, |node, level| {
            let (left, right) = self.halves(node);
            if at >> level & 1 == 0 { left } else { right }
        })
    }

    /// The row with another number at a place.
    pub(super) fn set(&mut self, row: Node, at: u32, number: u32) -> Node {
        let mut others = Vec::new();
        let mut node = row;
        for level in (0..self.height).rev() {
            let (left, right) = self.halves(node);
            let goes_left = at >> level & 1 == 0;
            others.push((goes_left, if goes_left { right } else { left }));
            node = if goes_left { left } else { right };
        }
        others
            .into_iter()
            .rev()
            .fold(number, |node, (left, other)| {
                if left {
                    self.join(node, other)
                } else {
                    self.join(other, node)
                }
            })
    }

    /// The places at which two rows differ.
    pub(super) fn differences(&self, one: Node, other: Node) -> Vec<u32> {
        let mut found = Vec::new();
        let mut open = vec![(one, other, self.height, 0_u32)];
        while let Some((one, other, height, at)) = open.pop() {
            if one == other {
                continue;
            }
            let Some(below) = height.checked_sub(1) else {
                found.push(at);
                continue;
            };
            let ((a, b), (c, d)) = (self.halves(one), self.halves(other));
            open.push((b, d, below, at | 1 << below));
            open.push((a, c, below, at));
        }
        found
    }

    pub(super) fn bytes(&self) -> usize {
        self.branches.bytes()
    }
}
