//! Maps a trigger's strike to a kind of fault that labs already know.

use std::fmt;
use std::time::Duration;

use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::fault::{Fault, FaultKind, Flaws, Selector};

/// The fault that a trigger injects at the node of its event. Later releases may add strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Strike {
    /// Kills the node.
    Kill,
    /// Kills every node.
    KillAll,
    /// Cuts the node's power.
    PowerLoss,
    /// Cuts the power of every node.
    PowerLossAll,
    /// Stops the node.
    Pause,
    /// Cuts all its links.
    Isolate,
    /// Cuts what it sends.
    Mute,
    /// Cuts what it receives.
    Deafen,
    /// Cuts both directions between it and one peer.
    CutPair,
    /// Cuts what it sends to one peer.
    CutOneWay,
    /// Cuts off the largest minority, with the node in it.
    Split,
    /// Delays its messages until after the strike has ended.
    Delay,
    /// Injects one of the faults that the scenario declares.
    Command,
    /// Asks the leader to hand over to the node, or to another one if the node leads.
    Transfer,
    /// Asks the node for a snapshot.
    Snapshot,
    /// Removes the node from the members.
    Remove,
    /// Replaces the node by an empty one.
    Replace,
    /// Duplicates its messages, and delays some until after the strike has ended.
    Duplicate,
    /// Fails the call that is held, or else its next sync, with an input/output error.
    FailCall,
}

/// Each strike with its name, and the kind that its injections are counted as.
const STRIKES: [(Strike, &str, FaultKind); 19] = [
    (Strike::Kill, "kill", FaultKind::KillOne),
    (Strike::KillAll, "kill-all", FaultKind::KillAll),
    (Strike::PowerLoss, "power-loss", FaultKind::PowerLossOne),
    (
        Strike::PowerLossAll,
        "power-loss-all",
        FaultKind::PowerLossAll,
    ),
    (Strike::Pause, "pause", FaultKind::PauseOne),
    (Strike::Isolate, "isolate", FaultKind::Halves),
    (Strike::Mute, "mute", FaultKind::OneWay),
    (Strike::Deafen, "deafen", FaultKind::OneWay),
    (Strike::CutPair, "cut-pair", FaultKind::Bridge),
    (Strike::CutOneWay, "cut-one-way", FaultKind::OneWay),
    (Strike::Split, "split", FaultKind::Halves),
    (Strike::Delay, "delay", FaultKind::SlowLinks),
    (Strike::Command, "command", FaultKind::Command),
    (
        Strike::Transfer,
        "transfer-leader",
        FaultKind::TransferLeader,
    ),
    (Strike::Snapshot, "snapshot-now", FaultKind::SnapshotNow),
    (Strike::Remove, "membership", FaultKind::Membership),
    (Strike::Replace, "replace-node", FaultKind::ReplaceNode),
    (Strike::Duplicate, "duplicate", FaultKind::LossyLinks),
    (Strike::FailCall, "fail-call", FaultKind::DiskFailure),
];

/// A delayed message arrives after up to so many times the duration of its strike.
const DELAY_FACTOR_MAX: u32 = 4;
/// Of a hundred duplicated messages so many are late. Most often one copy is thus on time.
const LATE_COPIES: u32 = 30;

impl Strike {
    /// The kind that its injections are counted as. A run can have the strike if it can have this
    /// kind.
    pub fn kind(self) -> FaultKind {
        STRIKES[self as usize].2
    }

    pub(crate) fn from_name(word: &str) -> Option<Self> {
        STRIKES.iter().find(|row| row.1 == word).map(|row| row.0)
    }

    /// Whether it can hit so many of the `nodes` together. A cut needs another side.
    pub(super) fn can_hit(self, victims: usize, nodes: usize) -> bool {
        match self {
            Strike::Kill | Strike::PowerLoss | Strike::Pause => true,
            Strike::Isolate | Strike::Mute | Strike::Deafen => victims < nodes,
            _ => victims == 1,
        }
    }

