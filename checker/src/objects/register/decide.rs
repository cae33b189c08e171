//! Hints for cells: which operations can have written an observed value, and which values no
//! operation distinguishes.
//!
//! Four simplifications, each with its proof beside it; all hold for whatever mix of operations a
//! partition has. Values that many operations write are left to the search.

mod blocks;
mod clusters;
mod formulas;
mod gaps;
mod states;
mod sums;
mod texts;
mod unneeded;
mod unnoticed;
mod writers;
mod zones;

use std::sync::Arc;

use rustc_hash::FxHashSet;
use testimony_core::Value;

use super::model::{Cell, CellInput, CellOutput, RegisterAbstraction};
use crate::decide::hints::{Decided, Hints, Simplified};
use crate::decide::stretch::Stretch;
use crate::search::lazy::bridged::search_bridged;
use crate::search::{Found, Limits};
use crate::spec::budget::Budget;
use crate::spec::partition::Op;
use crate::spec::verdict::Algorithm;
use sums::adds_as_swaps;
use texts::without_appends;
use unneeded::without_unneeded;
use unnoticed::without_unnoticed;
use writers::{Unwritten, require_observed_writers};

type CellOp = Op<CellInput, CellOutput>;

/// The algorithms and simplifications for cells.
pub(crate) struct CellHints;

/// The most rounds of simplification; one makes room for the next, and stopping early is sound.
const ROUNDS: usize = 20;

impl Hints<Cell> for CellHints {
    fn decide(&self, model: &Cell, ops: &[CellOp]) -> Option<Decided> {
        if appends(ops) {
            let swaps = without_appends(model.initial(), ops)?;
            return clusters::decide(&Value::Int(texts::FIRST), &swaps);
        }
        let ops = &*adds_as_swaps(model.initial(), ops)?;
        clusters::decide(model.initial(), ops)
            .or_else(|| gaps::judge(model.initial(), ops).decided(Algorithm::CellGreedy, ops))
    }

    fn search(
        &self,
        model: &Cell,
        ops: &[CellOp],
        limits: Limits<'_>,
    ) -> Option<(Found, Algorithm)> {
        let (object, rows) = formulas::translate(model.initial(), ops)?;
        // The bridged search rarely proves a violation, so leave steps for the searches that can.
        let half = Limits {
            steps: limits.steps / 2,
            ..limits
        };
        Some((
            search_bridged(object, &rows, half)?,
            Algorithm::BridgedSearch,
        ))
    }

    /// Makes a register's history cheaper to search, without changing its verdict. Drops the
    /// operations of unknown outcome that cannot matter, gives deadlines to those that must have
    /// happened, and merges values that no answer tells apart.
    fn simplify(&self, model: &Cell, ops: &[CellOp], budget: &Budget) -> Simplified<Cell> {
        // The steps below cannot handle increments, so express those as compare-and-sets.
        let Some(rewritten) = adds_as_swaps(model.initial(), ops) else {
            return Simplified::to(ops.to_vec());
        };

        // Each simplification makes room for the others, so repeat them until none drops more.
        let mut ops = rewritten.into_owned();
        for _ in 0..ROUNDS {
            let length_before = ops.len();
            let simplified = simplify_once(model.initial(), ops);
            if simplified.impossible.is_some() {
                return simplified;
            }
            ops = simplified.ops;
            if ops.len() == length_before || budget.stopped() {
                break;
            }
        }

        merge_equivalent_values(model, ops)
    }

    fn abstracted(&self, model: &Cell, ops: &[CellOp]) -> Option<Cell> {
        let grows = !self.saturates(model, ops) && !adds(ops);
        grows.then(|| model.with_abstraction(abstraction(ops)))
    }

    /// Repeated operations reach few states, unless they add numbers, or append texts without an
    /// abstraction that merges the unobserved ones.
    fn saturates(&self, model: &Cell, ops: &[CellOp]) -> bool {
        !adds(ops) && (model.others().is_some() || !appends(ops))
    }

    fn possible_states(
        &self,
        model: &Cell,
        stretch: &Stretch<'_, CellInput, CellOutput>,
    ) -> Option<Vec<Value>> {
        states::possible(model, &stretch.ops)
    }
}

