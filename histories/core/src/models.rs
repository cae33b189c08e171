//! The models as a file spells them: names, functions, and the shapes of arguments and answers.
//!
//! `table.rs` has one row for each model. The checker knows what the operations mean.

pub(crate) mod function;
pub(crate) mod level;
pub(crate) mod lookup;
pub(crate) mod micro;
pub(crate) mod promise;
pub(crate) mod property;
pub(crate) mod row;
pub(crate) mod table;
pub(crate) mod word;
