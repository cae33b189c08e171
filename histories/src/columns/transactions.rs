//! Straight from the lines of a file to transactions in columns.

mod lines;
mod stream;

pub use stream::scan_transactions;
pub(super) use stream::{scan, scan_events};
