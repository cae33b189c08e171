//! Justifications (grounds) for the search's conclusions: the guesses that each depends on, and the
//! transactions that show it.

use crate::transactions::decide::meter::number;

struct Ground {
    /// The choices that were guessed, oldest first.
    guesses: Vec<u32>,
    transactions: Vec<u32>,
    premises: Vec<u32>,
}

/// The justifications of all conclusions that the search has drawn, by number.
#[derive(Default)]
pub(super) struct Grounds {
    all: Vec<Ground>,
    /// The approximate memory of all justifications, and of the choices that depend on them.
    pub(super) bytes: usize,
}

impl Grounds {
    pub(super) fn guess(&mut self, choice: u32) -> u32 {
        let ground = self.derive(Vec::new(), Vec::new());
        self.all[ground as usize].guesses.push(choice);
        ground
    }

    /// Adds a ground that follows from `premises`, and so rests on all their guesses. Returns its
    /// number.
    pub(super) fn derive(&mut self, transactions: Vec<u32>, premises: Vec<u32>) -> u32 {
        let mut guesses: Vec<u32> = premises
            .iter()
            .flat_map(|&premise| self.guesses(premise))
            .copied()
            .collect();
        guesses.sort_unstable();
        guesses.dedup();
        self.bytes += 400 + 8 * (guesses.capacity() + transactions.len() + premises.len());
        self.all.push(Ground {
            guesses,
            transactions,
            premises,
        });
        number(self.all.len() - 1)
    }

    pub(super) fn guesses(&self, ground: u32) -> &[u32] {
        &self.all[ground as usize].guesses
    }

    /// Removes and returns the latest guess behind a contradiction. The remaining justification
    /// `ground` then proves that guess wrong.
    pub(super) fn blame(&mut self, ground: u32) -> Option<u32> {
        self.all[ground as usize].guesses.pop()
    }

    /// The transactions of a ground and of all its premises.
    pub(super) fn take_transactions(&mut self, ground: u32) -> Vec<u32> {
        let mut transactions = Vec::new();
        let mut open = vec![ground];
        while let Some(ground) = open.pop() {
            transactions.append(&mut self.all[ground as usize].transactions);
            open.append(&mut self.all[ground as usize].premises);
        }
        transactions
    }
}
