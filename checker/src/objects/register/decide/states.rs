//! The possible states of a cell before some operations, as far as those can distinguish them.
//!
//! An operation distinguishes a value only by returning it or comparing with it. Besides,
//! `contains` and `remove` notice whether a value is present, and an append whether it is a text.
//! So one unmentioned value stands for all of its kind. With appends, a prefix of a mentioned text
//! may grow into that text, so it stays distinct too.

use rustc_hash::FxHashSet;
use testimony_core::Value;

use super::{CellOp, appends, mentioned};
use crate::decide::stretch::MOST_STATES;
use crate::objects::register::model::Cell;
use crate::sorting::sorted_once;
use crate::spec::model::Model;

/// One state for each group of values that the operations distinguish; `None` if too many.
pub(super) fn possible(model: &Cell, ops: &[CellOp]) -> Option<Vec<Value>> {
    let others = model.others()?;
    let mut states: FxHashSet<Value> = mentioned(ops).into_iter().collect();
    if appends(ops) {
        let mut beginnings = FxHashSet::default();
        for value in &states {
            if let Value::Str(text) = value {
                beginnings.extend(text.char_indices().map(|(at, _)| Value::str(&text[..at])));
                if beginnings.len() > MOST_STATES {
                    return None;
                }
            }
        }
        states.extend(beginnings);
    }
    states.insert(Value::Null);
    states.insert(model.init());
    states.extend(others);
    (states.len() <= MOST_STATES).then(|| sorted_once(states))
}
