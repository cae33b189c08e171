//! Building blocks that several protocols share: sessions, journals, election timeouts, handovers.

pub(crate) mod buffered_disk;
pub(crate) mod election_timeout;
pub(crate) mod handover;
pub(crate) mod hex;
pub(crate) mod journal;
pub(crate) mod ledger;
pub(crate) mod sessions;
pub(crate) mod settings;
