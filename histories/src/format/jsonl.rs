//! History format version 1: JSON lines.

mod event_reader;
mod line;
mod reader;
mod syntax;
mod writer;

pub use event_reader::EventReader;
pub(crate) use line::{EventLine, below_zero, event, header, is_field};
pub(crate) use reader::{is_blank, is_torn, placed, read};
pub(crate) use syntax::{JsonSyntax, LineError, duplicate};
pub use writer::EventWriter;
pub(crate) use writer::{write, write_event, write_header};
