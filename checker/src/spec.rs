//! The definition of linearizability: models, verdicts, the verifier of witnesses, and brute force.

pub mod budget;
pub(crate) mod decode;
pub(crate) mod explanation;
pub mod keyed;
pub mod model;
pub(crate) mod operations;
pub(crate) mod oracle;
pub(crate) mod partition;
pub(crate) mod values;
pub mod verdict;
pub mod witness;
