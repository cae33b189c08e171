//! Judges counters that only grow, or only shrink, without a search.
//!
//! An add that returns the new value has a known place in the order. The other adds must all have
//! the same amount: to find which of several amounts make up a value is NP-hard (Gibbons and Korach
//! 1997). Other counters are left to [`levels`] and [`sums`], and then to the general search,
//! without the adds that [`noticed`] leaves out.

mod bounds;
mod levels;
mod noticed;
mod pairs;
mod sums;

use std::collections::BTreeSet;

use super::divisor;
use super::model::{Counter, CounterInput, CounterOutput};
use crate::decide::hints::{Decided, Hints, PartitionResult, Simplified};
use crate::decide::monotone::{By, Height, MonotoneObject, Role, Step, climb};
use crate::decide::stretch::{MOST_STATES, Stretch};
use crate::decide::timeline::Timeline;
use crate::search::{Found, Limits};
use crate::spec::budget::Budget;
use crate::spec::partition::{Op, narrow, select};
use crate::spec::verdict::Algorithm;

type CounterOp = Op<CounterInput, CounterOutput>;

/// The algorithms and simplifications for counters.
pub(crate) struct CounterHints;

impl Hints<Counter> for CounterHints {
    fn simplify(
        &self,
        model: &Counter,
        ops: &[CounterOp],
        _budget: &Budget,
    ) -> Simplified<Counter> {
        let keep = noticed::noticed(model.initial(), ops);
        Simplified::to(select(ops, &keep))
    }

    fn decide(&self, model: &Counter, ops: &[CounterOp]) -> Option<Decided> {
        let timeline = Timeline::new(ops);
        let judged = if is_unreachable(model.initial(), ops)
            || bounds::is_violated(model.initial(), ops, &timeline)
        {
            PartitionResult::Contradiction
        } else {
            judge(model.initial(), ops, &timeline)
        };
        judged.decided(Algorithm::CounterGreedy, ops)
    }

    /// Searches for a legal order of a counter's operations, with an exact algorithm (`levels`) and
    /// a heuristic (`sums`) as its fallback. Returns `None` if neither supports the operations.
    fn search(
        &self,
        model: &Counter,
        ops: &[CounterOp],
        limits: Limits<'_>,
    ) -> Option<(Found, Algorithm)> {
        if !ops.iter().all(is_well_formed) {
            return None;
        }

        // Try the exact algorithm first, because only it can prove that there is no order. Save
        // half of the steps for the fallback.
        let half_limits = Limits {
            steps: limits.steps / 2,
            ..limits
        };
        let Some(exact) = search_exactly(model, ops, half_limits) else {
            // It does not support these operations, so the heuristic gets all the steps.
            let heuristic = sums::search(model.initial(), ops, limits)?;
            return Some((heuristic, Algorithm::CounterSums));
        };
        if exact.is_decided() {
            return Some((exact, Algorithm::CounterLevels));
        }

        // The exact algorithm gave up, so spend the other half on the heuristic.
        match sums::search(model.initial(), ops, half_limits) {
            Some(heuristic) => Some((combine_attempts(&exact, heuristic), Algorithm::CounterSums)),
            None => Some((exact, Algorithm::CounterLevels)),
        }
    }

    fn search_plainly(
        &self,
        model: &Counter,
        ops: &[CounterOp],
        limits: Limits<'_>,
    ) -> Option<Found> {
        pairs::has_contradiction(model.initial(), ops, limits).then(Found::impossible)
    }

    /// The counter's possible values at the start of a stretch. Adds that had returned always
    /// count. An open add that returned its sum may or may not count. Any other open add may as
    /// well come first in the stretch, since no operation observed its sum.
    fn possible_states(
        &self,
        model: &Counter,
        stretch: &Stretch<'_, CounterInput, CounterOutput>,
    ) -> Option<Vec<i128>> {
        let old = stretch.old.iter().map(|op| added(op.input)).sum::<i128>();
        let mut states = BTreeSet::from([model.initial() + old]);
        let tells = |op: &&CounterOp| matches!(op.seen, Some(CounterOutput::Value(_)));
        for op in stretch.open().filter(tells) {
            let with = |state: &i128| state + added(op.input);
            states.extend(states.iter().map(with).collect::<Vec<_>>());
            if states.len() > MOST_STATES {
                return None;
            }
        }
        Some(states.into_iter().collect())
    }
}

/// Searches from each observed value to the next. This supports only counters that move one way,
/// and gets lost among unknown adds of many amounts.
fn search_exactly(model: &Counter, ops: &[CounterOp], limits: Limits<'_>) -> Option<Found> {
    let sign = direction(ops)?;
    levels::search(sign, model.initial(), ops, limits)
}

/// Returns the answer of the `second` search, with the work and progress of both.
fn combine_attempts(first: &Found, mut second: Found) -> Found {
    second.work += first.work;
    second.after(first)
}

/// Whether an observed value differs from the initial one by no multiple of the amounts' GCD.
fn is_unreachable(initial: i128, ops: &[CounterOp]) -> bool {
    let divisor = divisor::gcd(ops.iter().map(|op| added(op.input)));
    ops.iter().any(|op| match op.seen {
        Some(CounterOutput::Value(seen)) => divisor::separates(divisor, initial, seen),
        Some(CounterOutput::Done) | None => false,
    })
}

