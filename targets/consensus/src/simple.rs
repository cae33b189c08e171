//! The protocols that are simpler than consensus, from a single node to two-phase commit.

pub(crate) mod broadcast;
pub(crate) mod primary_backup;
pub(crate) mod quorum;
pub(crate) mod single;
pub(crate) mod timestamp;
pub(crate) mod two_phase_commit;
