//! A condition on the updates that an operation sees.

use std::rc::Rc;

use rustc_hash::FxHashMap;
use testimony_core::Value;

use crate::sorting::sorted_once;
use crate::spec::operations::Recorded;
use crate::spec::values::argument;

/// Makes the reader of one key from its initial value, all operations, and the key's updates.
pub(crate) type MakeReader =
    fn(Option<&Value>, &[Recorded], &Rc<[u32]>) -> Result<Box<dyn Reader>, String>;

/// Reads the operations of one key.
pub(crate) trait Reader {
    /// The conditions under which an operation's answer is right.
    fn needs(&self, op: &Recorded) -> Result<Vec<Rc<Need>>, String>;

    /// The amount that an update adds to a [`Sum`].
    fn amount(&self, _update: &Recorded) -> Result<i128, String> {
        Ok(0)
    }
}

/// A condition that the visible updates of a key must meet for an answer to be right.
pub(crate) enum Need {
    Ending(Ending),
    Sum(Sum),
    /// The visible updates must be replayed on the model to check the answer, as when appended
    /// elements repeat.
    Replay,
}

/// The condition that the visible updates of `among` end with one of `bases`, followed by exactly
/// `tail`. The default cannot be met, and stands for an answer that nothing explains.
#[derive(Default)]
pub(crate) struct Ending {
    /// The updates of the key, or of one element of a set.
    pub(crate) among: Rc<[u32]>,
    /// The updates that may directly precede the tail, sorted.
    pub(crate) bases: Vec<u32>,
    /// Whether the updates of `tail` may directly follow the initial value.
    pub(crate) from_start: bool,
    pub(crate) tail: Vec<u32>,
}

impl Ending {
    /// The updates that must be visible for the answer to be right, in order.
    pub(crate) fn shown(&self) -> impl DoubleEndedIterator<Item = u32> {
        let is_only = self.bases.len() == 1 && !self.from_start;
        let base = if is_only { self.bases.first() } else { None };
        base.into_iter().chain(&self.tail).copied()
    }
}

/// The condition that the amounts of the visible updates add up to `total`. An append to a log has
/// the amount 1.
pub(crate) struct Sum {
    pub(crate) total: i128,
    /// Whether a smaller sum will do.
    pub(crate) or_less: bool,
    /// An update that must be visible; only those before it count.
    pub(crate) until: Option<u32>,
}

impl Need {
    pub(crate) fn as_ending(&self) -> Option<&Ending> {
        match self {
            Need::Ending(ending) => Some(ending),
            Need::Sum(_) | Need::Replay => None,
        }
    }

    pub(crate) fn impossible() -> Self {
        Need::Ending(Ending::default())
    }

    pub(crate) fn sum(total: i128) -> Self {
        Need::Sum(Sum {
            total,
            or_less: false,
            until: None,
        })
    }

    /// The need for an ending. It is impossible if the tail repeats an update, since none takes
    /// effect twice.
    pub(crate) fn ending(ending: Ending) -> Self {
        if sorted_once(ending.tail.clone()).len() == ending.tail.len() {
            Need::Ending(ending)
        } else {
            Need::impossible()
        }
    }
}

/// Updates by their argument.
pub(crate) type ByElement = FxHashMap<Value, Vec<u32>>;

pub(crate) fn by_element(all: &[Recorded], updates: &[u32]) -> Result<ByElement, String> {
    let mut elements = ByElement::default();
    for &op in updates {
        elements
            .entry(argument(&all[op as usize].input)?)
            .or_default()
            .push(op);
    }
    Ok(elements)
}
