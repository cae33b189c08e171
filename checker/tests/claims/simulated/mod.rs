//! Histories of simulated objects: linearizable by construction, or with a planted fault.
//!
//! Processes call an object; an operation takes effect at one random instant between its call and
//! its return, at any later time if its outcome is unknown, and never if it failed. The object here
//! shares nothing with the checker's models.
//!
//! Hazards come by chance, and each call copies the object, so that a fault can use an older state.
//! Long histories with exact numbers of hazards and a known verdict come from `load` instead.

pub(crate) mod object;
pub(crate) mod schedule;

pub(crate) use object::Fault;
pub(crate) use schedule::{Schedule, simulate};
