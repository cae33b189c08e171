//! The faults and workloads of the simpler protocols.
//!
//! One function per protocol. A protocol that is correct in its failure model gets no fault outside
//! of it. Without a leader, no fault aims at one.

use std::collections::BTreeSet;

use testimony_consensus::bug::Bug;
use testimony_core::Model;
use testimony_engine::FaultKind::{
    ClockSkew, DiskFailure, IsolateLeader, KillAll, KillLeader, KillMinority, KillOne, KillSite,
    Membership, PauseLeader, PauseOne, RollingRestart, SlowDisk, SnapshotNow, TransferLeader,
};
use testimony_engine::{FaultKind, NemesisDraft, RunProfile, SpanRange, TargetInfo};

use super::planted;

/// The faults that apply to a node that talks to no other.
const ALONE: [FaultKind; 12] = [
    KillOne,
    KillLeader,
    KillMinority,
    KillAll,
    KillSite,
    PauseLeader,
    PauseOne,
    RollingRestart,
    ClockSkew,
    SlowDisk,
    DiskFailure,
    SnapshotNow,
];
/// The faults that need a leader or a log.
const LEADER: [FaultKind; 4] = [IsolateLeader, KillLeader, PauseLeader, SnapshotNow];

/// Describes the simple protocols as targets.
pub(in crate::bundled) fn all() -> Vec<TargetInfo> {
    vec![
        single(),
        broadcast(),
        timestamp(),
        primary_backup(),
        quorum(),
        two_phase_commit(),
    ]
}

fn single() -> TargetInfo {
    TargetInfo {
        modes: modes(&["volatile"]),
        faults: ALONE.into(),
        profile: fixed_leader(),
        ..base_info(
            "single",
            "one node with a map in memory and a disk, without failover",
        )
    }
}

fn broadcast() -> TargetInfo {
    TargetInfo {
        leaderless: true,
        faults: leaderless(),
        ..base_info(
            "broadcast",
            "every node applies its own writes at once and tells the others",
        )
    }
}

fn timestamp() -> TargetInfo {
    TargetInfo {
        leaderless: true,
        modes: modes(&["client"]),
        faults: leaderless(),
        ..base_info(
            "timestamp",
            "writes are ordered by the servers' clocks: the last writer wins",
        )
    }
}

fn primary_backup() -> TargetInfo {
    TargetInfo {
        faults: fixed_cluster_faults().collect(),
        ..base_info(
            "primary-backup",
            "a primary replicates asynchronously; the next backup takes over",
        )
    }
}

fn quorum() -> TargetInfo {
    TargetInfo {
        leaderless: true,
        modes: modes(&["no-write-back"]),
        models: vec![Model::Register],
        faults: leaderless(),
        ..base_info(
            "quorum",
            "registers read from and written to majorities, without consensus",
        )
    }
}

fn two_phase_commit() -> TargetInfo {
    TargetInfo {
        faults: fixed_cluster_faults().collect(),
        profile: fixed_leader(),
        ..base_info(
            "two-phase-commit",
            "every update is prepared on all nodes and then committed",
        )
    }
}

/// Describes a replicated map with its planted bugs, and without any fault yet.
fn base_info(name: &str, summary: &str) -> TargetInfo {
    TargetInfo {
        bugs: planted::bugs(name, short_kills),
        ..crate::bundled::base_info(name, summary)
    }
}

fn fixed_leader() -> RunProfile {
    RunProfile {
        has_fixed_leader: true,
        ..RunProfile::default()
    }
}

fn modes(names: &[&str]) -> Vec<String> {
    names.iter().copied().map(str::to_owned).collect()
}

/// The faults for a protocol that can neither change its members nor transfer its leadership.
fn fixed_cluster_faults() -> impl Iterator<Item = FaultKind> {
    FaultKind::of_crashes().filter(|kind| !matches!(kind, Membership | TransferLeader))
}

fn leaderless() -> BTreeSet<FaultKind> {
    fixed_cluster_faults()
        .filter(|kind| !LEADER.contains(kind))
        .collect()
}

/// The profile for the bugs of the simple protocols. Each shows after a restart, so nodes are
/// killed briefly and often.
fn short_kills(bug: Bug) -> RunProfile {
    let kinds: &[FaultKind] = match bug {
        Bug::DecisionNotLogged | Bug::CrashTakenForDamage | Bug::RecoveryNeverEnds => {
            &[KillLeader, KillAll]
        }
        _ => &[KillAll, KillMinority, RollingRestart],
    };
    let nemesis = NemesisDraft {
        kinds: Some(kinds.iter().copied().collect()),
        duration: Some(SpanRange::millis(300, 1_000)),
        gap: Some(SpanRange::millis(200, 700)),
        swarm: Some(false),
        ..NemesisDraft::default()
    };
    RunProfile {
        nemesis,
        ..RunProfile::default()
    }
}
