//! Runs the tables of `ci/systems`, and compares each run with what its row expects.

pub(crate) mod claim;
pub(crate) mod matrix;
mod recording;
pub(crate) mod replays;
mod runner;
#[cfg(test)]
mod tests;
