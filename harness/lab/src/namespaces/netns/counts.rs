//! The numbers of packets that the bridge has dropped and passed on each link.

use std::collections::BTreeMap;

use testimony_engine::Link;

/// How many packets each link has dropped since its cut, and passed since the start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LinkCounts {
    /// The packets dropped on each link that is cut.
    pub(crate) dropped: BTreeMap<Link, u64>,
    /// The packets passed on each link.
    pub(crate) passed: BTreeMap<Link, u64>,
}
