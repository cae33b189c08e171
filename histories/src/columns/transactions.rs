//! Straight from the lines of a file to transactions in columns.

mod lines;
pub(crate) mod stream;
