//! The definition of linearizability: models, verdicts, the verifier of witnesses, and brute force.

pub(crate) mod budget;
pub(crate) mod decode;
pub(crate) mod explanation;
pub mod keyed;
#[cfg(test)]
pub(crate) mod laws;
pub(crate) mod model;
pub(crate) mod operations;
pub(crate) mod oracle;
pub(crate) mod partition;
pub(crate) mod values;
pub(crate) mod verdict;
pub(crate) mod witness;
