//! The openings: the ways in which a hunted run first disturbs a healthy cluster.
//!
//! Each has one row in `table`, which names the file that draws its faults.

mod backlog;
mod cut;
mod members;
mod pairs;
mod planned;
mod request;
mod stages;
mod table;
mod tour;

pub(super) use table::{OPENINGS, Opening, Sizes, Timing, WITHOUT_TRIGGERS};
