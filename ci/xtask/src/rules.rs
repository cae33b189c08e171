//! Rules of the repository that no compiler checks.

mod floors;
mod idioms;
mod imports;
mod lab_names;
pub(crate) mod layers;
mod modules;
mod names;
pub(crate) mod tidy;
