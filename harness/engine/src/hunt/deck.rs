//! Deals the values of a choice to seeds, like the cards of a shuffled deck.
//!
//! Each choice has a deck of its own, which is shuffled anew for every [`DECK`] seeds. A short hunt
//! thus tries every value of each choice.

use crate::chance::Chance;

/// The number of cards in a deck, and so of the consecutive seeds to which it is dealt.
pub(super) const DECK: u64 = 20;

/// How many cards of a deck have a value.
#[derive(Clone, Copy)]
pub(super) struct Cards {
    on_real_servers: usize,
    in_a_simulation: usize,
}

impl Cards {
    pub(super) const fn new(on_real_servers: usize, in_a_simulation: usize) -> Self {
        Cards {
            on_real_servers,
            in_a_simulation,
        }
    }
}

/// The card that a seed gets.
#[derive(Clone, Copy)]
pub(super) struct Card<T> {
    pub(super) value: T,
    /// Which of the cards with this value it is, from 0.
    pub(super) number: usize,
}

/// Deals the cards of one seed.
#[derive(Clone, Copy)]
pub(super) struct Dealer {
    pub(super) seed: u64,
    pub(super) is_simulated: bool,
}

impl Dealer {
    /// The seed's value of the choice called `name`.
    pub(super) fn deal<T: Copy>(self, deck: &[(T, Cards)], name: &str) -> T {
        self.card(deck, name).value
    }

    /// The value of a choice that only some seeds of a block have, for the one at `place` among
    /// them. Its deck has a card for each of those.
    pub(super) fn deal_at<T: Copy>(self, place: usize, deck: &[(T, Cards)], name: &str) -> T {
        self.shuffled(deck, name)[place].value
    }

    /// The seed's card of the choice called `name`.
    pub(super) fn card<T: Copy>(self, deck: &[(T, Cards)], name: &str) -> Card<T> {
        self.take(&self.shuffled(deck, name))
    }

    /// Each seed takes the card at its own position, so that a block of `DECK` seeds has every
    /// value as often as its deck says.
    pub(super) fn take<T: Copy>(self, cards: &[Card<T>]) -> Card<T> {
        assert_eq!(cards.len() as u64, DECK);
        cards[self.place()]
    }

    /// How many seeds of its block come before this one.
    pub(super) fn place(self) -> usize {
        (self.seed % DECK) as usize
    }

    /// The cards of a deck, in an order that a block of `DECK` seeds shares.
    pub(super) fn shuffled<T: Copy>(self, deck: &[(T, Cards)], name: &str) -> Vec<Card<T>> {
        let mut cards = Vec::new();
        for &(value, counts) in deck {
            cards.extend((0..self.count(counts)).map(|number| Card { value, number }));
        }
        Chance::new(self.seed / DECK, name).shuffle(&mut cards);
        cards
    }

    fn count(self, cards: Cards) -> usize {
        if self.is_simulated {
            cards.in_a_simulation
        } else {
            cards.on_real_servers
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_seeds_of_a_deck_get_each_of_its_cards() {
        let deck = [('a', Cards::new(3, 0)), ('b', Cards::new(17, 20))];
        for (is_simulated, expected) in [(false, 3), (true, 0)] {
            let mut dealt = BTreeSet::new();
            for seed in DECK..2 * DECK {
                let card = Dealer { seed, is_simulated }.card(&deck, "test");
                assert!(dealt.insert((card.value, card.number)));
            }
            let of_a = dealt.iter().filter(|(value, _)| *value == 'a');
            assert_eq!(of_a.count(), expected);
        }
    }
}
