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
    /// observed value, `stage`. This is a subset-sum problem with the target `stage.rise`.
    ///
    /// Adds that must have happened are in every set. The others are grouped into classes of equal
    /// amount, so that only a count has to be chosen for each class.
    pub(super) fn new(
        state: &LevelState,
        used: &UsedSpares,
        stage: &Stage,
        stages: &Stages,
    ) -> Self {
        let mut choices = Choices::default();

        // An add that returned this value accounts for the whole rise.
        if stage.returned_by_add.is_some() {
            choices.start_enumeration(0);
            return choices;
        }

        // The value is observed no earlier than `observed_from`, so it includes each add that had
        // returned by then.
        let observed_from = state.from.max(stage.last_call);
        let mut remaining_rise = stage.rise;
        let mut called_later = Vec::new();
        let mut open_by_amount: BTreeMap<Height, Vec<u32>> = BTreeMap::new();
        for &index in &state.waiting {
            let add = stages.adds[index as usize];
            if add.end < observed_from {
                choices.forced.push(index);
                remaining_rise -= add.amount;
            } else if add.call <= observed_from {
                open_by_amount.entry(add.amount).or_default().push(index);
            } else {
                called_later.push((add.amount, index));
            }
        }

        // If the forced adds already exceed the rise, there is no choice.
        let Ok(remaining_rise) = usize::try_from(remaining_rise) else {
            return choices;
        };

        // A choice takes a prefix of a class, so the adds that return first come first.
        for (amount, mut members) in open_by_amount.into_iter().rev() {
            members.sort_unstable_by_key(|&index| stages.adds[index as usize].end);
            choices.classes.extend(AmountClass::new(
                Sort::Interchangeable,
                amount,
                members,
                remaining_rise,
            ));
        }
        // Choosing an add that was called later delays the observation, so each is a class of its
        // own.
        for (amount, index) in called_later {
            choices.classes.extend(AmountClass::new(
                Sort::CalledLate,
                amount,
                vec![index],
                remaining_rise,
            ));
        }
        choices.spares = unknown_add_classes(used, stage, stages, remaining_rise);

        choices.start_enumeration(remaining_rise);
        choices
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
