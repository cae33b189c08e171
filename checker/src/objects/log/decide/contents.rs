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

/// Collects the elements that the answers reveal, and fails if they disagree.
pub(super) fn contents<'a>(
    model: &'a Log,
    ops: &'a [LogOp],
) -> Result<LogContents<'a>, LogContradiction> {
    // The log is never shorter than at the start, and grows by one element for each append.
    let initial = model.initial();
    let appends = ops.iter().filter(|op| is_append(op)).count();
    let max_length = initial.len() + appends;
    let mut contents = LogContents {
        elements: initial.iter().map(Some).collect(),
        append_at: FxHashMap::default(),
    };

    for (number, op) in ops.iter().enumerate() {
        match (&op.input, &op.seen) {
            (LogInput::Read, Some(LogOutput::Elements(read))) => {
                if read.len() < initial.len() || read.len() > max_length {
                    return Err(LogContradiction);
                }
                contents.record_prefix(read)?;
            }
            (LogInput::Append(element), Some(LogOutput::Offset(offset))) => {
                // Each append gets an offset of its own, after the initial elements.
                let offset = within(*offset, max_length)?;
                let rival_append = contents.append_at.insert(offset as u64, narrow(number));
                if rival_append.is_some() || offset < initial.len() {
                    return Err(LogContradiction);
                }
                contents.record_element(offset, element)?;
            }
            (LogInput::ReadAt(offset), Some(LogOutput::Element(element)))
                if *element != Value::Null =>
            {
                contents.record_element(within(*offset, max_length)?, element)?;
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
fn within(offset: u64, most: usize) -> Result<usize, LogContradiction> {
    usize::try_from(offset)
        .ok()
        .filter(|offset| *offset < most)
        .ok_or(LogContradiction)
}

impl<'a> LogContents<'a> {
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
