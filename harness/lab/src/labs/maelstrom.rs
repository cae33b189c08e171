//! Maelstrom's protocol as a lab: any program that reads and writes messages on its standard
//! streams is a node, and the network between the nodes is the simulated one, in real time.
//!
//! Nodes are called `n1`, `n2`, ..., clients `c1`, `c2`, ... What a node writes to its standard
//! output is routed by [`network`]: to another node through the network, which cuts, slows, loses,
//! reorders and, if asked to, doubles; to clients and to [`services`] directly. What it writes to
//! its standard error is kept in the recording. Something else on its standard output than messages
//! ends the run.
//!
//! Statements about Maelstrom come from its repository, jepsen-io/maelstrom; comments name the
//! files that they rely on.

mod client;
mod cluster;
mod codes;
mod faults;
mod message;
mod network;
mod node;
mod probing;
mod services;
mod settings;
mod workloads;

use std::sync::Arc;

use testimony_engine::{
    FaultKind, LabKind, Mix, Plan, RunProfile, TargetInfo, WorkloadDraft, WorkloadKind,
};

use crate::lab::error::LabError;
use crate::run::{BuildLab, BuiltLab, Ended, LabOptions, perform};

use cluster::MaelstromLab;
pub use network::MessageCounts;
use settings::RouterSettings;

/// Describes the test target for programs written for Jepsen's Maelstrom, which exchange JSON
/// messages on stdin and stdout: the workloads, faults and default settings that it supports.
pub fn info() -> TargetInfo {
    use FaultKind::{
        Bridge, CutSite, DropConnections, Flapping, Halves, KillAll, KillMinority, KillOne,
        KillSite, LossyLinks, MajoritiesRing, OneWay, PauseOne, RollingRestart, SlowLinks,
        Throttle,
    };

    let workload = WorkloadDraft {
        name: Some(WorkloadKind::CasRegister),
        mix: Some(Mix {
            read: 45,
            write: 30,
            cas: 25,
            ..Mix::default()
        }),
        ..WorkloadDraft::default()
    };

    // By default, inject only what Maelstrom itself can (`src/maelstrom/net.clj`): cut, lossy or
    // slow links, and paused nodes.
    let default_faults = [
        Halves,
        MajoritiesRing,
        Bridge,
        OneWay,
        Flapping,
        CutSite,
        SlowLinks,
        Throttle,
        LossyLinks,
        DropConnections,
        PauseOne,
    ];
    // A Maelstrom program need not persist anything, so kill nodes only on request.
    let opt_in_faults = [KillOne, KillMinority, KillAll, KillSite, RollingRestart];

    // The target has the name of the only test environment (lab) in which it runs.
    let lab_name = LabKind::Maelstrom.name();
    let consistency_models = workloads::models();
    TargetInfo {
        name: lab_name.to_owned(),
        summary: "any program that speaks Maelstrom's protocol: `--lab maelstrom -- ./node`"
            .to_owned(),
        labs: vec![lab_name.to_owned()],
        leaderless: true,
        models: consistency_models,
        workloads: workloads::KINDS.into(),
        settings: RouterSettings::defaults(),
        faults: default_faults.into(),
        beyond: opt_in_faults.into(),
        profile: RunProfile {
            workload,
            rate: Some(100),
            ..RunProfile::default()
        },
        ..TargetInfo::default()
    }
}

/// Checks the values of a plan's `[settings]`, which the lab otherwise does when it starts.
///
/// # Errors
/// Names the setting, and the values that it may have.
pub fn check_settings(plan: &Plan) -> Result<(), String> {
    RouterSettings::from_plan(plan).map(drop)
}

/// Runs a plan with its program as every node. The recording is that of [`run`](crate::run()).
///
/// # Errors
/// If a node cannot be started, does not answer `init`, or writes what is no message, or if the
/// recording cannot be written.
pub async fn run(plan: &Plan, options: LabOptions) -> Result<Ended, LabError> {
    let build: BuildLab = Box::new(|plan, launcher, folder, notes| {
        Box::pin(async move {
            Ok(BuiltLab {
                lab: Arc::new(MaelstromLab::new(plan, launcher, folder, notes)?),
                shell: None,
            })
        })
    });
    perform(plan, build, options).await
}

#[cfg(test)]
mod tests;
