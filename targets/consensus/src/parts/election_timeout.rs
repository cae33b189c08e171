//! Draws election timeouts.

use std::ops::Range;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::replica::node_id::NodeId;

/// A random timeout for each term. Two candidates that split the vote then campaign at different
/// moments in the next term (Ongaro and Ousterhout, "In Search of an Understandable Consensus
/// Algorithm", section 5.2).
///
/// The timeout depends on the seed, the node and the term alone, and not on how many messages came
/// meanwhile. So a run from which an operation was left out has the same leaders as before.
pub(crate) struct ElectionTimeout {
    chance: ChaCha8Rng,
    ticks: Range<u64>,
    /// The timeout drawn last, with its term.
    drawn: Option<DrawnTimeout>,
}

#[derive(Clone, Copy)]
struct DrawnTimeout {
    term: u64,
    ticks: u64,
}

impl ElectionTimeout {
    /// The election timeouts of node `id`, drawn from the range `ticks`.
    pub(crate) fn new<T>(seed: u64, id: NodeId, ticks: &Range<T>) -> Self
    where
        T: Copy + Into<u64>,
    {
        ElectionTimeout {
            chance: ChaCha8Rng::seed_from_u64(id.derive_seed(seed)),
            ticks: ticks.start.into()..ticks.end.into(),
            drawn: None,
        }
    }

    /// The node's election timeout in `term`, in ticks.
    pub(crate) fn in_term(&mut self, term: u64) -> u64 {
        if let Some(drawn) = self.drawn
            && drawn.term == term
        {
            return drawn.ticks;
        }
        self.chance.set_stream(term);
        self.chance.set_word_pos(0);
        let ticks = self.chance.random_range(self.ticks.clone());
        self.drawn = Some(DrawnTimeout { term, ticks });
        ticks
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn of(node: u64) -> ElectionTimeout {
        ElectionTimeout::new(1, NodeId(node), &(15_u64..30))
    }

    #[test]
    fn a_term_has_its_time_whatever_was_asked_before() {
        let mut one = of(1);
        let mut other = of(1);
        let times: Vec<u64> = (1..=40).map(|term| one.in_term(term)).collect();
        assert_eq!(other.in_term(40), times[39]);
        assert_eq!((other.in_term(7), other.in_term(7)), (times[6], times[6]));
        assert!(times.iter().all(|time| (15..30).contains(time)));
        assert!(times.iter().collect::<BTreeSet<_>>().len() > 10);
    }

    #[test]
    fn nodes_differ_in_most_terms() {
        let mut one = of(1);
        let mut other = of(2);
        let alike = (1..=100).filter(|term| one.in_term(*term) == other.in_term(*term));
        assert!(alike.count() < 20);
    }
}
