//! The prices of operations with unknown outcomes.

use crate::search::window::{Class, Window};
use crate::spec::partition::narrow;

/// The initial price of each operation. Prices are whole numbers: the same on every machine.
const INITIAL_PRICE: i64 = 1 << 16;
/// Initially, the first operation of a class costs up to about one part in this many more than the
/// last.
const EARLY_SURCHARGE_DIVISOR: i64 = 16;
/// If the sum of all prices exceeds this, they are scaled down. Only their ratios matter.
const MOST_TOTAL: i64 = 1 << 50;
const SCALE_DOWN: i64 = 1 << 8;
/// A change of prices counts as progress if the cost of the cheapest path rises by this many
/// thousandths of the sum of all prices.
const PROGRESS: i64 = 10;
/// After this many changes of prices without progress, prices move more slowly.
const PATIENCE: i64 = 4;
/// The search gives up after this many changes of prices without progress.
const MOST_FUTILE_CHANGES: i64 = 12;
/// The resolution of a change: a weight grows in units of `1 / STEPS` of itself, and at most
/// doubles.
const STEPS: i64 = 64;

/// A price for each optional operation. It is the cost of using its class, from its call until the
/// next call in that class. Within a class, prices never rise with time.
///
/// A price is the sum of the weights of the operation and of the later ones in its class. Each
/// weight stands for one constraint on an order: until the next call in the class, no more of its
/// operations have happened than were called.
#[derive(Debug)]
pub(super) struct Prices<'w> {
    classes: &'w [Class],
    /// The weight of each operation.
    weights: Vec<i64>,
    by_operation: Vec<i64>,
    /// The highest cost of the cheapest path so far, in thousandths of the sum of all prices.
    best: i64,
    /// How many changes of prices raised the cost of the cheapest path too little.
    futile_changes: i64,
}

impl<'w> Prices<'w> {
    /// The initial prices, which are nearly equal.
    pub(super) fn equal(window: &'w Window) -> Self {
        let mut prices = Prices {
            classes: &window.classes,
            weights: vec![0; window.len()],
            by_operation: vec![0; window.len()],
            best: 0,
            futile_changes: 0,
        };
        for class in prices.classes {
            let early = INITIAL_PRICE / (EARLY_SURCHARGE_DIVISOR * count(class));
            class
                .ops
                .iter()
                .for_each(|&op| prices.weights[op as usize] = early + 1);
            if let Some(&last) = class.ops.last() {
                prices.weights[last as usize] = INITIAL_PRICE;
            }
        }
        prices.sum_up();
        prices
    }

    pub(super) fn of(&self, op: u32) -> i64 {
        self.by_operation[op as usize]
    }

    /// Raises the prices of the operations of unknown outcome that the cheapest path used, so that
    /// another path may become the cheapest. Equal operations form a class, and `uses` counts the
    /// uses of a class from each call to the next. Prices rise most where a class was overused:
    /// used more often than it had been called.
    ///
    /// Returns whether another walk is worthwhile. It is not if nothing was overused, since the
    /// path is then affordable at any prices, or if too many changes brought no progress.
    pub(super) fn adapt(&mut self, mut uses: Vec<i64>) -> bool {
        let paid: i128 = self
            .by_operation
            .iter()
            .zip(&uses)
            .map(|(price, count)| i128::from(price * count))
            .sum();

        self.accumulate_within_classes(&mut uses);
        let Some(worst) = self.worst_overuse(&uses) else {
            return false;
        };

        self.record_progress(paid);
        self.raise_weights(&uses, worst);
        self.sum_up();
        self.futile_changes < MOST_FUTILE_CHANGES
    }

    /// Turns the uses of each class into running totals.
    fn accumulate_within_classes(&self, uses: &mut [i64]) {
        for class in self.classes {
            let mut total = 0;
            for &op in &class.ops {
                total += uses[op as usize];
                uses[op as usize] = total;
            }
        }
    }

    /// Finds the highest ratio of uses to calls, over all prefixes of all classes. `None` if none
    /// exceeds 1.
    fn worst_overuse(&self, total_uses: &[i64]) -> Option<Overuse> {
        let mut worst = Overuse { uses: 1, calls: 1 };
        for class in self.classes {
            for (&op, calls) in class.ops.iter().zip(1..) {
                let uses = total_uses[op as usize];
                if uses * worst.calls > worst.uses * calls {
                    worst = Overuse { uses, calls };
                }
            }
        }
        (worst.uses > worst.calls).then_some(worst)
    }

    /// Raises each weight by its own ratio of uses to calls, relative to the worst, so that it at
    /// most doubles.
    fn raise_weights(&mut self, total_uses: &[i64], worst: Overuse) {
        let slowness = STEPS * (1 + self.futile_changes / PATIENCE);
        for class in self.classes {
            for (&op, calls) in class.ops.iter().zip(1..) {
                // The share is in units of `1 / STEPS`, and the growth is rounded up.
                let share = total_uses[op as usize] * worst.calls * STEPS / (calls * worst.uses);
                let weight = &mut self.weights[op as usize];
                *weight += (*weight * share + slowness - 1) / slowness;
            }
        }
    }

    /// Notes whether the cheapest way has become dearer.
    fn record_progress(&mut self, paid: i128) {
        let all: i128 = self
            .by_operation
            .iter()
            .map(|&price| i128::from(price))
            .sum();
        let reached = i64::try_from(paid * 1000 / all.max(1)).unwrap_or(i64::MAX);
        self.futile_changes += i64::from(reached < self.best + PROGRESS);
        self.best = self.best.max(reached);
    }

    /// Computes the prices from the weights, and scales them down while their sum is too large.
    fn sum_up(&mut self) {
        loop {
            let mut all = 0_i64;
            for class in self.classes {
                let mut price = 0;
                for &op in class.ops.iter().rev() {
                    price += self.weights[op as usize];
                    self.by_operation[op as usize] = price;
                    all = all.saturating_add(price);
                }
            }
            if all <= MOST_TOTAL {
                return;
            }
            self.weights
                .iter_mut()
                .for_each(|weight| *weight /= SCALE_DOWN);
        }
    }
}

fn count(class: &Class) -> i64 {
    i64::from(narrow(class.ops.len()))
}

/// How often a path had used a class by some moment, and how often the class had been called.
#[derive(Clone, Copy)]
struct Overuse {
    uses: i64,
    calls: i64,
}
