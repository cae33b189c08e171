//! Takes a history file or a finished run to its verdict.

pub(crate) mod ambiguity;
pub(crate) mod checked;
mod custom_model;
pub(crate) mod judged_run;
pub(crate) mod judging;
pub(crate) mod live;
mod promises;
mod shrinking;
pub(crate) mod simplest_key;
pub(crate) mod transactions;
