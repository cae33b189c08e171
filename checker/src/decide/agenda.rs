//! Chooses the next state to expand, in searches where a wrong step shows only much later.
//!
//! An operation of unknown outcome explains almost anything, but only once. A search that always
//! expands the furthest state uses them all up on a wrong path; one that saves them hardly
//! advances. It is not known beforehand which is the trouble. So several priority queues take
//! turns, each with another penalty for a used operation.

use std::collections::BinaryHeap;

/// For each queue, the progress that a state forfeits for every unknown operation that it has used.
const PENALTIES: [i64; 3] = [2, 16, 128];

/// States by number, the most promising first.
#[derive(Default)]
pub(crate) struct Agenda {
    open: [BinaryHeap<(i64, u32)>; PENALTIES.len()],
    /// For each state, whether it has been expanded.
    is_expanded: Vec<bool>,
    turns: usize,
}

impl Agenda {
    /// Adds a new state, given its progress and how many unknown operations it has used. Returns
    /// its number.
    pub(crate) fn add(&mut self, progress: u32, used: u32) -> u32 {
        let number = u32::try_from(self.is_expanded.len()).expect("memory ends before numbers do");
        self.is_expanded.push(true);
        self.again(number, progress, used);
        number
    }

    /// Queues a state again that has been expanded before.
    pub(crate) fn again(&mut self, number: u32, progress: u32, used: u32) {
        for (open, penalty) in self.open.iter_mut().zip(PENALTIES) {
            open.push((i64::from(progress) - penalty * i64::from(used), number));
        }
        self.is_expanded[number as usize] = false;
    }

    /// Takes the next state to expand.
    pub(crate) fn next(&mut self) -> Option<u32> {
        loop {
            self.turns += 1;
            let (_, number) = self.open[self.turns % PENALTIES.len()].pop()?;
            if !std::mem::replace(&mut self.is_expanded[number as usize], true) {
                return Some(number);
            }
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        let open: usize = self.open.iter().map(BinaryHeap::capacity).sum();
        open * size_of::<(i64, u32)>() + self.is_expanded.capacity()
    }
}