    /// The fault that hits the nodes at the places `victims`. A strike at one link takes that to
    /// `nodes[peer]`. `None` if the fault depends on the leader or on the scenario.
    pub(super) fn fault(
        self,
        nodes: &[NodeName],
        (victims, peer): (&[usize], usize),
        duration: Duration,
        chance: &mut Chance,
    ) -> Option<Fault> {
        let all = || Vec::from_iter(nodes.iter().cloned().map(Selector::Node));
        let mut others = all();
        let peer = vec![others[peer].clone()];
        let victim = Vec::from_iter(victims.iter().map(|place| others[*place].clone()));
        others.retain(|node| !victim.contains(node));
        let partition = |one, other| Fault::Partition {
            groups: vec![one, other],
        };
        let one_way = |from, to| Fault::OneWay { from, to };
        let power_loss = |nodes| Fault::PowerLoss {
            nodes,
            written_back: 0,
        };
        Some(match self {
            Strike::Kill => Fault::Kill { nodes: victim },
            Strike::KillAll => Fault::Kill { nodes: all() },
            Strike::PowerLoss => power_loss(victim),
            Strike::PowerLossAll => power_loss(all()),
            Strike::FailCall => Fault::FailCall { nodes: victim },
            Strike::Pause => Fault::Pause { nodes: victim },
            Strike::Isolate => partition(victim, others),
            Strike::Mute => one_way(victim, others),
            Strike::Deafen => one_way(others, victim),
            Strike::CutPair => partition(victim, peer),
            Strike::CutOneWay => one_way(victim, peer),
            Strike::Split => {
                chance.shuffle(&mut others);
                let majority = others.split_off((nodes.len() / 2).saturating_sub(1));
                partition([victim, others].concat(), majority)
            }
            Strike::Delay => {
                let factor = chance.log_uniform_u32(1, DELAY_FACTOR_MAX);
                Fault::Slow {
                    nodes: victim,
                    delay: duration.saturating_mul(factor),
                    jitter: Duration::ZERO,
                }
            }
            Strike::Snapshot => Fault::Snapshot {
                node: victim[0].clone(),
            },
            Strike::Remove => Fault::Remove {
                node: victim[0].clone(),
            },
            Strike::Replace => Fault::Replace {
                node: victim[0].clone(),
            },
            Strike::Duplicate => Fault::Lossy {
                nodes: victim,
                flaws: Flaws {
                    lost: 0,
                    doubled: 100,
                    late: LATE_COPIES,
                    lateness: duration.saturating_mul(DELAY_FACTOR_MAX),
                },
            },
            Strike::Command | Strike::Transfer => return None,
        })
    }
}

impl fmt::Display for Strike {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(STRIKES[*self as usize].1)
    }
}

/// For `#[serde(with)]` on a list of strikes, which is written as `"kill,pause"`.
pub(super) mod words {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    use super::{STRIKES, Strike};

    pub(in crate::trigger) fn serialize<S: Serializer>(
        strikes: &[Strike],
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.serialize_str(&Vec::from_iter(strikes.iter().map(Strike::to_string)).join(","))
    }

    pub(in crate::trigger) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<Strike>, D::Error> {
        let strike = |word: &str| {
            Strike::from_name(word.trim()).ok_or_else(|| {
                let names = STRIKES.map(|row| row.1).join(", ");
                D::Error::custom(format!("unknown strike `{word}`; choose from {names}"))
            })
        };
        String::deserialize(from)?.split(',').map(strike).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_strike_has_its_own_row_and_does_something_in_every_cluster_that_allows_it() {
        let mut chance = Chance::new(1, "test");
        for (place, (strike, _, kind)) in STRIKES.into_iter().enumerate() {
            assert_eq!(strike as usize, place);
            for count in kind.nodes_min()..=7 {
                let nodes = Vec::from_iter((1..=count).map(NodeName::numbered));
                let aim = (&[nodes.len() - 1][..], 0);
                let fault = strike.fault(&nodes, aim, Duration::from_secs(1), &mut chance);
                let Some(fault) = fault else {
                    assert!(matches!(strike, Strike::Command | Strike::Transfer));
                    continue;
                };
                assert!(fault.resolve(&nodes, None).is_ok(), "{strike}, {count}");
                let victim = Selector::Node(NodeName::numbered(count));
                assert!(fault.selectors().contains(&&victim), "{strike}, {count}");
            }
        }
    }
}
