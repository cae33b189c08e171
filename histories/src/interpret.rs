//! Converts the conventions of foreign recorders to the explicit fields of our own format.
//!
//! Our format says of each part of an event what it is. Others leave it open: what an operation
//! answered stands in the `value` of its completion, a key stands before its value in a pair,
//! clients have names. These conventions have their one home here. A reader of a foreign format
//! hands over its events as they stand in the file, to an [`Interpreter`]. When the file has
//! ended, rules are inferred from it, and then applied to one operation at a time, so that
//! afterwards the events are as our format has them.
//!
//! **The shape of a file decides how it is read, never the verdict**: each rule looks at all events
//! alike, and none asks whether the history would be linearizable if it were read otherwise.

mod extras;
mod file_statistics;
mod interpreted;
mod interpreter;
mod messages;
mod outcomes;
pub(crate) mod packed;
mod rules;
mod times;
mod transactions;
mod unpacking;
mod unused;
mod updates;

pub(crate) use interpreted::Interpreted;
pub(crate) use interpreter::{Interpreter, RecordShape};
pub(crate) use outcomes::SuggestedOutcome;
pub(crate) use rules::clients::{is_known, names_fault};
pub(crate) use rules::keys::KeyedValueHint;
pub(crate) use rules::roles::is_blank;
pub(crate) use rules::synonyms::{
    has_result, is_read, known, looks_up, removes, store_command_function, writes,
};
pub(crate) use transactions::{is_transaction, unnamed_process};
pub(crate) use unpacking::{Events, UnclearFailures, Unpacker};
