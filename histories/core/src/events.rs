//! A recording: a header and events, as a file has them.

pub mod event;
pub(crate) mod order;
pub mod place;
mod promise;
pub mod reach;
pub mod recording;
#[doc(hidden)]
pub mod words;
