//! Chooses the next state to expand, in searches where a wrong step shows only much later.
//!
//! An operation with an unknown outcome explains almost anything, and is missing afterwards. A
//! search that goes on from whatever got furthest uses up all of them on a wrong way; one that
//! spares them hardly gets on. It is not known beforehand which is the trouble. So there are
//! several opinions on what a used operation is worth, and they take turns.

use std::collections::BinaryHeap;

/// How much further a state has to be for each unknown operation that it has used, to be gone on
/// from first.
const WORTHS: [i64; 3] = [2, 16, 128];

/// States by number, the most promising first.
#[derive(Default)]
pub(crate) struct Agenda {
    open: [BinaryHeap<(i64, u32)>; WORTHS.len()],
    /// Whether each was gone on from.
    left: Vec<bool>,
    turns: usize,
}

impl Agenda {
    /// Adds the next state, which is so far and has used so many unknown operations. Returns its
    /// number.
    pub(crate) fn add(&mut self, far: u32, used: u32) -> u32 {
        let number = u32::try_from(self.left.len()).expect("memory ends before numbers do");
        self.left.push(true);
        self.again(number, far, used);
        number
    }

    /// Adds a state once more that was gone on from.
    pub(crate) fn again(&mut self, number: u32, far: u32, used: u32) {
        for (open, worth) in self.open.iter_mut().zip(WORTHS) {
            open.push((i64::from(far) - worth * i64::from(used), number));
        }
        self.left[number as usize] = false;
    }

    /// The state to go on from.
    pub(crate) fn next(&mut self) -> Option<u32> {
        loop {
            self.turns += 1;
            let (_, number) = self.open[self.turns % WORTHS.len()].pop()?;
            if !std::mem::replace(&mut self.left[number as usize], true) {
                return Some(number);
            }
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        let open: usize = self.open.iter().map(BinaryHeap::capacity).sum();
        open * size_of::<(i64, u32)>() + self.left.capacity()
    }
}
