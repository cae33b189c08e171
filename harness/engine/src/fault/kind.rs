//! The kinds of faults: what is chosen, weighted, switched off and counted.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A kind of fault: the unit that is weighted, switched off, counted. Written in kebab-case.
/// Later releases may add kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// The leader alone on one side, everyone else on the other.
    IsolateLeader,
    /// A minority on one side, a majority on the other (two equal halves of an even cluster).
    Halves,
    /// Each node reaches a majority, and no two nodes reach the same one.
    MajoritiesRing,
    /// Two sides that only one node reaches both of.
    Bridge,
    /// One direction of some links is cut.
    OneWay,
    /// A node is cut off and let back several times in a row.
    Flapping,
    /// One node is killed and later restarted.
    KillOne,
    /// The leader is killed and later restarted.
    KillLeader,
    /// The largest minority is killed at once.
    KillMinority,
    /// Every node is killed at once.
    KillAll,
    /// The leader stops for a while without dying.
    PauseLeader,
    /// One node stops for a while without dying.
    PauseOne,
    /// Every node is killed and restarted, one after the other.
    RollingRestart,
    /// Messages of some nodes arrive late.
    SlowLinks,
    /// Few bytes per second pass to and from some nodes.
    Throttle,
    /// Connections of some nodes are reset once.
    DropConnections,
    /// A node is removed from the cluster's members and later added again.
    Membership,
    /// The leader hands its office to another node.
    TransferLeader,
    /// A node takes a snapshot and compacts its log.
    SnapshotNow,
    /// Every node of one site is cut off from the other sites.
    CutSite,
    /// Every node of one site is killed at once and later restarted.
    KillSite,
    /// Single messages of some nodes are lost, doubled, or arrive long after later ones.
    LossyLinks,
    /// A node's clock jumps and runs at another rate.
    ClockSkew,
    /// A node's disk takes long to save.
    SlowDisk,
    /// A node's disk fails to save, which kills the node; later it is restarted.
    DiskFailure,
    /// A node is killed and restarted with an empty disk.
    WipeDisk,
    /// A node answers what is not true.
    Lie,
    /// Single messages of some nodes are damaged on their way, which the receiver notices.
    CorruptLinks,
    /// A node's disk has no room left, which may kill the node; then it is restarted.
    FullDisk,
    /// A node is restarted and finds that it cannot write to its disk.
    ReadOnlyDisk,
    /// A node gets little time of the processor.
    Starve,
    /// A command of the user's does something to a node, and another undoes it.
    Command,
    /// An election is provoked, and whoever votes in it first is killed right afterwards.
    KillVoter,
    /// Several times in a row the new leader is killed within its first messages.
    KillNewLeader,
    /// The leader is killed and never comes back. Once in a run at most.
    LoseLeader,
    /// A node leaves the cluster's members for good; a new one with an empty disk is added later.
    ReplaceNode,
    /// All nodes, a majority or one node lose power, and forget what they had not synced.
    PowerLoss,
    /// Every node loses power at once. A seed gives it the schedule of [`KillAll`](Self::KillAll).
    PowerLossAll,
    /// The smallest majority loses power at once.
    PowerLossMajority,
    /// One node loses power.
    PowerLossOne,
    /// Every node is killed and restarted as the next version, in turn. Once in a run at most.
    RollingUpgrade,
}

/// A word that names no kind of fault.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("unknown kind of fault `{word}`; choose from {}", FaultKind::names())]
pub struct UnknownFaultKind {
    word: String,
}

impl FaultKind {
    /// The kinds of the first release, in the order of the documentation. Programs draw their
    /// faults from this list, so it never grows; [`known`](Self::known) does.
    pub const ALL: [FaultKind; 36] = [
        FaultKind::IsolateLeader,
        FaultKind::Halves,
        FaultKind::MajoritiesRing,
        FaultKind::Bridge,
        FaultKind::OneWay,
        FaultKind::Flapping,
        FaultKind::KillOne,
        FaultKind::KillLeader,
        FaultKind::KillMinority,
        FaultKind::KillAll,
        FaultKind::PauseLeader,
        FaultKind::PauseOne,
        FaultKind::RollingRestart,
        FaultKind::SlowLinks,
        FaultKind::Throttle,
        FaultKind::DropConnections,
        FaultKind::Membership,
        FaultKind::TransferLeader,
        FaultKind::SnapshotNow,
        FaultKind::CutSite,
        FaultKind::KillSite,
        FaultKind::LossyLinks,
        FaultKind::ClockSkew,
        FaultKind::SlowDisk,
        FaultKind::DiskFailure,
        FaultKind::WipeDisk,
        FaultKind::Lie,
        FaultKind::CorruptLinks,
        FaultKind::FullDisk,
        FaultKind::ReadOnlyDisk,
        FaultKind::Starve,
        FaultKind::Command,
        FaultKind::KillVoter,
        FaultKind::KillNewLeader,
        FaultKind::LoseLeader,
        FaultKind::ReplaceNode,
    ];

