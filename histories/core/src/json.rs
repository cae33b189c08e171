//! JSON: a parser of values, and the writer of history format version 1.

pub mod entries;
pub mod lines;
pub mod strings;
pub mod syntax;

pub use crate::value::json::{number, string};
