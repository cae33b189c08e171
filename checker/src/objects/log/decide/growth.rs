//! A log as something that only grows: its height is its length.
//!
//! An append that returned its offset makes the step from there. The other appends are *silent*. A
//! known element at any other offset came from one of that element's silent appends, which are
//! interchangeable. All remaining appends are free, and fill the offsets of unknown contents. These
//! include an element's surplus, if it has more silent appends than known offsets. Which appends
//! are the surplus does not matter if the unknown offsets all come after the known ones. Otherwise
//! the greedy has a choice, and may choose wrongly.

use rustc_hash::FxHashMap;
use testimony_core::Value;

use super::LogOp;
use super::contents::LogContents;
use crate::decide::monotone::{By, Height, MonotoneObject, Role, Step};
use crate::objects::log::model::{LogInput, LogOutput};
use crate::spec::partition::narrow;

/// The appends of an element that returned no offset, and the known offsets that they must fill.
#[derive(Clone, Copy, Debug, Default)]
struct Silent {
    appends: u32,
    known_offsets: u32,
    /// The number of the element's last append that returned no offset.
    append: u32,
    /// The class of the appends, if there are several.
    class: Option<u32>,
}

/// The appends that returned no offset, grouped by element.
struct SilentAppends<'a> {
    by_element: FxHashMap<&'a Value, Silent>,
    classes: u32,
}

/// The result of viewing a log as a monotone object.
pub(super) enum Growth {
    /// The object, and whether a failure of the greedy on it proves that there is no order.
    MonotoneObject {
        object: MonotoneObject,
        certain: bool,
    },
    /// Some element is there that no operation can have appended.
    NeverAppended,
}

/// Whether the log may contain `null`, which a read past its end also returns.
pub(super) fn null_is_an_element(start: &[Value], ops: &[LogOp]) -> bool {
    start.contains(&Value::Null)
        || ops
            .iter()
            .any(|op| op.input == LogInput::Append(Value::Null))
}

/// Converts a log's operations into the input of the greedy algorithm, which orders operations on a
/// number that only grows. Here that number is the log's length.
pub(super) fn growth(contents: &LogContents<'_>, initial_length: usize, ops: &[LogOp]) -> Growth {
    let appends_without_offset = SilentAppends::new(contents, initial_length, ops);
    if appends_without_offset.are_too_few_for_known_contents() {
        return Growth::NeverAppended;
    }

    // If `a` was appended three times and read at two offsets, the surplus append may fill any gap
    // in the known contents. The greedy algorithm then has to guess, so its failure proves nothing.
    let surplus_appends = appends_without_offset.spare();
    let has_surplus = surplus_appends.iter().any(|&count| count > 0);
    let must_guess = has_surplus && contents.elements[initial_length..].contains(&None);

    let roles = ops.iter().map(|op| role(op, &appends_without_offset));
    let object = MonotoneObject {
        start: initial_length as Height,
        steps: steps_at_known_offsets(contents, initial_length, &appends_without_offset),
        roles: roles.collect(),
        stride: 1,
        spare: surplus_appends,
        // The caller sets this for a second attempt, which reserves appends for known offsets.
        prefers_free_operations: false,
    };
    Growth::MonotoneObject {
        object,
        certain: !must_guess,
    }
}

/// Names, for each offset with known contents, the appends that can have filled it.
fn steps_at_known_offsets(
    contents: &LogContents<'_>,
    initial_length: usize,
    appends_without_offset: &SilentAppends<'_>,
) -> Vec<Step> {
    let mut steps = Vec::new();
    for offset in initial_length..contents.elements.len() {
        let filled_by = if let Some(&op) = contents.append_at.get(&(offset as u64)) {
            By::Op(op)
        } else if let Some(element) = contents.elements[offset] {
            appends_without_offset.by_element[element].by()
        } else {
            continue;
        };
        steps.push(Step {
            from: offset as Height,
            to: offset as Height + 1,
            by: filled_by,
        });
    }
    steps
}

impl Silent {
    fn by(self) -> By {
        self.class.map_or(By::Op(self.append), By::Class)
    }
}

impl<'a> SilentAppends<'a> {
    fn new(contents: &LogContents<'a>, start: usize, ops: &'a [LogOp]) -> Self {
        let mut silent_appends = SilentAppends {
            by_element: FxHashMap::default(),
            classes: 0,
        };
        for (offset, element) in contents.elements.iter().enumerate().skip(start) {
            if let Some(element) = element
                && !contents.append_at.contains_key(&(offset as u64))
            {
                silent_appends
                    .by_element
                    .entry(element)
                    .or_default()
                    .known_offsets += 1;
            }
        }
        for (number, op) in ops.iter().enumerate() {
            if let (LogInput::Append(element), None | Some(LogOutput::Done)) = (&op.input, &op.seen)
            {
                silent_appends.append(element, narrow(number));
            }
        }
        silent_appends
    }

    /// Whether some element is known to be at more offsets than it has appends.
    fn are_too_few_for_known_contents(&self) -> bool {
        self.by_element
            .values()
            .any(|element| element.appends < element.known_offsets)
    }

    /// For each class of appends of one element, how many more appends it has than offsets known to
    /// hold the element.
    fn spare(&self) -> Vec<u32> {
        let mut spare = vec![0; self.classes as usize];
        for silent in self.by_element.values() {
            if let Some(class) = silent.class {
                spare[class as usize] = silent.appends - silent.known_offsets;
            }
        }
        spare
    }

    /// Counts an append of `element` that returned no offset. If the element must fill a known
    /// offset, its second append creates a class of interchangeable ones.
    fn append(&mut self, element: &'a Value, op: u32) {
        let silent = self.by_element.entry(element).or_default();
        silent.append = op;
        silent.appends += 1;
        if silent.appends == 2 && silent.known_offsets > 0 {
            silent.class = Some(self.classes);
            self.classes += 1;
        }
    }
}

/// Classifies a log operation for the greedy algorithm, by how it changes or observes the log's
/// length.
fn role(op: &LogOp, silent_appends: &SilentAppends<'_>) -> Role {
    match (&op.input, &op.seen) {
        (LogInput::Append(_), Some(LogOutput::Offset(_))) => Role::KnownStep,
        (LogInput::Append(element), None | Some(LogOutput::Done)) => {
            let silent = silent_appends
                .by_element
                .get(element)
                .filter(|silent| silent.known_offsets > 0);
            match silent.map(|silent| silent.by()) {
                Some(By::Class(class)) => Role::Alike { class },
                Some(By::Op(_)) => Role::KnownStep,
                None => Role::Free,
            }
        }
        (LogInput::Read, Some(LogOutput::Elements(read))) => Role::Sees(read.len() as Height),
        (LogInput::ReadAt(offset), Some(LogOutput::Element(element))) => {
            if *element == Value::Null {
                Role::SeesAtMost(Height::from(*offset))
            } else {
                Role::SeesAtLeast(Height::from(*offset) + 1)
            }
        }
        (LogInput::Read | LogInput::ReadAt(_), None) => Role::Dropped,
        // An answer of the wrong shape gets a role that cannot be met.
        (LogInput::Read | LogInput::ReadAt(_) | LogInput::Append(_), Some(_)) => {
            Role::SeesAtMost(Height::MIN)
        }
    }
}
