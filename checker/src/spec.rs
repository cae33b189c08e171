//! What linearizable means: models, verdicts, the verifier of witnesses, and brute force.

pub mod budget;
pub(crate) mod decode;
pub mod keyed;
pub mod model;
pub(crate) mod operations;
pub mod oracle;
pub(crate) mod partition;
pub mod verdict;
pub mod witness;
