//! The data that enter and leave the Raft core.

pub(super) mod config;
pub(super) mod durable;
pub(super) mod input;
pub(super) mod message;
pub(super) mod output;
pub(super) mod status;
