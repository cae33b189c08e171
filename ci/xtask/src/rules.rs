//! Rules of the repository that no compiler checks.

mod floors;
mod imports;
pub(crate) mod layers;
mod modules;
pub(crate) mod tidy;
