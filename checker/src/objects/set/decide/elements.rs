//! Which operation of a set is about which element, and what it says of it.

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::SetOp;
use crate::objects::set::model::{Set, SetInput, SetOutput};
use crate::spec::partition::narrow;

/// Marks an operation that reads the whole set, and so has no single element.
const ALL: u32 = u32::MAX;

/// How an operation observes or changes its element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SetEffect {
    /// The operation found the element present (`true`) or absent.
    Saw(bool),
    /// The operation added an absent element (`true`), or removed a present one.
    Changed(bool),
    /// The operation left the element present (`true`) or absent, whatever it was before.
    Made(bool),
    /// An add (`true`) or a remove of unknown outcome.
    MayHaveMade(bool),
    /// The operation neither observes nor changes a single element.
    Nothing,
    /// The answer does not fit the call.
    Nonsense,
}

/// The elements that operations are about, by number.
#[derive(Debug)]
pub(super) struct Elements<'a> {
    numbers: FxHashMap<&'a Value, u32>,
    of: Vec<u32>,
    /// Whether some operation read the whole set.
    pub(super) together: bool,
    /// For each element, whether it is in the initial set.
    pub(super) from_start: Vec<bool>,
}

impl<'a> Elements<'a> {
    pub(super) fn new(model: &'a Set, ops: &'a [SetOp]) -> Self {
        let mut elements = Elements {
            numbers: FxHashMap::default(),
            of: Vec::with_capacity(ops.len()),
            together: ops
                .iter()
                .any(|op| op.input == SetInput::Read && op.seen.is_some()),
            from_start: vec![true; model.initial().len()],
        };
        for (number, element) in model.initial().iter().enumerate() {
            elements.numbers.insert(element, narrow(number));
        }
        for op in ops {
            let element = match &op.input {
                SetInput::Add(element)
                | SetInput::Remove(element)
                | SetInput::Contains(element) => elements.number_or_new(element),
                SetInput::Read => ALL,
            };
            elements.of.push(element);
        }
        elements
    }

    fn number_or_new(&mut self, element: &'a Value) -> u32 {
        let new = narrow(self.from_start.len());
        let number = *self.numbers.entry(element).or_insert(new);
        if number == new {
            self.from_start.push(false);
        }
        number
    }

    pub(super) fn count(&self) -> usize {
        self.from_start.len()
    }

    pub(super) fn number(&self, element: &Value) -> Option<u32> {
        self.numbers.get(element).copied()
    }

    /// The element that an operation is about; `None` if about all.
    pub(super) fn element_of(&self, op: u32) -> Option<u32> {
        Some(self.of[op as usize]).filter(|&element| element != ALL)
    }
}

/// Classifies how an operation observes or changes its element.
pub(super) fn effect(op: &SetOp) -> SetEffect {
    let makes = match op.input {
        SetInput::Add(_) => Some(true),
        SetInput::Remove(_) => Some(false),
        SetInput::Contains(_) | SetInput::Read => None,
    };
    let of_all = op.input == SetInput::Read;
    match (makes, &op.seen) {
        (Some(makes), None) => SetEffect::MayHaveMade(makes),
        (Some(makes), Some(SetOutput::Done)) => SetEffect::Made(makes),
        (Some(makes), Some(SetOutput::Was(true))) => SetEffect::Changed(makes),
        // An add that added nothing found the element, a remove that removed nothing did not.
        (Some(makes), Some(SetOutput::Was(false))) => SetEffect::Saw(makes),
        (None, None) => SetEffect::Nothing,
        (None, Some(SetOutput::Elements(_))) if of_all => SetEffect::Nothing,
        (None, Some(SetOutput::Done)) if !of_all => SetEffect::Nothing,
        (None, Some(SetOutput::Was(was))) if !of_all => SetEffect::Saw(*was),
        (_, Some(_)) => SetEffect::Nonsense,
    }
}
