//! Jepsen's and Knossos' EDN.
//!
//! A file is a sequence of maps, bare or in a vector or list, tagged or not. The order of the maps
//! is the order of events; times are for display, since Jepsen's do go backwards.
//!
//! The module `interpret` says what the parts of an event mean: which value is a key,
//! which an answer, and what a failed compare-and-set says.
//!
//! A type that JSON lacks becomes a string, exactly as it is written: keywords with their colon,
//! characters with their backslash, symbols, ratios. Sets become sorted lists; other tags are
//! dropped. Where a word is due (a function, a process, an error), a keyword is that word without
//! its colon.
//!
//! Our own files begin with a comment that holds the header, and a second one where events with
//! equal times are concurrent. They name every part, so nothing is guessed; there a `:fail` with
//! the error `:no-match` is a comparison that did not match.

mod events;
mod plain;
mod reader;
mod syntax;
mod writer;

pub(crate) use events::{error_value, parse_function, parse_process};
pub(crate) use reader::{event_of_line, first_operation, forms, native_header, read};
pub(crate) use syntax::{Form, FormKind, SyntaxError};
pub(crate) use writer::write;

/// The comment prefix of the header in our own EDN.
const HEADER: &str = ";; testimony ";

/// The second line of our own EDN, where [`Order::Time`](crate::Order::Time) holds.
const EQUAL_TIMES: &str = ";; events of different processes with equal times are concurrent";
