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
    /// The lab's own packets on each link since the start. The other two counts include them.
    pub(crate) probes: BTreeMap<Link, u64>,
}

impl LinkCounts {
    /// The links that have passed more than the lab's probes.
    pub(crate) fn used_links(&self) -> impl Iterator<Item = &Link> {
        let links = self.passed.keys();
        links.filter(|link| self.passed_since(&LinkCounts::default(), link) > 0)
    }

    /// The nodes' packets that a link has passed since `earlier`.
    pub(crate) fn passed_since(&self, earlier: &LinkCounts, link: &Link) -> u64 {
        let passed = growth(&earlier.passed, &self.passed, link);
        passed.saturating_sub(growth(&earlier.probes, &self.probes, link))
    }

    /// The nodes' packets that a link has dropped since `earlier`, if it was cut all that time.
    pub(crate) fn dropped_since(&self, earlier: &LinkCounts, link: &Link) -> u64 {
        let dropped = growth(&earlier.dropped, &self.dropped, link);
        dropped.saturating_sub(growth(&earlier.probes, &self.probes, link))
    }
}

fn growth(earlier: &BTreeMap<Link, u64>, later: &BTreeMap<Link, u64>, link: &Link) -> u64 {
    let count = |counts: &BTreeMap<Link, u64>| counts.get(link).copied().unwrap_or(0);
    count(later).saturating_sub(count(earlier))
}
