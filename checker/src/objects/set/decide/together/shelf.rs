//! Stores many similar arrays of numbers (rows) as hash-consed binary trees. Equal rows have the
//! same node, so comparing them takes constant time.

use crate::search::table::Interner;

/// The id of a tree that stores an array, or of a subtree. A leaf is the stored number itself.
pub(super) type Node = u32;

/// Arrays of one length, stored as binary trees that share equal subtrees.
pub(super) struct Shelf {
    branches: Interner<(Node, Node)>,
    /// The height of every tree.
    height: u32,
}

impl Shelf {
    /// An empty store for arrays of `length` numbers, rounded up to a power of two.
    pub(super) fn new(length: usize) -> Self {
        Shelf {
            branches: Interner::new(),
            height: length.next_power_of_two().trailing_zeros(),
        }
    }

    /// The height of every tree.
    pub(super) fn height(&self) -> u32 {
        self.height
    }

    /// Stores an array of `numbers`, padded with `rest`, and returns its root.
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
        let (node, _) = self.branches.intern((left, right));
        node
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
        let mut siblings = Vec::new();
        let mut node = row;
        for level in (0..self.height).rev() {
            let (left, right) = self.halves(node);
            let goes_left = at >> level & 1 == 0;
            siblings.push((goes_left, if goes_left { right } else { left }));
            node = if goes_left { left } else { right };
        }
        siblings
            .into_iter()
            .rev()
            .fold(number, |node, (goes_left, sibling)| {
                if goes_left {
                    self.join(node, sibling)
                } else {
                    self.join(sibling, node)
                }
            })
    }

    /// The places at which two rows differ.
    pub(super) fn differences(&self, first: Node, second: Node) -> Vec<u32> {
        let mut found = Vec::new();
        let mut open = vec![(first, second, self.height, 0_u32)];
        while let Some((first, second, height, at)) = open.pop() {
            if first == second {
                continue;
            }
            let Some(below) = height.checked_sub(1) else {
                found.push(at);
                continue;
            };
            let (first_left, first_right) = self.halves(first);
            let (second_left, second_right) = self.halves(second);
            open.push((first_right, second_right, below, at | 1 << below));
            open.push((first_left, second_left, below, at));
        }
        found
    }

    pub(super) fn bytes(&self) -> usize {
        self.branches.bytes()
    }
}
