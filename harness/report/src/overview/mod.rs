//! What a report says first: the harm and how it came about, or what a pass exercised and excused.

pub(crate) mod coverage;
pub(crate) mod harm;
mod leaders;
mod proposals;
pub mod recap;
