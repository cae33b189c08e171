//! History format version 1: JSON lines.

mod event_reader;
mod line;
mod reader;

pub use event_reader::EventReader;
pub(crate) use line::{EventLine, below_zero, event, header, is_field};
pub(crate) use reader::{error_on_line, is_blank, is_torn, read};
