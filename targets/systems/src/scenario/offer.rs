//! The workloads and faults that a described system can be tested with. Pure.

use testimony_core::Model;
use testimony_engine::NodeSource::{Containers, Running, Started};
use testimony_engine::scenario::{Description, External};
use testimony_engine::{
    FaultKind, LabKind, RunProfile, Scenario, TargetInfo, WorkloadDraft, WorkloadKind,
};

/// The target's name in plans.
pub const NAME: &str = "own";

/// Describes the target before its scenario is known.
pub fn about() -> TargetInfo {
    TargetInfo {
        name: NAME.to_owned(),
        summary: "a system of your own, described in a scenario: `testimony init`".to_owned(),
        labs: LabKind::names(|lab| matches!(lab.nodes, Started | Running | Containers)),
        models: vec![
            Model::Kv,
            Model::CasRegister,
            Model::Register,
            Model::Counter,
            Model::Set,
            Model::Queue,
            Model::Log,
            Model::Mutex,
            Model::Txn,
            Model::UniqueIds,
            Model::Echo,
            Model::Stream,
            Model::Watch,
        ],
        workloads: WorkloadKind::all().collect(),
        ..TargetInfo::default()
    }
}

/// Describes the target that `[system]` defines, in the named lab.
pub fn info_in(system: &Description, external: Option<&External>, lab: Option<&str>) -> TargetInfo {
    let connected = system.is_connected_in(lab.unwrap_or_default());
    offer(system, external, connected, &Scenario::default())
}

/// Describes the target that `system` defines in the scenario's lab, where `clients_at` may give
/// the nodes addresses of their own.
pub fn info_of(system: &Description, scenario: &Scenario) -> TargetInfo {
    let about = about();
    let lab = about.lab_for(scenario).unwrap_or_default();
    let has_addresses = LabKind::of(lab).row().offers_addresses && scenario.clients_at.is_some();
    let connected = system.is_connected_in(lab) || has_addresses && system.learns_addresses();
    offer(system, scenario.external.as_ref(), connected, scenario)
}

fn offer(
    system: &Description,
    external: Option<&External>,
    connected: bool,
    scenario: &Scenario,
) -> TargetInfo {
    TargetInfo {
        leaderless: !system.is_led(),
        faults: faults(system, external, connected).collect(),
        beyond: FaultKind::on_request().collect(),
        profile: RunProfile {
            workload: usual_workload(system, scenario),
            ..RunProfile::default()
        },
        ..about()
    }
}

/// The faults that apply. It leaves out those that the scenario has no command for, those of links
/// if the nodes have none, and those that aim at a leader if there is none.
fn faults(
    system: &Description,
    external: Option<&External>,
    connected: bool,
) -> impl Iterator<Item = FaultKind> {
    use FaultKind::{IsolateLeader, KillLeader, PauseLeader};
    let runs_elsewhere = external.is_some();
    let has_commands = external.is_some_and(|external| !external.faults.is_empty());
    let led = system.is_led();
    let fits = move |kind: &FaultKind| match kind {
        FaultKind::Command => has_commands,
        _ if runs_elsewhere => false,
        FaultKind::Membership => system.members.is_some(),
        kind if kind.asks_an_operator() => false,
        IsolateLeader => led && connected,
        KillLeader | PauseLeader | FaultKind::KillVoter | FaultKind::KillNewLeader => led,
        kind => connected || !kind.is_of_links(),
    };
    let upgrade = system.upgrade.as_ref().map(|_| FaultKind::RollingUpgrade);
    let claimed = system.survives.iter().map(|damage| (*damage).into());
    let usual = FaultKind::of_crashes().chain(FaultKind::of_consensus());
    let usual = usual.chain([FaultKind::Command]).filter(fits);
    usual.chain(upgrade).chain(claimed)
}

/// The default workload: the first that calls what the system offers.
fn usual_workload(system: &Description, scenario: &Scenario) -> WorkloadDraft {
    let named = scenario.workload.as_ref().and_then(|draft| draft.name);
    let (workload, mix) = system.offer(scenario.keys.offered.as_ref()).usual(named);
    WorkloadDraft {
        name: Some(workload),
        mix: Some(mix),
        ..WorkloadDraft::default()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use testimony_engine::Plan;
    use testimony_engine::hunt::Hunt;
    use testimony_engine::plan::Choices;

    use super::*;

    #[test]
    fn every_seed_of_a_hunt_has_a_plan_and_the_first_have_all_offered_workloads() {
        let scenario = "lab = 'virtual'
            offered = ['read', 'write', 'cas', 'add', 'enqueue', 'dequeue', 'txn']
            [system]
            start.command = ['./server', '{ip}', '{port}', '{peers}']
            client = { command = './client', leader = true }";
        let draft = Scenario::from_toml(scenario).unwrap();
        let target = info_of(draft.system.as_ref().unwrap(), &draft);
        let hunt = Hunt::new(draft, target, Choices::default()).unwrap();

        let workload_of = |seed| {
            let plan = Plan::resolve(hunt.draft(seed).unwrap(), hunt.target()).unwrap();
            plan.workload.name.name()
        };
        let workloads = Vec::from_iter((0..2 * Hunt::ROUND).map(workload_of));
        assert_eq!(
            BTreeSet::from_iter(workloads[..8].iter().copied()),
            ["cas-register", "counter", "queue", "txn"].into()
        );
    }
}
