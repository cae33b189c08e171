//! Which adds may make up the difference between two numbers that were seen one after the other.
//!
//! Interchangeable adds form a class, and only their number is chosen. The sums that each suffix of
//! the classes can reach are computed first, so no choice is begun that cannot add up.

use std::collections::BTreeMap;

use super::stages::{Stage, Stages};
use super::state::{LevelState, UsedSpares};
use crate::decide::monotone::Height;

/// The largest difference between two observed values for which subset sums are computed.
const MOST_RISE: Height = 1 << 16;

/// A set of adds whose sum is the difference between two consecutive observed values.
#[derive(Clone, Debug, Default)]
pub(super) struct Choice {
    pub(super) adds: Vec<u32>,
    pub(super) spares: Vec<u32>,
}

/// Adds of one amount. A choice takes a prefix of the members.
#[derive(Debug)]
struct AmountClass {
    sort: Sort,
    amount: usize,
    members: Vec<u32>,
}

/// The property that the adds of a class share, besides their amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sort {
    /// Completed adds that are interchangeable.
    Interchangeable,
    /// A single add that was called so late that choosing it delays other operations.
    CalledLate,
    /// Adds of unknown outcome. They are used only after the completed ones of the same amount.
    Spare,
}

/// The ways to make up a difference, those without unknown adds first.
#[derive(Debug, Default)]
pub(super) struct Choices {
    /// The adds that every choice must include.
    forced: Vec<u32>,
    classes: Vec<AmountClass>,
    /// The classes of unknown adds, until they are needed.
    spares: Vec<AmountClass>,
    with_spares: bool,
    /// For each suffix of `classes`, a bit set of the sums that it can reach.
    sums: Vec<Vec<u64>>,
    /// The amount still needed before each class, and after the last.
    left: Vec<usize>,
    /// How many adds of each class are chosen.
    counts: Vec<usize>,
    /// Whether `counts` is a choice that has been handed out already.
    was_yielded: bool,
}

impl Choices {
    /// Whether a difference between two observed values is small enough for this search.
    pub(super) fn cover(rise: Height) -> bool {
        rise <= MOST_RISE
    }

    /// Prepares to enumerate the sets of adds that raise a counter from `state` to its next
    /// observed value, `target`. This is a subset-sum problem: from 10 to 15, they must sum to 5.
    pub(super) fn new(
        state: &LevelState,
        used: &UsedSpares,
        target: &Stage,
        stages: &Stages,
    ) -> Self {
        let mut choices = Choices::default();

        // An add that returned the target value accounts for the whole rise, so no other is needed.
        if target.returned_by_add.is_some() {
            choices.start_enumeration(0);
            return choices;
        }

        // Adds that returned before the value was observed are in every set. If they alone
        // overshoot the target, there is no solution.
        let adds = AddsByTiming::new(state, target, stages);
        choices.forced = adds.earlier;
        let Ok(missing_sum) = usize::try_from(target.rise - adds.earlier_sum) else {
            return choices;
        };

        // The other adds are optional, and have to supply the rest.
        choices.offer_concurrent_adds(adds.concurrent_by_amount, stages, missing_sum);
        choices.offer_later_adds(&adds.later, stages, missing_sum);
        choices.spares = unknown_add_classes(used, target, stages, missing_sum);
        choices.start_enumeration(missing_sum);
        choices
    }

    /// Makes a class of the adds of each amount, so that only their count has to be chosen.
    fn offer_concurrent_adds(
        &mut self,
        by_amount: BTreeMap<Height, Vec<u32>>,
        stages: &Stages,
        missing_sum: usize,
    ) {
        for (amount, mut members) in by_amount.into_iter().rev() {
            // A choice takes a prefix of a class, so the adds that return first come first.
            members.sort_unstable_by_key(|&index| stages.adds[index as usize].end);
            let class = AmountClass::new(Sort::Interchangeable, amount, members, missing_sum);
            self.classes.extend(class);
        }
    }

    /// Makes each add a class of its own, because choosing it delays the observation to its call.
    fn offer_later_adds(&mut self, adds: &[u32], stages: &Stages, missing_sum: usize) {
        for &index in adds {
            let amount = stages.adds[index as usize].amount;
            let class = AmountClass::new(Sort::CalledLate, amount, vec![index], missing_sum);
            self.classes.extend(class);
        }
    }

    /// The next set of adds that makes up the difference, if any is left.
    pub(super) fn next(&mut self) -> Option<Choice> {
        loop {
            if !self.next_counts() {
                if self.spares.is_empty() {
                    return None;
                }
                self.classes.append(&mut self.spares);
                self.with_spares = true;
                self.start_enumeration(self.left[0]);
                continue;
            }
            let choice = self.choice();
            if !self.with_spares || !choice.spares.is_empty() {
                return Some(choice);
            }
        }
    }

    /// Restarts the enumeration for the sum `rest`, and computes the reachable sums.
    fn start_enumeration(&mut self, rest: usize) {
        let mut sums = vec![0; rest / 64 + 1];
        sums[0] = 1;
        self.sums = vec![sums];
        for class in self.classes.iter().rev() {
            let mut sums = self.sums[self.sums.len() - 1].clone();
            for _ in &class.members {
                add_shifted(&mut sums, class.amount);
            }
            self.sums.push(sums);
        }
        self.sums.reverse();
        self.left = vec![rest];
        self.counts.clear();
        self.was_yielded = false;
    }

