//! The headings of `--help`. A command's common options have none, so they come first, and `-h`
//! lists only them.

pub(super) const TARGET: &str = "Cluster and clients";
pub(super) const SEARCH: &str = "Search";
pub(super) const PROPERTY: &str = "Property to check";
pub(super) const INPUT: &str = "Input";
pub(super) const OUTPUT: &str = "Output";
pub(super) const LIMITS: &str = "Limits of the checker";
pub(super) const KUBERNETES: &str = "Kubernetes";
pub(super) const SLURM: &str = "Slurm";
pub(super) const ELLE: &str = "Compatibility with elle-cli";
