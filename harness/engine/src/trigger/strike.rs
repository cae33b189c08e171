//! Maps a trigger's strike to a kind of fault that labs already know.

use std::fmt;
use std::time::Duration;

use crate::chance::Chance;
use crate::cluster::node::NodeName;
use crate::fault::{FailingWrites, Fault, FaultKind, Flaws, Selector};

/// The fault that a trigger injects at the node of its event. Later releases may add strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strike {
    /// Kills the node.
    Kill,
    /// Kills every node.
    KillAll,
    /// Cuts the node's power.
    PowerLoss,
    /// Cuts the power of every node.
    PowerLossAll,
    /// Pauses the node.
    Pause,
    /// Cuts all the node's links.
    Isolate,
    /// Cuts what the node sends.
    Mute,
    /// Cuts what the node receives.
    Deafen,
    /// Cuts both directions between the node and one peer.
    CutPair,
    /// Cuts what the node sends to one peer.
    CutOneWay,
    /// Cuts off the largest minority, with the node in it.
    Split,
    /// Delays the node's messages until after the strike has ended.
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
    /// Duplicates the node's messages, and delays some until after the strike has ended.
    Duplicate,
    /// Fails the disk call that the lab holds back, or else the node's next sync, with an
    /// input/output error.
    FailCall,
    /// Cuts the node off from one of the scenario's services.
    CutService,
    /// Fails the node's next writes to its data folder, or cuts one short.
    FailWrites,
}

struct StrikeRow {
    strike: Strike,
    name: &'static str,
    /// The kind that the strike's injections are counted as.
    kind: FaultKind,
}

const fn row(strike: Strike, name: &'static str, kind: FaultKind) -> StrikeRow {
    StrikeRow { strike, name, kind }
}

/// The rows, in the order of the variants of [`Strike`].
const STRIKES: [StrikeRow; 21] = [
    row(Strike::Kill, "kill", FaultKind::KillOne),
    row(Strike::KillAll, "kill-all", FaultKind::KillAll),
    row(Strike::PowerLoss, "power-loss", FaultKind::PowerLossOne),
    row(
        Strike::PowerLossAll,
        "power-loss-all",
        FaultKind::PowerLossAll,
    ),
    row(Strike::Pause, "pause", FaultKind::PauseOne),
    row(Strike::Isolate, "isolate", FaultKind::Halves),
    row(Strike::Mute, "mute", FaultKind::OneWay),
    row(Strike::Deafen, "deafen", FaultKind::OneWay),
    row(Strike::CutPair, "cut-pair", FaultKind::Bridge),
    row(Strike::CutOneWay, "cut-one-way", FaultKind::OneWay),
    row(Strike::Split, "split", FaultKind::Halves),
    row(Strike::Delay, "delay", FaultKind::SlowLinks),
    row(Strike::Command, "command", FaultKind::Command),
    row(
        Strike::Transfer,
        "transfer-leader",
        FaultKind::TransferLeader,
    ),
    row(Strike::Snapshot, "snapshot-now", FaultKind::SnapshotNow),
    row(Strike::Remove, "membership", FaultKind::Membership),
    row(Strike::Replace, "replace-node", FaultKind::ReplaceNode),
    row(Strike::Duplicate, "duplicate", FaultKind::LossyLinks),
    row(Strike::FailCall, "fail-call", FaultKind::DiskFailure),
    row(Strike::CutService, "cut-service", FaultKind::CutService),
    row(Strike::FailWrites, "fail-writes", FaultKind::WriteFailure),
];

/// A delayed message arrives after up to so many times the duration of its strike.
const DELAY_FACTOR_MAX: u32 = 4;
/// The percentage of duplicated messages that are late. Most often one copy is thus on time.
const LATE_COPIES: u32 = 30;

impl Strike {
    /// The kind that its injections are counted as. A run can have the strike if it can have this
    /// kind.
    pub fn kind(self) -> FaultKind {
        STRIKES[self as usize].kind
    }

    pub(crate) fn from_name(word: &str) -> Option<Self> {
        STRIKES
            .iter()
            .find(|row| row.name == word)
            .map(|row| row.strike)
    }

    /// Whether the strike can hit so many of the `nodes` together. A cut needs another side.
    pub(super) fn can_hit(self, victims: usize, nodes: usize) -> bool {
        match self {
            Strike::Kill | Strike::PowerLoss | Strike::Pause => true,
            Strike::Isolate | Strike::Mute | Strike::Deafen => victims < nodes,
            _ => victims == 1,
        }
    }

