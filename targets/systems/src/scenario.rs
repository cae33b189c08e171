//! A system of the user's own: started, called and observed as its scenario says.
//!
//! Clients call the user's system over `http` or through a `program`. Keys get a prefix that no
//! earlier run used, since the system may still hold earlier runs' data.

mod address;
mod conformance;
mod http;
mod layout;
mod offer;
mod operator;
mod preview;
mod program;
mod question;
mod target;

pub use conformance::Finding;
pub use conformance::store::practice_store;
pub use offer::{NAME, about, info_in, info_of};
pub use program::announcement::{announced_in, init_line};
pub use target::OwnTarget;

#[cfg(test)]
mod tests;
