//! Runs a campaign on an existing Kubernetes or Slurm cluster.
//!
//! An [`engine`] runs a [`job`] with one task for each shard. A task writes its results and its red
//! runs into its own [`log`], so nothing else has to reach the submitting machine.
//! That machine keeps the logs in the campaign's [`folder`], and [`watch`]es until each shard has
//! used up its [`attempts`] or needs no more.

pub(crate) mod attempts;
pub(crate) mod bundle;
pub(crate) mod engine;
pub(crate) mod folder;
pub(crate) mod job;
pub(crate) mod kubernetes;
pub(crate) mod log;
pub(crate) mod slurm;
pub(crate) mod watch;
