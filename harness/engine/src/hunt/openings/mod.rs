//! The openings: the ways in which a hunted run first disturbs a healthy cluster.
//!
//! Each has one file, which draws its faults, and one row in `table`.

mod backlog;
mod cut;
mod members;
mod nothing;
mod pairs;
mod planned;
mod request;
mod stages;
mod table;
mod tour;
mod usual;

pub(super) use table::{OPENINGS, Opening, Sizes, Timing, WITHOUT_TRIGGERS};
