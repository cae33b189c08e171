//! How many unknown appends can matter.
//!
//! Elements past the last offset that any answer mentions affect no answer. So some order has
//! elements of unknown appends only where answers say that there was one: at an offset that was
//! read, and then it is the element that was read there; or at one of those before an offset that
//! was told, whose contents are unknown, and there all elements are alike. No more appends are
//! needed than that, and those called first can take the places of the others.

use rustc_hash::{FxHashMap, FxHashSet};
use testimony_core::Value;

use super::LogOp;
use super::growth::null_is_an_element;
use crate::objects::log::model::{LogInput, LogOutput};

/// The offsets that are left for unknown appends.
pub(super) struct Room<'a> {
    /// For each element that was read, the number of offsets that hold it or have unknown contents.
    by_element: FxHashMap<&'a Value, usize>,
    /// The number of offsets with unknown contents, which all other elements share.
    others: usize,
}

impl<'a> Room<'a> {
    /// Counts, for each element, the offsets of a log that an append of unknown outcome may have
    /// filled with it, so that surplus appends can be dropped. O(n), plus the length of all reads.
    pub(super) fn new(initial: &[Value], ops: &'a [LogOp]) -> Self {
        let reads = ops.iter().filter_map(whole_read);
        let longest_read = reads.max_by_key(|read| read.len()).unwrap_or_default();
        let mentioned: MentionedOffsets<'a> = ops.iter().filter_map(mentioned_offset).collect();

        // Any element may be at an offset of which no answer speaks.
        let mut room = Room {
            by_element: FxHashMap::default(),
            others: count_unknown_offsets(initial, ops, longest_read, &mentioned),
        };

        // Each element may also be wherever it was read, even if the reads disagree.
        for element in longest_read.iter().skip(initial.len()) {
            room.add(element);
        }
        room.add_differing_whole_reads(ops, longest_read, initial.len());
        room.add_differing_single_reads(mentioned, longest_read);
        room
    }

    /// Counts the appended elements in which reads of the whole log differ from `longest_read`.
    fn add_differing_whole_reads(
        &mut self,
        ops: &'a [LogOp],
        longest_read: &[Value],
        initial_length: usize,
    ) {
        for read in ops.iter().filter_map(whole_read) {
            for (element, known) in read.iter().zip(longest_read).skip(initial_length) {
                if element != known {
                    self.add(element);
                }
            }
        }
    }

    /// Counts the elements that were read at an offset where `longest_read` does not have them.
    fn add_differing_single_reads(
        &mut self,
        mentioned: MentionedOffsets<'a>,
        longest_read: &[Value],
    ) {
        for (offset, element) in mentioned {
            if let Some(element) = element
                && longest_read.get(offset) != Some(element)
            {
                self.add(element);
            }
        }
    }

    /// An element was read at one more offset.
    fn add(&mut self, element: &'a Value) {
        let places = self.by_element.entry(element).or_insert(self.others);
        *places = places.saturating_add(1);
    }

    /// Whether an operation must be kept. An unknown append is kept if an offset is left for it,
    /// and then uses that up.
    pub(super) fn is_left_for(&mut self, op: &LogOp) -> bool {
        let element = match &op.input {
            _ if op.returned.is_some() => return true,
            LogInput::Append(element) => element,
            LogInput::Read | LogInput::ReadAt(_) => return false,
        };
        let left = self.by_element.get_mut(element).unwrap_or(&mut self.others);
        let is_left = *left > 0;
        // An operation that must follow another cannot stand in for every other one.
        if op.after.is_none() {
            *left = left.saturating_sub(1);
        }
        is_left
    }
}

/// The offsets that answers speak of, each with the element that was read there, if any.
type MentionedOffsets<'a> = FxHashSet<(usize, Option<&'a Value>)>;

/// Counts the offsets of unknown contents that lie below the highest mentioned one.
fn count_unknown_offsets(
    initial: &[Value],
    ops: &[LogOp],
    longest_read: &[Value],
    mentioned: &MentionedOffsets<'_>,
) -> usize {
    // A null element cannot be told from what a read past the end finds, so set no limit.
    if null_is_an_element(initial, ops) {
        return usize::MAX;
    }
    let known_length = longest_read.len().max(initial.len());
    unmentioned_offsets(known_length, mentioned.iter().map(|(offset, _)| *offset))
}

/// The elements that a read of the whole log returned.
fn whole_read(op: &LogOp) -> Option<&[Value]> {
    match &op.seen {
        Some(LogOutput::Elements(elements)) => Some(elements),
        _ => None,
    }
}

/// The offset that an answer speaks of, and the element that was read there.
fn mentioned_offset(op: &LogOp) -> Option<(usize, Option<&Value>)> {
    let (offset, element) = match (&op.input, &op.seen) {
        (_, Some(LogOutput::Offset(offset))) => (*offset, None),
        (LogInput::ReadAt(offset), Some(LogOutput::Element(element)))
            if *element != Value::Null =>
        {
            (*offset, Some(element))
        }
        _ => return None,
    };
    Some((usize::try_from(offset).unwrap_or(usize::MAX), element))
}

/// Counts the offsets from `known` up to the highest mentioned one that no answer mentions.
fn unmentioned_offsets(known: usize, mentioned: impl Iterator<Item = usize>) -> usize {
    let behind: FxHashSet<usize> = mentioned.filter(|offset| *offset >= known).collect();
    let highest = behind.iter().max().copied().unwrap_or(known);
    let spoken_of = behind.len().saturating_sub(1);
    (highest - known).saturating_sub(spoken_of)
}
