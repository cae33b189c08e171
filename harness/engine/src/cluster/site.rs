//! Three sites, over which nodes are spread in turn, and how far apart they are.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::units::span;

/// A place of several nodes, which may fail or be cut off together: `n1` is in the first, `n2` in
/// the second, `n3` in the third, `n4` in the first again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Site {
    /// The first data centre.
    A,
    /// The second data centre.
    B,
    /// The third data centre.
    C,
}

/// How much longer a message takes from one site to another than within one, one way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SiteDelays {
    /// The additional one-way delay between sites `a` and `b`.
    #[serde(rename = "a-b", with = "span::text")]
    pub a_b: Duration,
    /// The additional one-way delay between sites `a` and `c`.
    #[serde(rename = "a-c", with = "span::text")]
    pub a_c: Duration,
    /// The additional one-way delay between sites `b` and `c`.
    #[serde(rename = "b-c", with = "span::text")]
    pub b_c: Duration,
}

impl Site {
    /// All three sites.
    pub const ALL: [Site; 3] = [Site::A, Site::B, Site::C];

    /// The site of the node with this index in the plan, counted from 0.
    pub fn of(place: usize) -> Site {
        Site::ALL[place % Site::ALL.len()]
    }

    /// The word in plans and reports.
    pub fn name(self) -> &'static str {
        match self {
            Site::A => "a",
            Site::B => "b",
            Site::C => "c",
        }
    }
}

impl SiteDelays {
    /// The one-way delay between two sites, which is the same in both directions.
    pub fn between(&self, site: Site, other: Site) -> Duration {
        match (site.min(other), site.max(other)) {
            (Site::A, Site::B) => self.a_b,
            (Site::A, Site::C) => self.a_c,
            (Site::B, Site::C) => self.b_c,
            _ => Duration::ZERO,
        }
    }

    /// The longest delay between any two sites.
    pub(crate) fn max(&self) -> Duration {
        self.a_b.max(self.a_c).max(self.b_c)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_way_is_as_long_as_the_way_back_and_within_a_site_there_is_none() {
        let delays = SiteDelays {
            a_b: Duration::from_millis(5),
            a_c: Duration::from_millis(40),
            b_c: Duration::from_millis(45),
        };
        for (site, other, millis) in [(0, 1, 5), (5, 1, 45), (2, 3, 40), (0, 3, 0)] {
            let site = Site::of(site);
            let other = Site::of(other);
            assert_eq!(delays.between(site, other), Duration::from_millis(millis));
            assert_eq!(delays.between(other, site), Duration::from_millis(millis));
        }
    }
}
