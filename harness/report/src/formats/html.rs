//! The report as one self-contained HTML file: no network, no fonts, no scripts.

mod check;
mod consistency;
mod contradiction;
mod isolation;
mod overview;
mod page;
mod run;

pub use check::{check, check_with, check_with_levels};
pub use run::{run, run_with, run_with_levels};
