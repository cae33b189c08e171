//! The faults and workloads of the three forms of Paxos.
//!
//! All three forms of Paxos tolerate crashes, any network fault, and disks that fail. A disk that
//! loses synced data and a node that lies are beyond what Paxos promises.

use std::collections::{BTreeMap, BTreeSet};

use testimony_consensus::bug::Bug;
use testimony_core::Model;
use testimony_engine::FaultKind::{
    Bridge, Flapping, Halves, IsolateLeader, KillAll, KillLeader, KillVoter, Membership, OneWay,
    PauseLeader, SlowLinks, SnapshotNow, TransferLeader,
};
use testimony_engine::{FaultKind, RunProfile, SpanRange, TargetInfo, WorkloadDraft, WorkloadKind};

use super::planted::{self, faults};
use crate::bundled::{settings, with_elections};

/// Describes the three forms of Paxos as targets.
pub(in crate::bundled) fn all() -> Vec<TargetInfo> {
    vec![paxos_register(), paxos(), multi_paxos()]
}

fn paxos_register() -> TargetInfo {
    let usual = RunProfile {
        workload: WorkloadDraft {
            name: Some(WorkloadKind::Propose),
            ..WorkloadDraft::default()
        },
        ..RunProfile::default()
    };
    TargetInfo {
        leaderless: true,
        modes: vec!["no-back-off".to_owned()],
        models: vec![Model::Kv],
        workloads: vec![WorkloadKind::Propose],
        faults: leaderless_faults(),
        profile: usual,
        ..base_info(
            "paxos-register",
            "keys that are chosen once, each by single-decree Paxos",
        )
    }
}

fn paxos() -> TargetInfo {
    TargetInfo {
        leaderless: true,
        modes: vec!["quorum-read".to_owned()],
        faults: leaderless_faults()
            .into_iter()
            .chain([SnapshotNow])
            .collect(),
        settings: settings::with_defaults(&[("snapshot-every", "1000")]),
        ..base_info(
            "paxos",
            "a replicated log without a leader: each position is chosen by Paxos",
        )
    }
}

fn multi_paxos() -> TargetInfo {
    let name = "multi-paxos";
    TargetInfo {
        bugs: planted::bugs(name, profile),
        ..with_elections(name, "a replicated log with a leader that Paxos chooses")
    }
}

fn base_info(name: &str, summary: &str) -> TargetInfo {
    TargetInfo {
        faults: FaultKind::of_crashes().collect(),
        bugs: planted::bugs(name, profile),
        ..crate::bundled::base_info(name, summary)
    }
}

/// The faults for a system without a leader and without operator requests.
fn leaderless_faults() -> BTreeSet<FaultKind> {
    let of_leaders = [
        IsolateLeader,
        KillLeader,
        PauseLeader,
        TransferLeader,
        Membership,
        SnapshotNow,
    ];
    let all = FaultKind::of_crashes();
    all.filter(|kind| !of_leaders.contains(kind)).collect()
}

fn profile(bug: Bug) -> RunProfile {
    match bug {
        Bug::PaxosForgottenPromise => promises_and_restarts(),
        Bug::PaxosUncheckedAccept => faults(&[(PauseLeader, 3), (IsolateLeader, 2), (Flapping, 1)]),
        Bug::PaxosReusedRound => elections_at_the_same_time(),
        Bug::PaxosOwnValue => faults(&[(KillLeader, 2), (IsolateLeader, 2), (KillAll, 1)]),
        Bug::PaxosMinority => faults(&[(Halves, 4), (IsolateLeader, 1)]),
        // The remaining bugs belong to other targets.
        _ => RunProfile::default(),
    }
}

/// Exposes a forgotten promise. The acceptor must restart right after it promises, while the old
/// leader still sends. A bridge partition hides the new leader from the old one, and with three
/// nodes each acceptor matters.
fn promises_and_restarts() -> RunProfile {
    let weights = [(KillVoter, 20), (Bridge, 8), (SlowLinks, 2)];
    let long = SpanRange::millis(1_500, 4_000);
    let mut profile = faults(&weights);
    profile.nemesis.duration = Some(SpanRange::millis(10, 40));
    profile.nemesis.durations = [Bridge, SlowLinks].map(|kind| (kind, long)).into();
    profile.nemesis.gap = Some(SpanRange::millis(50, 250));
    profile.nemesis.overlap = Some(80);
    profile.nodes = Some(3);
    profile
}

/// Two nodes that campaign together begin the same round. So elections are frequent, their timeouts
/// are close together, and the candidates' messages are slow.
fn elections_at_the_same_time() -> RunProfile {
    let weights = [
        (KillLeader, 4),
        (IsolateLeader, 3),
        (SlowLinks, 2),
        (OneWay, 2),
    ];
    let mut profile = faults(&weights);
    profile.nemesis.duration = Some(SpanRange::millis(300, 1_000));
    profile.nemesis.gap = Some(SpanRange::millis(50, 300));
    profile.nemesis.overlap = Some(60);
    let election = ("election".to_owned(), "200-230".to_owned());
    profile.settings = BTreeMap::from([election]);
    profile
}