    /// Builds a concrete fault of this type for the given victims, such as "kill n1 and n3". A
    /// fault that cuts a single link cuts the one between victim and peer.
    pub(crate) fn fault(
        self,
        nodes: &[NodeName],
        victim_indexes: &[usize],
        peer_index: usize,
        duration: Duration,
        chance: &mut Chance,
    ) -> Option<Fault> {
        let peer = select_by_index(nodes, &[peer_index]);
        let victims = select_by_index(nodes, victim_indexes);
        let mut others = select_all(nodes);
        others.retain(|node| !victims.contains(node));

        Some(match self {
            // Faults of processes and disks.
            Strike::Kill => Fault::Kill { nodes: victims },
            Strike::KillAll => Fault::Kill {
                nodes: select_all(nodes),
            },
            Strike::PowerLoss => power_loss(victims),
            Strike::PowerLossAll => power_loss(select_all(nodes)),
            Strike::FailCall => Fault::FailCall { nodes: victims },
            Strike::FailWrites => Fault::FailWrites {
                nodes: victims,
                writes: FailingWrites::draw(chance),
            },
            Strike::Pause => Fault::Pause { nodes: victims },

            // Faults of the network.
            Strike::Isolate => partition(victims, others),
            Strike::Mute => one_way(victims, others),
            Strike::Deafen => one_way(others, victims),
            Strike::CutPair => partition(victims, peer),
            Strike::CutOneWay => one_way(victims, peer),
            Strike::Split => split_in_half(victims, others, nodes.len(), chance),
            Strike::Delay => delay_messages(victims, duration, chance),
            Strike::Duplicate => duplicate_messages(victims, duration),

            // Administrative requests, which have a single victim.
            Strike::Snapshot => Fault::Snapshot {
                node: victims[0].clone(),
            },
            Strike::Remove => Fault::Remove {
                node: victims[0].clone(),
            },
            Strike::Replace => Fault::Replace {
                node: victims[0].clone(),
            },

            // The caller builds these, because they depend on the leader or on the scenario.
            Strike::Command | Strike::Transfer | Strike::CutService => return None,
        })
    }
}

fn select_all(nodes: &[NodeName]) -> Vec<Selector> {
    nodes.iter().cloned().map(Selector::Node).collect()
}

fn select_by_index(nodes: &[NodeName], indexes: &[usize]) -> Vec<Selector> {
    indexes
        .iter()
        .map(|index| Selector::Node(nodes[*index].clone()))
        .collect()
}

/// Partitions the cluster at random, with the victim in one of the places of the smaller half.
fn split_in_half(
    victims: Vec<Selector>,
    mut others: Vec<Selector>,
    node_count: usize,
    chance: &mut Chance,
) -> Fault {
    chance.shuffle(&mut others);
    let majority = others.split_off((node_count / 2).saturating_sub(1));
    partition([victims, others].concat(), majority)
}

/// Delays the nodes' messages by a random multiple of the fault's duration.
fn delay_messages(nodes: Vec<Selector>, duration: Duration, chance: &mut Chance) -> Fault {
    let factor = chance.log_uniform_u32(1, DELAY_FACTOR_MAX);
    Fault::Slow {
        nodes,
        delay: duration.saturating_mul(factor),
        jitter: Duration::ZERO,
    }
}

/// Duplicates all the nodes' messages, and delays some copies beyond the fault's duration.
fn duplicate_messages(nodes: Vec<Selector>, duration: Duration) -> Fault {
    let flaws = Flaws {
        lost: 0,
        doubled: 100,
        late: LATE_COPIES,
        lateness: duration.saturating_mul(DELAY_FACTOR_MAX),
    };
    Fault::Lossy { nodes, flaws }
}

fn partition(side: Vec<Selector>, other: Vec<Selector>) -> Fault {
    Fault::Partition {
        groups: vec![side, other],
    }
}

fn one_way(from: Vec<Selector>, to: Vec<Selector>) -> Fault {
    Fault::OneWay { from, to }
}

fn power_loss(nodes: Vec<Selector>) -> Fault {
    Fault::PowerLoss {
        nodes,
        written_back: 0,
    }
}

impl fmt::Display for Strike {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(STRIKES[*self as usize].name)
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
                let names = STRIKES.map(|row| row.name).join(", ");
                D::Error::custom(format!(
                    "a trigger cannot inject `{word}`; choose from {names}"
                ))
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
        for (place, StrikeRow { strike, kind, .. }) in STRIKES.into_iter().enumerate() {
            assert_eq!(strike as usize, place);
            for count in kind.nodes_min()..=7 {
                let nodes = Vec::from_iter((1..=count).map(NodeName::numbered));
                let victims = [nodes.len() - 1];
                let fault = strike.fault(&nodes, &victims, 0, Duration::from_secs(1), &mut chance);
                let Some(fault) = fault else {
                    assert!(matches!(
                        strike,
                        Strike::Command | Strike::Transfer | Strike::CutService
                    ));
                    continue;
                };
                assert!(fault.resolve(&nodes, None).is_ok(), "{strike}, {count}");
                let victim = Selector::Node(NodeName::numbered(count));
                assert!(fault.selectors().contains(&&victim), "{strike}, {count}");
            }
        }
    }
}
