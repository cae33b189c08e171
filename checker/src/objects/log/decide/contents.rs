//! The known contents of a log, from its initial value, its reads and the offsets of its appends.
//!
//! A log never changes but at its end, so an element at an offset is there for good. Whatever two
//! operations say of one offset must agree, in any mix of operations.

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::LogOp;
use crate::objects::log::model::{Log, LogInput, LogOutput};
use crate::spec::partition::narrow;

/// The element and the append at each offset, where known.
#[derive(Debug, Default)]
pub(super) struct LogContents<'a> {
    /// The element at each offset; `None` where it is unknown.
    pub(super) elements: Vec<Option<&'a Value>>,
    /// For each offset that an append returned, that append.
    pub(super) append_at: FxHashMap<u64, u32>,
}

/// Two answers disagree about an offset, or one is impossible on its own.
#[derive(Debug)]
pub(super) struct LogContradiction;

/// Reconstructs which element is at each offset of an append-only log, from what its operations
/// returned. Fails if an answer is impossible, or if two disagree about an offset.
pub(super) fn contents<'a>(
    model: &'a Log,
    ops: &'a [LogOp],
) -> Result<LogContents<'a>, LogContradiction> {
    // The log is never shorter than at the start, and grows by one element for each append.
    let min_length = model.initial().len();
    let append_count = ops.iter().filter(|op| is_append(op)).count();
    let max_length = min_length + append_count;

    let mut contents = LogContents::starting_with(model.initial());
    for (op_index, op) in ops.iter().enumerate() {
        match (&op.input, &op.seen) {
            // A read of the whole log reveals a prefix of its final contents.
            (LogInput::Read, Some(LogOutput::Elements(elements))) => {
                if !(min_length..=max_length).contains(&elements.len()) {
                    return Err(LogContradiction);
                }
                contents.record_prefix(elements)?;
            }
            // An append reveals where its element went, and no other append may go there.
            (LogInput::Append(element), Some(LogOutput::Offset(offset))) => {
                let offset = check_in_bounds(*offset, max_length)?;
                contents.claim_offset(offset, op_index, min_length)?;
                contents.record_element(offset, element)?;
            }
            // A read of one offset reveals one element, but null may just mean "past the end".
            (LogInput::ReadAt(_), Some(LogOutput::Element(Value::Null))) => {}
            (LogInput::ReadAt(offset), Some(LogOutput::Element(element))) => {
                let offset = check_in_bounds(*offset, max_length)?;
                contents.record_element(offset, element)?;
            }
            _ => {}
        }
    }
    Ok(contents)
}

pub(super) fn is_append(op: &LogOp) -> bool {
    matches!(op.input, LogInput::Append(_))
}

/// Checks that an offset is below `most`, the greatest length that the log can reach.
fn check_in_bounds(offset: u64, most: usize) -> Result<usize, LogContradiction> {
    usize::try_from(offset)
        .ok()
        .filter(|offset| *offset < most)
        .ok_or(LogContradiction)
}

impl<'a> LogContents<'a> {
    /// A log of which only the initial elements are known.
    fn starting_with(initial: &'a [Value]) -> Self {
        LogContents {
            elements: initial.iter().map(Some).collect(),
            append_at: FxHashMap::default(),
        }
    }

    /// Assigns `offset` to `append`. Fails if another append or an initial element has it.
    fn claim_offset(
        &mut self,
        offset: usize,
        append: usize,
        initial_length: usize,
    ) -> Result<(), LogContradiction> {
        let other_append = self.append_at.insert(offset as u64, narrow(append));
        if other_append.is_some() || offset < initial_length {
            return Err(LogContradiction);
        }
        Ok(())
    }

    /// Records that the log begins with these elements, and fails if others are known there.
    fn record_prefix(&mut self, read: &'a [Value]) -> Result<(), LogContradiction> {
        if self.elements.len() < read.len() {
            self.elements.resize(read.len(), None);
        }
        for (known, element) in self.elements.iter_mut().zip(read) {
            if *known.get_or_insert(element) != element {
                return Err(LogContradiction);
            }
        }
        Ok(())
    }

    fn record_element(
        &mut self,
        offset: usize,
        element: &'a Value,
    ) -> Result<(), LogContradiction> {
        if self.elements.len() <= offset {
            self.elements.resize(offset + 1, None);
        }
        if *self.elements[offset].get_or_insert(element) == element {
            Ok(())
        } else {
            Err(LogContradiction)
        }
    }
}
