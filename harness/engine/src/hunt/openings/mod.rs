//! The openings: the ways in which a hunted run first disturbs a healthy cluster.
//!
//! Each has one row in `table`, which names the file that draws its faults. Those with triggers
//! draw them through `chains`.

mod backlog;
mod chains;
mod cut;
mod members;
mod pairs;
mod planned;
mod request;
mod stages;
mod strikes;
mod table;
mod tour;

pub(super) use table::{OPENINGS, Opening, Sizes, Timing, WITHOUT_TRIGGERS};
