//! Objects whose state is one number, which an operation compares with a range, multiplies and adds
//! to. Such a step needs no table and no branch. All arithmetic wraps around.

use super::rules::{MOST_STATES, Opening, Rules};

/// An operation that is legal from `low` to `low + span`, and leads to `state * times + plus`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Formula {
    pub(crate) low: u64,
    pub(crate) span: u64,
    pub(crate) times: u64,
    pub(crate) plus: u64,
}

impl Formula {
    /// Legal in every state, and without effect.
    pub(crate) const ALWAYS: Formula = Formula {
        low: 0,
        span: u64::MAX,
        times: 1,
        plus: 0,
    };

    pub(crate) fn within(low: u64, high: u64) -> Self {
        Formula {
            low,
            span: high.wrapping_sub(low),
            ..Formula::ALWAYS
        }
    }

    pub(crate) fn at(state: u64) -> Self {
        Formula::within(state, state)
    }

    pub(crate) fn except_at(state: u64) -> Self {
        Formula::within(state.wrapping_add(1), state.wrapping_sub(1))
    }

    /// This formula if `compares`; otherwise one with the same effect that is legal in every state.
    pub(crate) fn only_if(self, compares: bool) -> Self {
        let mask = u64::from(compares).wrapping_neg();
        Formula {
            low: self.low & mask,
            span: self.span | !mask,
            ..self
        }
    }

    pub(crate) fn setting(self, state: u64) -> Self {
        Formula {
            times: 0,
            plus: state,
            ..self
        }
    }

    pub(crate) fn adding(self, plus: u64) -> Self {
        Formula { plus, ..self }
    }

    pub(super) fn is_legal_at(&self, state: u64) -> bool {
        state.wrapping_sub(self.low) <= self.span
    }

    /// The only state in which the operation is legal, if there is exactly one.
    pub(super) fn needed(&self) -> Option<u64> {
        (self.span == 0).then_some(self.low)
    }

    /// The state after the operation, if it does not depend on the state before.
    pub(super) fn written(&self) -> Option<u64> {
        (self.times == 0).then_some(self.plus)
    }

    /// The state that the operation tests for equality or inequality; `None` if it is always legal.
    fn compared(&self) -> Option<u64> {
        (self.span != u64::MAX).then(|| self.low.wrapping_sub(u64::from(self.span != 0)))
    }
}

/// An object whose operations are [`Formula`]s.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arithmetic {
    pub(crate) initial: u64,
    pub(crate) states: States,
}

/// What the state's number represents. That determines the possible states when a search starts in
/// the middle of a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum States {
    /// Each state is the id of a value, below [`States::UNNAMED`]. Operations only set it and test
    /// it for equality.
    Names,
    /// The bits of the state under `mask` are the sum of the `plus` of all updates so far, whatever
    /// their order. A window starts with zero in the other bits, which allows the most operations.
    Sums { mask: u64 },
    /// Hashes of the real states, which are only tested for equality. An order that is legal for
    /// the real states is legal for their hashes. So a collision never causes a false violation,
    /// though it may yield an order that fails its replay.
    Hashes,
}

impl States {
    /// Stands for every value that no operation names.
    pub(crate) const UNNAMED: u64 = 1 << 32;
}

impl Rules for Arithmetic {
    type Label = Formula;

    const IS_CHEAP: bool = true;

    fn initial(&self) -> u64 {
        self.initial
    }

    #[inline(always)]
    fn is_pure(&self, formula: &Formula) -> bool {
        (formula.times ^ 1) | formula.plus == 0
    }

    #[inline(always)]
    fn overwrites(&self, formula: &Formula) -> bool {
        formula.times | !formula.span == 0
    }

    #[inline(always)]
    fn step(&mut self, state: u64, formula: &Formula) -> (bool, u64) {
        let next = state.wrapping_mul(formula.times).wrapping_add(formula.plus);
        (formula.is_legal_at(state), next)
    }

    /// The states from which to search a window in the middle of the history: each value that its
    /// operations compare with plus one other, or the sum of the updates so far. `None` if they are
    /// unknown or too many.
    fn starts(&mut self, opening: &Opening<'_, Formula>) -> Option<Vec<u64>> {
        match self.states {
            States::Names => {
                let later = opening.later.iter().map(|row| &row.label);
                let all = later.chain(&opening.open).chain(&opening.unknown);
                let mut names = vec![States::UNNAMED];
                for name in all.filter_map(Formula::compared) {
                    if !names.contains(&name) {
                        if names.len() >= MOST_STATES {
                            return None;
                        }
                        names.push(name);
                    }
                }
                Some(names)
            }
            States::Sums { mask } if opening.unknown.is_empty() => {
                let sum = |updates: &[Formula]| {
                    updates
                        .iter()
                        .map(|update| update.plus & mask)
                        .fold(0, u64::wrapping_add)
                };
                let before = (opening.state & mask).wrapping_sub(sum(&opening.undone));
                Some(vec![before.wrapping_add(sum(&opening.done))])
            }
            States::Sums { .. } | States::Hashes => None,
        }
    }

    fn bytes(&self) -> usize {
        0
    }
}
