//! The protocols that are simpler than consensus, from a single node to two-phase commit.

pub mod broadcast;
pub mod primary_backup;
pub mod quorum;
pub mod single;
pub mod timestamp;
pub mod two_phase_commit;