/// Whether an operation's answer has a shape that a counter can give.
fn is_well_formed(op: &CounterOp) -> bool {
    match op.seen {
        Some(CounterOutput::Value(_)) => op.returned.is_some(),
        // A read that returned says what it saw.
        Some(CounterOutput::Done) | None => op.returned.is_none() || op.input != CounterInput::Read,
    }
}

fn added(input: CounterInput) -> i128 {
    match input {
        CounterInput::Add(amount) => amount,
        CounterInput::Read => 0,
    }
}

fn judge(initial: i128, ops: &[CounterOp], timeline: &Timeline) -> PartitionResult {
    let Some((object, certain)) = as_monotone(initial, ops) else {
        return PartitionResult::NotCovered;
    };
    match climb(&object, timeline) {
        Some(order) => PartitionResult::Order(order),
        None if certain => PartitionResult::Contradiction,
        None => PartitionResult::NotCovered,
    }
}

/// Converts a counter's operations into the input of the greedy algorithm, which needs a value that
/// only grows. A counter that only shrinks is negated. Returns `None` if the counter moves both
/// ways, or if the completed adds without a result differ in amount.
///
/// Also returns whether the conversion is exact. If it leaves out adds of unknown outcome, a
/// failure of the greedy algorithm proves nothing.
fn as_monotone(initial: i128, ops: &[CounterOp]) -> Option<(MonotoneObject, bool)> {
    let sign = direction(ops)?;
    let amount_per_add = common_amount(ops)?;

    let mut roles = Vec::with_capacity(ops.len());
    let mut steps = Vec::new();
    let mut is_exact = true;
    for (index, op) in ops.iter().enumerate() {
        let role = role(op, sign, amount_per_add);
        match role {
            Role::KnownStep => steps.extend(values_before_and_after(op, index, sign)),
            Role::Dropped => is_exact &= changes_nothing(op),
            _ => {}
        }
        roles.push(role);
    }
    steps.sort_unstable_by_key(|step: &Step| step.from);

    let object = MonotoneObject {
        start: sign * initial,
        roles,
        steps,
        stride: sign * amount_per_add,
        spare: Vec::new(),
        prefers_free_operations: false,
    };
    Some((object, is_exact))
}

/// The step made by an add that returned the sum: an add of 2 that returned 7 went from 5 to 7.
fn values_before_and_after(op: &CounterOp, index: usize, sign: Height) -> Option<Step> {
    let Some(CounterOutput::Value(sum)) = op.seen else {
        return None;
    };
    Some(Step {
        from: sign * (sum - added(op.input)),
        to: sign * sum,
        by: By::Op(narrow(index)),
    })
}

/// Classifies an operation for the greedy algorithm. `sign` is the counter's direction, and
/// `stride` is the common amount of the adds without a result.
fn role(op: &CounterOp, sign: Height, stride: i128) -> Role {
    match (op.input, op.seen) {
        (CounterInput::Read | CounterInput::Add(0), Some(CounterOutput::Value(seen))) => {
            Role::Sees(sign * seen)
        }
        (CounterInput::Add(_), Some(CounterOutput::Value(_))) => Role::KnownStep,
        (CounterInput::Add(0), Some(CounterOutput::Done)) => Role::Blind,
        // A read without a value is illegal, so it gets a role that cannot be met.
        (CounterInput::Read, Some(CounterOutput::Done)) => Role::SeesAtMost(Height::MIN),
        (CounterInput::Add(amount), _) if amount == stride && amount != 0 => Role::Free,
        (CounterInput::Add(_) | CounterInput::Read, _) => Role::Dropped,
    }
}

/// Whether an operation changes nothing, whether or not it happens.
fn changes_nothing(op: &CounterOp) -> bool {
    matches!(op.input, CounterInput::Read | CounterInput::Add(0))
}

/// 1 if the counter never shrinks, -1 if it only shrinks, and `None` if it goes both ways.
fn direction(ops: &[CounterOp]) -> Option<Height> {
    let any = |which: fn(i128) -> bool| {
        ops.iter()
            .any(|op| matches!(op.input, CounterInput::Add(amount) if which(amount)))
    };
    match (any(|amount| amount > 0), any(|amount| amount < 0)) {
        (true, true) => None,
        (_, false) => Some(1),
        (false, true) => Some(-1),
    }
}

/// The common amount of the adds that returned no value; `None` if the completed ones differ. If
/// all are of unknown outcome and differ, or there are none, it is 0, and none of them is used.
fn common_amount(ops: &[CounterOp]) -> Option<i128> {
    let amounts = |returned: bool| {
        ops.iter()
            .filter(move |op| op.returned.is_some() == returned && !changes_nothing(op))
            .filter(|op| !matches!(op.seen, Some(CounterOutput::Value(_))))
            .filter_map(|op| match op.input {
                CounterInput::Add(amount) => Some(amount),
                CounterInput::Read => None,
            })
    };
    let mut completed = amounts(true);
    if let Some(first) = completed.next() {
        return completed.all(|amount| amount == first).then_some(first);
    }
    let mut unknown = amounts(false);
    let first = unknown.next().unwrap_or(0);
    let same = unknown.all(|amount| amount == first);
    Some(if same { first } else { 0 })
}
