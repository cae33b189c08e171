//! Packet faults need Linux; this keeps only their types.

#[expect(dead_code, reason = "only the switch has lines, and it needs Linux")]
mod line;
mod treatment;

pub use line::Counts;
pub(crate) use line::{Arrivals, wait_max};
pub use treatment::Treatment;
