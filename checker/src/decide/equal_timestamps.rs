//! Adapts the special algorithms to histories in which a process returns and calls again at the
//! same timestamp.
//!
//! Where a clock is coarse, a process returns and calls again at one time. Their positions leave
//! the two operations without an order, and a link (`after`) gives it. Hardly any special algorithm
//! knows links. But two partitions without any lie around one with some:
//!
//! - In the *looser* one the links are forgotten. What explains the partition explains it as well,
//!   so if nothing does, the partition cannot be explained.
//! - In the *tighter* one any operation that is linked is called just after the one before it has
//!   returned. What explains it explains the partition. An honest recorder writes events down in
//!   their order, so if the history is right there is nearly always such an order.
//!
//! The general search takes the partitions that neither approximation decides.

use super::hints::{Decided, Hints};
use crate::search::{Found, Limits, SearchAnswer, Work};
use crate::sorting::Sorting;
use crate::spec::model::Model;
use crate::spec::partition::{Op, narrow};
use crate::spec::verdict::{Algorithm, Reason};

/// Decides a partition by the object's own algorithm, if that covers it.
pub(crate) fn decide<M: Model>(
    hints: &dyn Hints<M>,
    model: &M,
    ops: &[Op<M::Input, M::Output>],
) -> Option<Decided> {
    if !is_linked(ops) {
        return hints.decide(model, ops);
    }
    if let Some(decided) = hints.decide_linked(model, ops) {
        return Some(decided);
    }
    let mut steps = 0;
    for neighbour in approximations(ops) {
        let decided = hints.decide(model, &neighbour.ops)?;
        steps += decided.steps;
        if neighbour.is_conclusive(ops, decided.order.as_deref()) {
            let source = |number: u32| ops[number as usize].source;
            let named = |order: Vec<u32>| order.into_iter().map(source).collect();
            return Some(Decided {
                order: decided.order.map(named),
                steps,
                ..decided
            });
        }
    }
    None
}

/// Searches a partition in the object's own way, if that covers it.
pub(crate) fn search<M: Model>(
    hints: &dyn Hints<M>,
    model: &M,
    ops: &[Op<M::Input, M::Output>],
    limits: Limits<'_>,
) -> Option<(Found, Algorithm)> {
    search_by(
        &mut |ops, limits| hints.search(model, ops, limits),
        ops,
        limits,
    )
}

/// Looks for a valid order of `ops` with a `search` that understands only timestamps, although some
/// operations with equal timestamps may be linked by a "comes after" constraint.
///
/// Returns `None` if `search` does not support these operations.
pub(super) fn search_by<I: Clone, O: Clone>(
    search: &mut impl FnMut(&[Op<I, O>], Limits<'_>) -> Option<(Found, Algorithm)>,
    ops: &[Op<I, O>],
    limits: Limits<'_>,
) -> Option<(Found, Algorithm)> {
    if !is_linked(ops) {
        return search(ops, limits);
    }

    // Search approximations without links instead: first a tighter one, whose orders are all valid,
    // and then a looser one, which can prove that there is no order.
    let mut total_work = Work::default();
    let mut inconclusive = None;
    for approximation in approximations(ops) {
        let share = approximation.share_of_limits(limits, total_work.steps);
        let (mut found, algorithm) = search(&approximation.ops, share)?;
        total_work += found.work;
        found.work = total_work;

        let found = approximation.with_original_numbers(found);
        if approximation.answer_holds_for(ops, &found.answer) {
            return Some((found, algorithm));
        }
        inconclusive = Some((without_verdict(found), algorithm));
    }
    inconclusive
}

/// Makes a result undecided, so that an answer for a mere approximation cannot pass as a verdict.
fn without_verdict(mut found: Found) -> Found {
    if found.is_decided() {
        found.answer = SearchAnswer::GaveUp(Reason::Steps);
    }
    found
}

/// Runs the object's plain search, if it has one, without the links. If there are links, only the
/// result "no order" is conclusive.
pub(crate) fn search_plainly<M: Model>(
    hints: &dyn Hints<M>,
    model: &M,
    ops: &[Op<M::Input, M::Output>],
    limits: Limits<'_>,
) -> Option<Found> {
    let looser: Vec<_> = numbered(ops).collect();
    let found = hints.search_plainly(model, &looser, limits)?;
    let is_usable = !is_linked(ops) || found.answer == SearchAnswer::NoOrder;
    is_usable.then_some(found)
}

/// The tighter or the looser approximation of a partition with links. It has no links itself.
struct Neighbour<I, O> {
    /// The `source` of each operation is its number in the linked partition.
    ops: Vec<Op<I, O>>,
    /// Whether this approximation allows fewer orders than the partition, or else more.
    is_tighter: bool,
}

impl<I, O> Neighbour<I, O> {
    /// Whether this approximation's result also holds for the original partition `ops`. `order` is
    /// the linearization found, or `None` if there is none.
    fn is_conclusive(&self, ops: &[Op<I, O>], order: Option<&[u32]>) -> bool {
        match order {
            Some(order) => self.is_tighter || keeps_links(ops, order),
            None => !self.is_tighter,
        }
    }

    /// Whether a search's answer for this approximation decides the original partition `ops`.
    fn answer_holds_for(&self, ops: &[Op<I, O>], answer: &SearchAnswer) -> bool {
        match answer {
            SearchAnswer::Order(order) => self.is_conclusive(ops, Some(order)),
            SearchAnswer::NoOrder => self.is_conclusive(ops, None),
            SearchAnswer::GaveUp(_) => false,
        }
    }

    /// The limits for searching this approximation. The tighter one comes first, and leaves half of
    /// the steps to the looser one.
    fn share_of_limits<'a>(&self, limits: Limits<'a>, steps_spent: u64) -> Limits<'a> {
        let steps = if self.is_tighter {
            limits.steps / 2
        } else {
            limits.steps.saturating_sub(steps_spent)
        };
        Limits { steps, ..limits }
    }

    /// Renumbers the operations of a result as in the partition.
    fn with_original_numbers(&self, mut found: Found) -> Found {
        let number = |op: u32| self.ops[op as usize].source;
        if let SearchAnswer::Order(order) = &mut found.answer {
            order.iter_mut().for_each(|op| *op = number(*op));
        }
        found.furthest = found.furthest.map(number);
        found
    }
}

