//! Rules of the repository that no compiler checks.

pub(crate) mod layers;
pub(crate) mod tidy;
