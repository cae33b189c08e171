//! Which faults, when: a schedule drawn from a seed before the run begins.

mod once;
mod params;
mod power;
mod schedule;

pub(crate) use once::never_twice;
pub use params::NemesisParams;
pub use schedule::schedule;
pub(crate) use schedule::{INJECTIONS_MAX, last_end, schedule_up_to};
