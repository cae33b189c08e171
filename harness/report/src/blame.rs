//! Finds a likely cause of a contradiction in what else the recording says.

pub mod absent;
pub mod behind;
pub mod denied;
pub mod power;
pub(crate) mod sightings;
