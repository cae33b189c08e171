//! One operation of a compact history, with ids in place of its values.

use super::{Action, Fate, NEVER, Placement, ValueId};
use crate::operations::history::Position;

/// One operation of a history in columns. It fills half a cache line, since code that looks at an
/// operation mostly needs all of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// When the operation was called.
    pub called: Position,
    /// When the operation returned; [`NEVER`] for an unknown outcome.
    pub returned: Position,
    /// The operation's key; [`ValueId::ABSENT`] if the history has only one object.
    pub key: ValueId,
    /// The operation's argument; of a compare-and-set the old value.
    pub argument: ValueId,
    /// The new value of a compare-and-set.
    pub replacement: ValueId,
    /// The answer: a value, a result, or the actual value of a compare-and-set that did not match.
    pub answer: ValueId,
    /// The calling process, as an index into the history's processes.
    pub(crate) caller: u32,
    /// The action that was called.
    pub action: Action,
    /// The operation's outcome.
    pub fate: Fate,
}

impl Row {
    /// An operation of which nothing but its call is known yet.
    pub fn begun(placement: Placement, caller: u32) -> Self {
        Row {
            called: 0,
            returned: NEVER,
            key: placement.key,
            argument: placement.argument,
            replacement: placement.replacement,
            answer: ValueId::ABSENT,
            caller,
            action: placement.action,
            fate: Fate::Unknown,
        }
    }

    /// Whether the answer belongs in the field `value`. Other answers, such as that of a log read
    /// at an offset, belong in `result`.
    pub(crate) fn tells_value(&self) -> bool {
        match self.action {
            Action::Dequeue | Action::Txn | Action::Generate => true,
            Action::Read | Action::Own => self.argument == ValueId::ABSENT,
            _ => false,
        }
    }
}
