//! The keys and tables that scenarios and plans have alike, and what each means for a run.

mod abilities;
pub(super) mod compose;
pub(super) mod hunt_keys;
pub(super) mod known;
pub(super) mod own_test;
pub(super) mod property;
mod services;
pub(super) mod shared_keys;
pub(super) mod tempo;
mod triggers;
mod variables;