    /// Every kind.
    pub fn known() -> impl Iterator<Item = FaultKind> {
        FaultKind::ALL
            .into_iter()
            .chain(FaultKind::of_power())
            .chain([FaultKind::RollingUpgrade])
    }

    /// The power losses. A run has them only if its target or its user names them.
    pub fn of_power() -> impl Iterator<Item = FaultKind> {
        [
            FaultKind::PowerLoss,
            FaultKind::PowerLossAll,
            FaultKind::PowerLossMajority,
            FaultKind::PowerLossOne,
        ]
        .into_iter()
    }

    /// Whether it is one of [`of_power`](Self::of_power).
    pub fn is_of_power(self) -> bool {
        FaultKind::of_power().any(|kind| kind == self)
    }

    /// The kinds that a system which survives crashes, and any network, has to stand: all but a
    /// disk that forgets, a node that lies or never comes back, and what only a user has commands
    /// for. Those of [`of_consensus`](Self::of_consensus) are not among them.
    pub fn of_crashes() -> impl Iterator<Item = FaultKind> {
        let beyond = [
            FaultKind::WipeDisk,
            FaultKind::Lie,
            FaultKind::LoseLeader,
            FaultKind::Command,
        ];
        let all = FaultKind::ALL.into_iter();
        all.filter(move |kind| !beyond.contains(kind) && !Self::of_consensus().any(|k| k == *kind))
    }

    /// Whether it is not a damage but a request that an operator of the system has to carry out:
    /// other members, another leader, a snapshot.
    pub fn asks_an_operator(self) -> bool {
        matches!(
            self,
            FaultKind::Membership
                | FaultKind::TransferLeader
                | FaultKind::SnapshotNow
                | FaultKind::ReplaceNode
        )
    }

    /// The kinds that a system has to stand besides which elects its leaders and changes its
    /// members: crashes at a turn of an election, and new nodes that have nothing.
    pub fn of_consensus() -> impl Iterator<Item = FaultKind> {
        [
            FaultKind::KillVoter,
            FaultKind::KillNewLeader,
            FaultKind::ReplaceNode,
        ]
        .into_iter()
    }

    /// Whether it is never undone: whoever it strikes is not asked to serve at the end.
    pub fn is_for_good(self) -> bool {
        self == FaultKind::LoseLeader
    }

    /// Whether a lab can do it. Simulated nodes have no processor, and messages without bytes.
    /// In the lab of network namespaces whatever is outside a node's program can be broken; the
    /// contents of its disk and what it says cannot. On loopback there are no packets to lose and
    /// no disk of a node's own. Single messages only a lab that
    /// knows them loses, and a cluster that already runs only its user breaks. The virtual lab is
    /// loopback with a time of day for each node, where a lost packet delays its stream.
    pub fn is_possible_in(self, lab: &str) -> bool {
        let outside = matches!(
            self,
            FaultKind::CorruptLinks | FaultKind::ReadOnlyDisk | FaultKind::Starve
        );
        let inside = matches!(
            self,
            FaultKind::WipeDisk
                | FaultKind::Lie
                | FaultKind::KillVoter
                | FaultKind::KillNewLeader
                | FaultKind::ReplaceNode
        );
        let both = matches!(
            self,
            FaultKind::ClockSkew
                | FaultKind::SlowDisk
                | FaultKind::DiskFailure
                | FaultKind::FullDisk
        );
        let single = self == FaultKind::LossyLinks;
        match lab {
            "external" => self == FaultKind::Command,
            _ if self == FaultKind::Command => false,
            _ if self.is_of_power() => lab == "netns",
            _ if self == FaultKind::RollingUpgrade => {
                matches!(lab, "process" | "netns" | "virtual")
            }
            "virtual" if single || self == FaultKind::ClockSkew => true,
            "sim" => !outside,
            "netns" => !inside,
            "maelstrom" => !(inside || outside || both),
            _ => !(inside || outside || both || single),
        }
    }

    /// Whether it is about what passes between nodes.
    pub fn is_of_links(self) -> bool {
        matches!(
            self,
            FaultKind::IsolateLeader
                | FaultKind::Halves
                | FaultKind::MajoritiesRing
                | FaultKind::Bridge
                | FaultKind::OneWay
                | FaultKind::Flapping
                | FaultKind::CutSite
                | FaultKind::SlowLinks
                | FaultKind::Throttle
                | FaultKind::DropConnections
                | FaultKind::LossyLinks
                | FaultKind::CorruptLinks
        )
    }

