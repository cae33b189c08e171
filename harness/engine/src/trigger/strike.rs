//! Maps a trigger's strike to a kind of fault that labs already know.

use std::fmt;
use std::time::Duration;

use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::fault::{Fault, FaultKind, Selector};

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
}

/// Each strike with its name, and the kind that its injections are counted as.
const STRIKES: [(Strike, &str, FaultKind); 15] = [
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
];

/// A delayed message arrives after up to so many times the duration of its strike.
const DELAY_FACTOR_MAX: u64 = 4;

impl Strike {
    /// The kind that its injections are counted as. A run can have the strike if it can have this
    /// kind.
    pub fn kind(self) -> FaultKind {
        STRIKES[self as usize].2
    }

    pub(crate) fn from_name(word: &str) -> Option<Self> {
        STRIKES.iter().find(|row| row.1 == word).map(|row| row.0)
    }

    /// The fault that hits `nodes[victim]`. A strike at one link takes that to `nodes[peer]`.
    /// `None` if the fault depends on the leader or on the scenario.
    pub(super) fn fault(
        self,
        nodes: &[NodeName],
        (victim, peer): (usize, usize),
        duration: Duration,
        chance: &mut Chance,
    ) -> Option<Fault> {
        let all = || Vec::from_iter(nodes.iter().cloned().map(Selector::Node));
        let mut others = all();
        let (peer, victim) = (vec![others[peer].clone()], vec![others.remove(victim)]);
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
                let factor = u32::try_from(chance.log_uniform(1, DELAY_FACTOR_MAX)).unwrap_or(1);
                Fault::Slow {
                    nodes: victim,
                    delay: duration.saturating_mul(factor),
                    jitter: Duration::ZERO,
                }
            }
            Strike::Snapshot => Fault::Snapshot {
                node: victim[0].clone(),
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
                let aim = (nodes.len() - 1, 0);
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
