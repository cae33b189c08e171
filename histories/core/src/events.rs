//! A recording: a header and events, as a file has them.

pub(crate) mod event;
pub(crate) mod order;
pub(crate) mod place;
mod promise;
pub(crate) mod reach;
pub(crate) mod recording;
pub(crate) mod words;
