//! From recorded operations, or straight from the lines of a file, to transactions in columns.

mod builder;
mod lines;
mod operations;
mod predicates;
mod stream;

pub use operations::micros_of;
pub use stream::scan_transactions;
pub(super) use stream::{of_events, scan};
