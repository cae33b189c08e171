//! Delays, drops, duplicates, reorders, corrupts and throttles the frames between nodes.
//!
//! Kernels are often built without `netem`, so the lab applies these faults itself. A [`Switch`]
//! forwards the frames between each node and its port of the bridge, and applies the link's faults
//! on the way. Cuts are made in the bridge, independently of the switch.

mod frame;
mod line;
mod port;
mod switch;
mod treatment;

pub use line::Counts;
pub(crate) use line::{Arrivals, wait_max};
pub use port::plain_frames;
pub use switch::Switch;
pub use treatment::Treatment;
