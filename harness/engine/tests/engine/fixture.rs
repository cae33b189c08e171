//! A target that is only described, and plans for it.

use std::time::Duration;

use testimony_engine::{
    BugInfo, FaultKind, NemesisDraft, Plan, RunProfile, Scenario, TargetInfo, WorkloadKind,
};
use testimony_history::Model;

pub(crate) fn target() -> TargetInfo {
    TargetInfo {
        name: "store".into(),
        summary: "a store in memory".into(),
        modes: vec!["strong".into(), "weak".into()],
        labs: vec!["process".into()],
        models: vec![
            Model::Register,
            Model::CasRegister,
            Model::Kv,
            Model::Counter,
            Model::Set,
            Model::Queue,
            Model::Log,
            Model::Mutex,
        ],
        faults: FaultKind::of_crashes().collect(),
        beyond: [FaultKind::WipeDisk, FaultKind::Lie].into(),
        settings: [("snapshot-every".to_owned(), "1000".to_owned())].into(),
        bugs: vec![BugInfo {
            name: "forgetful".into(),
            summary: "forgets".into(),
            profile: RunProfile {
                nemesis: NemesisDraft::only([FaultKind::KillAll]),
                workload: testimony_engine::WorkloadDraft {
                    keys: Some(2),
                    ..Default::default()
                },
                nodes: Some(3),
                clients: Some(20),
                rate: Some(400),
                settings: [("snapshot-every".to_owned(), "50".to_owned())].into(),
                ..RunProfile::default()
            },
        }],
        ..TargetInfo::default()
    }
}

pub(crate) fn draft(seed: u64) -> Scenario {
    Scenario {
        seed: Some(seed),
        ..Scenario::default()
    }
}

pub(crate) fn plan(seed: u64) -> Plan {
    resolve(draft(seed))
}

pub(crate) fn short_plan(seed: u64, seconds: u64) -> Plan {
    resolve(Scenario {
        time: Some(Duration::from_secs(seconds)),
        ..draft(seed)
    })
}

pub(crate) fn resolve(draft: Scenario) -> Plan {
    Plan::resolve(draft, &target()).unwrap()
}

/// The workloads whose objects are judged by linearizability.
pub(crate) const LINEARIZABLE: [WorkloadKind; 12] = [
    WorkloadKind::Kv,
    WorkloadKind::Register,
    WorkloadKind::CasRegister,
    WorkloadKind::Counter,
    WorkloadKind::Append,
    WorkloadKind::Propose,
    WorkloadKind::Set,
    WorkloadKind::Queue,
    WorkloadKind::Log,
    WorkloadKind::Lock,
    WorkloadKind::Election,
    WorkloadKind::Barrier,
];

/// The kinds that the table has before the power losses. The later ones have tests of their own.
pub(crate) fn basic_faults() -> Vec<FaultKind> {
    let kinds = FaultKind::known();
    kinds.take_while(|kind| !kind.is_of_power()).collect()
}
