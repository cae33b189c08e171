//! What a terminal shows at the end, for someone who was woken by it: the outcome first, in words,
//! then why, then what to do.

mod blocks;
mod check;
mod consistency;
mod isolation;
mod layout;
mod order;
mod overview;
pub(crate) mod paint;
mod run;
mod shrinking;

pub use check::{check, check_understood};
pub(crate) use check::{judged, shrunk, took};
pub use layout::Layout;
pub use order::order;
pub use run::run;
pub use shrinking::shrinking;
