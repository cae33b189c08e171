//! The prices of operations with unknown outcomes.

use crate::search::window::{Class, Window};
use crate::spec::partition::narrow;

/// The initial price of each operation. Prices are whole numbers: the same on every machine.
const FIRST: i64 = 1 << 16;
/// At first it costs so much more of that to use all of one kind early, as a part.
const EARLY: i64 = 16;
/// Where all operations together cost more, all prices are made smaller: only proportions matter.
const MOST: i64 = 1 << 50;
const SMALLER: i64 = 1 << 8;
/// The cheapest way must cost so much more than before, in thousandths of what is affordable.
const PROGRESS: i64 = 10;
/// After so many changes that did not help enough, prices move more slowly.
const PATIENCE: i64 = 4;
/// After so many it is given up.
const MOST_IN_VAIN: i64 = 12;
/// In how many steps a weight doubles at most.
const STEPS: i64 = 64;

/// A price for each optional operation. It is what operations of its kind cost, those that behave
/// alike, from its call until the next of them is called. They never become dearer with time.
///
/// A price is the sum of weights, of the operation's own and of those called after it. Each weight
/// stands for one thing that is true of an order: when the next of the kind is called, no more of
/// them have happened than were called.
#[derive(Debug)]
pub(super) struct Prices<'w> {
    classes: &'w [Class],
    /// By operation.
    weights: Vec<i64>,
    each: Vec<i64>,
    /// The most that the cheapest way has cost, in thousandths of what all operations cost.
    best: i64,
    /// How many changes did not help enough.
    in_vain: i64,
}

impl<'w> Prices<'w> {
    /// All cost nearly the same.
    pub(super) fn equal(window: &'w Window) -> Self {
        let mut prices = Prices {
            classes: &window.classes,
            weights: vec![0; window.len()],
            each: vec![0; window.len()],
            best: 0,
            in_vain: 0,
        };
        for class in prices.classes {
            let early = FIRST / (EARLY * count(class));
            class
                .ops
                .iter()
                .for_each(|&op| prices.weights[op as usize] = early + 1);
            if let Some(&last) = class.ops.last() {
                prices.weights[last as usize] = FIRST;
            }
        }
        prices.sum_up();
        prices
    }

    pub(super) fn of(&self, op: u32) -> i64 {
        self.each[op as usize]
    }

    /// Makes dearer what the cheapest way used, most of all what it used too often by some time, so
    /// that another way may become the cheapest. It says how often an operation was used from a
    /// call to the next. Not if nothing was used too often, since an order could afford it at any
    /// prices; and not if changes have long been of no use.
    pub(super) fn adapt(&mut self, mut uses: Vec<i64>) -> bool {
        let cost = |(price, &uses): (&i64, &i64)| i128::from(price * uses);
        let paid: i128 = self.each.iter().zip(&uses).map(cost).sum();
        let mut scarcest = (1, 1);
        for class in self.classes {
            let mut by_then = 0;
            for (&op, called) in class.ops.iter().zip(1..) {
                by_then += uses[op as usize];
                uses[op as usize] = by_then;
                if by_then * scarcest.1 > scarcest.0 * called {
                    scarcest = (by_then, called);
                }
            }
        }
        if scarcest == (1, 1) {
            return false;
        }
        self.judge(paid);
        let slowness = STEPS * (1 + self.in_vain / PATIENCE);
        for class in self.classes {
            for (&op, called) in class.ops.iter().zip(1..) {
                let steps = uses[op as usize] * scarcest.1 * STEPS / (called * scarcest.0);
                let weight = &mut self.weights[op as usize];
                *weight += (*weight * steps + slowness - 1) / slowness;
            }
        }
        self.sum_up();
        self.in_vain < MOST_IN_VAIN
    }

    /// Notes whether the cheapest way has become dearer.
    fn judge(&mut self, paid: i128) {
        let all: i128 = self.each.iter().map(|&price| i128::from(price)).sum();
        let reached = i64::try_from(paid * 1000 / all.max(1)).unwrap_or(i64::MAX);
        self.in_vain += i64::from(reached < self.best + PROGRESS);
        self.best = self.best.max(reached);
    }

    /// Makes prices of the weights.
    fn sum_up(&mut self) {
        loop {
            let mut all = 0_i64;
            for class in self.classes {
                let mut price = 0;
                for &op in class.ops.iter().rev() {
                    price += self.weights[op as usize];
                    self.each[op as usize] = price;
                    all = all.saturating_add(price);
                }
            }
            if all <= MOST {
                return;
            }
            self.weights
                .iter_mut()
                .for_each(|weight| *weight /= SMALLER);
        }
    }
}

fn count(class: &Class) -> i64 {
    i64::from(narrow(class.ops.len()))
}