    /// The word in plans, on the command line and in reports.
    pub fn name(self) -> &'static str {
        match self {
            FaultKind::IsolateLeader => "isolate-leader",
            FaultKind::Halves => "halves",
            FaultKind::MajoritiesRing => "majorities-ring",
            FaultKind::Bridge => "bridge",
            FaultKind::OneWay => "one-way",
            FaultKind::Flapping => "flapping",
            FaultKind::KillOne => "kill-one",
            FaultKind::KillLeader => "kill-leader",
            FaultKind::KillMinority => "kill-minority",
            FaultKind::KillAll => "kill-all",
            FaultKind::PauseLeader => "pause-leader",
            FaultKind::PauseOne => "pause-one",
            FaultKind::RollingRestart => "rolling-restart",
            FaultKind::RollingUpgrade => "rolling-upgrade",
            FaultKind::SlowLinks => "slow-links",
            FaultKind::Throttle => "throttle",
            FaultKind::DropConnections => "drop-connections",
            FaultKind::Membership => "membership",
            FaultKind::TransferLeader => "transfer-leader",
            FaultKind::SnapshotNow => "snapshot-now",
            FaultKind::CutSite => "cut-site",
            FaultKind::KillSite => "kill-site",
            FaultKind::LossyLinks => "lossy-links",
            FaultKind::ClockSkew => "clock-skew",
            FaultKind::SlowDisk => "slow-disk",
            FaultKind::DiskFailure => "disk-failure",
            FaultKind::WipeDisk => "wipe-disk",
            FaultKind::Lie => "lie",
            FaultKind::CorruptLinks => "corrupt-links",
            FaultKind::FullDisk => "full-disk",
            FaultKind::ReadOnlyDisk => "read-only-disk",
            FaultKind::Starve => "starve",
            FaultKind::Command => "command",
            FaultKind::KillVoter => "kill-voter",
            FaultKind::KillNewLeader => "kill-new-leader",
            FaultKind::LoseLeader => "lose-leader",
            FaultKind::ReplaceNode => "replace-node",
            FaultKind::PowerLoss => "power-loss",
            FaultKind::PowerLossAll => "power-loss-all",
            FaultKind::PowerLossMajority => "power-loss-majority",
            FaultKind::PowerLossOne => "power-loss-one",
        }
    }

    /// The smallest cluster that the kind makes sense in.
    pub fn nodes_min(self) -> u32 {
        match self {
            FaultKind::MajoritiesRing => 4,
            FaultKind::Bridge
            | FaultKind::KillMinority
            | FaultKind::KillVoter
            | FaultKind::KillNewLeader
            | FaultKind::LoseLeader
            | FaultKind::Membership
            | FaultKind::ReplaceNode
            | FaultKind::CutSite
            | FaultKind::KillSite => 3,
            FaultKind::IsolateLeader
            | FaultKind::Halves
            | FaultKind::OneWay
            | FaultKind::Flapping
            | FaultKind::SlowLinks
            | FaultKind::Throttle
            | FaultKind::DropConnections
            | FaultKind::LossyLinks
            | FaultKind::CorruptLinks
            | FaultKind::TransferLeader => 2,
            FaultKind::KillOne
            | FaultKind::KillLeader
            | FaultKind::KillAll
            | FaultKind::PauseLeader
            | FaultKind::PauseOne
            | FaultKind::RollingRestart
            | FaultKind::RollingUpgrade
            | FaultKind::ClockSkew
            | FaultKind::SlowDisk
            | FaultKind::DiskFailure
            | FaultKind::WipeDisk
            | FaultKind::Lie
            | FaultKind::FullDisk
            | FaultKind::ReadOnlyDisk
            | FaultKind::Starve
            | FaultKind::Command
            | FaultKind::PowerLoss
            | FaultKind::PowerLossAll
            | FaultKind::PowerLossMajority
            | FaultKind::PowerLossOne
            | FaultKind::SnapshotNow => 1,
        }
    }

    fn names() -> String {
        Vec::from_iter(FaultKind::known().map(FaultKind::name)).join(", ")
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for FaultKind {
    type Err = UnknownFaultKind;

    fn from_str(word: &str) -> Result<Self, UnknownFaultKind> {
        let found = FaultKind::known().find(|kind| kind.name() == word);
        found.ok_or_else(|| UnknownFaultKind {
            word: word.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_is_found_by_its_name_and_serialised_as_it() {
        for kind in FaultKind::known() {
            assert_eq!(kind.name().parse(), Ok(kind));
            assert_eq!(serde_json::to_string(&kind).unwrap(), format!("\"{kind}\""));
        }
    }

    #[test]
    fn a_misspelt_kind_is_refused_with_the_list_of_kinds() {
        let error = "isolate-leder"
            .parse::<FaultKind>()
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("`isolate-leder`") && error.contains("isolate-leader"),
            "{error}"
        );
    }
}