    /// Goes on to the next counts that add up.
    fn next_counts(&mut self) -> bool {
        if std::mem::replace(&mut self.was_yielded, true) && !self.backtrack() {
            return false;
        }
        while self.counts.len() < self.classes.len() {
            if !self.choose_at_most(self.most_of_next_class()) && !self.backtrack() {
                return false;
            }
        }
        self.left.last() == Some(&0)
    }

    /// Lowers the count of the last class that allows it. Returns false if none does.
    fn backtrack(&mut self) -> bool {
        while let Some(count) = self.counts.pop() {
            self.left.pop();
            if count > 0 && self.choose_at_most(count - 1) {
                return true;
            }
        }
        false
    }

    /// Chooses the largest count of the next class, up to `most`, after which the sum is still
    /// reachable. Returns whether there is one.
    fn choose_at_most(&mut self, most: usize) -> bool {
        let at = self.counts.len();
        let amount = self.classes[at].amount;
        let left = self.left[at];
        let adds_up = |&count: &usize| {
            let rest = left - count * amount;
            self.sums[at + 1][rest / 64] >> (rest % 64) & 1 == 1
        };
        let count = (0..=most.min(left / amount)).rev().find(adds_up);
        self.counts.extend(count);
        self.left.extend(count.map(|count| left - count * amount));
        count.is_some()
    }

    /// The most adds of the next class that may be chosen.
    fn most_of_next_class(&self) -> usize {
        let class = &self.classes[self.counts.len()];
        let has_unused_required = |(known, &count): (&AmountClass, &usize)| {
            known.sort == Sort::Interchangeable
                && known.amount == class.amount
                && count < known.members.len()
        };
        let chosen = &mut self.classes.iter().zip(&self.counts);
        if class.sort == Sort::Spare && chosen.any(has_unused_required) {
            0
        } else {
            class.members.len()
        }
    }

    fn choice(&self) -> Choice {
        let mut choice = Choice {
            adds: self.forced.clone(),
            spares: Vec::new(),
        };
        for (class, &count) in self.classes.iter().zip(&self.counts) {
            let lane = match class.sort {
                Sort::Spare => &mut choice.spares,
                Sort::Interchangeable | Sort::CalledLate => &mut choice.adds,
            };
            lane.extend(&class.members[..count]);
        }
        choice
    }
}

/// The adds that have yet to take effect, split by whether they ran before, during or after the
/// earliest moment at which the next value can have been observed.
#[derive(Default)]
struct AddsByTiming {
    earlier: Vec<u32>,
    earlier_sum: Height,
    concurrent_by_amount: BTreeMap<Height, Vec<u32>>,
    later: Vec<u32>,
}

impl AddsByTiming {
    fn new(state: &LevelState, target: &Stage, stages: &Stages) -> Self {
        let earliest_observation = state.from.max(target.last_call);
        let mut adds = AddsByTiming::default();
        for &index in &state.waiting {
            let add = stages.adds[index as usize];
            if add.end < earliest_observation {
                adds.earlier.push(index);
                adds.earlier_sum += add.amount;
            } else if add.call <= earliest_observation {
                adds.concurrent_by_amount
                    .entry(add.amount)
                    .or_default()
                    .push(index);
            } else {
                adds.later.push(index);
            }
        }
        adds
    }
}

impl AmountClass {
    /// Creates a class, unless a single member already exceeds the needed sum `rest`.
    fn new(sort: Sort, amount: Height, members: Vec<u32>, rest: usize) -> Option<Self> {
        let amount = usize::try_from(amount)
            .ok()
            .filter(|&amount| amount <= rest)?;
        Some(AmountClass {
            sort,
            amount,
            members,
        })
    }
}

/// Classes of unknown adds, the largest first: small ones fit in anywhere later.
/// Each has only as many members as fit, so that a stage costs no more late in a long history.
fn unknown_add_classes(
    used: &UsedSpares,
    stage: &Stage,
    stages: &Stages,
    rest: usize,
) -> Vec<AmountClass> {
    let mut classes = Vec::new();
    for (&amount, all) in stages.spares_by_amount.range(..=rest as Height).rev() {
        let unused = &all[all.partition_point(|&at| used.contains(at))..];
        let fitting = usize::try_from(amount).map_or(0, |amount| rest / amount);
        let is_called = |at: &u32| stages.spares[*at as usize].call <= stage.deadline;
        let members = Vec::from_iter(unused.iter().copied().take(fitting).take_while(is_called));
        if !members.is_empty() {
            classes.extend(AmountClass::new(Sort::Spare, amount, members, rest));
        }
    }
    classes
}

/// Extends a bit set of sums by one optional add: `sums |= sums << amount`.
fn add_shifted(sums: &mut [u64], amount: usize) {
    let words = amount / 64;
    let bits = amount % 64;
    for at in (words..sums.len()).rev() {
        let from = at - words;
        let mut shifted = sums[from] << bits;
        if bits > 0 && from > 0 {
            shifted |= sums[from - 1] >> (64 - bits);
        }
        sums[at] |= shifted;
    }
}
