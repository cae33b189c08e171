//! From recorded operations, or straight from the lines of a file, to transactions in columns.

mod beginning;
mod builder;
mod lines;
mod operations;
mod retrofit;
mod rows;
mod stream;

pub use operations::micros_of;
pub use stream::scan_transactions;
pub(super) use stream::{of_events, scan};