fn is_linked<I, O>(ops: &[Op<I, O>]) -> bool {
    ops.iter().any(|op| op.after.is_some())
}

/// The tighter approximation of a partition, if it has one, and then the looser one.
fn approximations<I: Clone, O: Clone>(ops: &[Op<I, O>]) -> impl Iterator<Item = Neighbour<I, O>> {
    let looser = || Neighbour {
        ops: numbered(ops).collect(),
        is_tighter: false,
    };
    tighter(ops).into_iter().chain(std::iter::once_with(looser))
}

/// Copies the operations without their `after` links, and sets each `source` to the index in `ops`.
fn numbered<I: Clone, O: Clone>(ops: &[Op<I, O>]) -> impl Iterator<Item = Op<I, O>> {
    (0..).zip(ops).map(|(number, op)| Op {
        source: number,
        after: None,
        ..op.clone()
    })
}

/// Doubles all positions, and moves each linked call to just after its predecessor's return. `None`
/// if a linked operation returns too early for that, or the positions would overflow.
fn tighter<I: Clone, O: Clone>(ops: &[Op<I, O>]) -> Option<Neighbour<I, O>> {
    let highest = ops.iter().map(|op| op.returned.unwrap_or(op.called)).max();
    if highest.is_some_and(|position| position >= u32::MAX / 2 - 1) {
        return None;
    }
    let mut tighter: Vec<Op<I, O>> = numbered(ops).collect();
    for (op, linked) in tighter.iter_mut().zip(ops) {
        op.called *= 2;
        op.returned = op.returned.map(|returned| 2 * returned);
        if let Some(before) = linked.after {
            let returned = ops[before as usize].returned?;
            op.called = op.called.max(2 * returned + 1);
        }
        if op.returned.is_some_and(|returned| returned < op.called) {
            return None;
        }
    }
    tighter.order_by(|op| op.called);
    Some(Neighbour {
        ops: tighter,
        is_tighter: true,
    })
}

/// Whether `order` puts each linked operation after its predecessor.
fn keeps_links<I, O>(ops: &[Op<I, O>], order: &[u32]) -> bool {
    let mut places = vec![None; ops.len()];
    for (place, &op) in order.iter().enumerate() {
        places[op as usize] = Some(narrow(place));
    }
    ops.iter().zip(&places).all(|(op, place)| {
        let before = op.after.and_then(|before| places[before as usize]);
        place.is_none() || before.is_none() || before < *place
    })
}
