//! Election timeouts from the seed.
//!
//! The crate draws one from the thread's own generator each time it resets: whenever its term
//! changes, or its role, except that a pre-candidate keeps its timeout. It looks at the timeout
//! once per tick, so it is in time to draw it again after each step.

use std::ops::Range;

use raft::{Raft, StateRole, Storage};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::raft::Term;

/// The present election timeout, and where the next one comes from.
#[derive(Debug)]
pub(super) struct Timeout {
    range: Range<usize>,
    chance: ChaCha8Rng,
    pub(super) ticks: usize,
    /// The node's term and role after the last step. A change of them causes a new draw.
    drawn_in: (Term, StateRole),
}

impl Timeout {
    /// Draws a node's first election timeout. The caller must set it in `raft`.
    pub(super) fn new<S: Storage>(range: Range<usize>, seed: u64, raft: &Raft<S>) -> Self {
        let mut timeout = Timeout {
            range,
            chance: ChaCha8Rng::seed_from_u64(seed),
            ticks: 0,
            drawn_in: (raft.term, raft.state),
        };
        timeout.draw();
        timeout
    }

    /// Overwrites the crate's own timeout with the seeded one, which is drawn again if the crate
    /// has reset.
    pub(super) fn keep<S: Storage>(&mut self, raft: &mut Raft<S>) {
        let now = (raft.term, raft.state);
        if now != self.drawn_in && raft.state != StateRole::PreCandidate {
            self.draw();
        }
        self.drawn_in = now;
        raft.set_randomized_election_timeout(self.ticks);
    }

    fn draw(&mut self) {
        self.ticks = self.chance.random_range(self.range.clone());
    }
}