/// Runs one round of simplifications. `impossible` in the result names an operation that no order
/// explains, if one is noticed.
fn simplify_once(initial: &Value, ops: Vec<CellOp>) -> Simplified<Cell> {
    let mut ops = without_unneeded(initial, ops);
    let impossible = match require_observed_writers(initial, &mut ops) {
        // Two values that were written once cannot both have been there at the same time.
        Ok(observations) => zones::conflict(&ops, &observations),
        Err(Unwritten { reader }) => Some(reader),
    };
    Simplified {
        impossible,
        ..Simplified::to(without_unnoticed(initial, ops))
    }
}

/// Replaces the values that no operation tells apart by one representative.
fn merge_equivalent_values(model: &Cell, mut ops: Vec<CellOp>) -> Simplified<Cell> {
    let abstraction = abstraction(&ops);
    for op in &mut ops {
        abstract_operation(op, &abstraction);
    }
    Simplified {
        model: Some(model.with_abstraction(abstraction)),
        ops,
        impossible: None,
    }
}

/// The values that some operation returned or compared with. No operation can tell the other values
/// apart, so one representative stands for them all (a strong bisimulation). With appends, texts
/// need a representative of their own, and the prefixes of these values stay distinct: only a
/// prefix can grow into one of them.
fn mentioned(ops: &[CellOp]) -> FxHashSet<Value> {
    let mut mentioned = FxHashSet::default();
    for op in ops {
        if let CellInput::Cas(old, _) = &op.input {
            mentioned.insert(old.clone());
        }
        if let Some(CellOutput::Value(value) | CellOutput::NotSwapped(Some(value))) = &op.seen {
            mentioned.insert(value.clone());
        }
    }
    mentioned
}

fn adds(ops: &[CellOp]) -> bool {
    ops.iter().any(|op| matches!(op.input, CellInput::Add(_)))
}

fn appends(ops: &[CellOp]) -> bool {
    ops.iter()
        .any(|op| matches!(op.input, CellInput::Append(_)))
}

/// Chooses placeholders for the values that no operation returns or compares with. No answer tells
/// those values apart, so the search can treat them as one state.
fn abstraction(ops: &[CellOp]) -> RegisterAbstraction {
    let mentioned = mentioned(ops);
    let placeholder = unused_number(&mentioned);
    let mut abstraction = RegisterAbstraction {
        mentioned,
        texts: Vec::new(),
        some_text: placeholder.clone(),
        something: placeholder,
    };

    // Appends can extend a text, so texts need a placeholder that cannot grow into a mentioned one.
    if appends(ops) {
        abstraction.texts = sorted_texts(&abstraction.mentioned);
        abstraction.some_text = unused_letter(&abstraction.texts);
    }
    abstraction
}

/// A number that is not among `values`.
fn unused_number(values: &FxHashSet<Value>) -> Value {
    (i64::MIN..)
        .map(Value::Int)
        .find(|number| !values.contains(number))
        .expect("a partition mentions fewer values than there are numbers")
}

/// The texts among `values`, in ascending order.
fn sorted_texts(values: &FxHashSet<Value>) -> Vec<Arc<str>> {
    let mut texts = Vec::new();
    for value in values {
        if let Value::Str(text) = value {
            texts.push(text.clone());
        }
    }
    texts.sort();
    texts
}

/// A text of one letter that occurs in none of `texts`.
fn unused_letter(texts: &[Arc<str>]) -> Value {
    const FIRST_PRIVATE_USE: char = '\u{e000}';
    let letter = (FIRST_PRIVATE_USE..=char::MAX)
        .find(|&letter| !texts.iter().any(|text| text.contains(letter)))
        .expect("few letters are used");
    Value::str(&letter.to_string())
}

/// Replaces the value that an operation writes by its representative, so that equivalent operations
/// become equal.
fn abstract_operation(op: &mut CellOp, abstraction: &RegisterAbstraction) {
    match &mut op.input {
        CellInput::Write(value) => {
            *value = abstraction.abstract_value(value.clone());
            // A write is legal everywhere, whether or not its answer was seen.
            op.seen = None;
        }
        CellInput::Cas(_, new) => *new = abstraction.abstract_value(new.clone()),
        CellInput::Append(text) if abstraction.occurs_in_no_text(text) => {
            // The result is abstracted to `some_text`, whichever text is appended.
            if let Value::Str(some_text) = &abstraction.some_text {
                *text = some_text.clone();
            }
        }
        CellInput::Read
        | CellInput::Contains
        | CellInput::Remove
        | CellInput::Append(_)
        | CellInput::Add(_) => {}
    }
}
