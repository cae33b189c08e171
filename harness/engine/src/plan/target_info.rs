//! The modes, faults and defaults that a target offers. A scenario is resolved against them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use testimony_core::Model;

use super::Scenario;
use super::draft::{NemesisDraft, WorkloadDraft};
use crate::cluster::place::ClientPlace;
use crate::fault::FaultKind;
use crate::workload::WorkloadKind;

/// The description of a target and of the runs that it supports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TargetInfo {
    /// The target's name on the command line.
    pub name: String,
    /// A description in one sentence.
    pub summary: String,
    /// The target's modes; the run is `name:mode`. Empty if it has none.
    pub modes: Vec<String>,
    /// The labs the target runs in.
    pub labs: Vec<String>,
    /// Whether none of its nodes ever leads, so that it serves when all of them answer.
    pub leaderless: bool,
    /// The models against which the target's histories can be checked.
    pub models: Vec<Model>,
    /// The workloads that the target takes; empty: all that are judged as one of its models.
    pub workloads: Vec<WorkloadKind>,
    /// The kinds of faults that it is put under unless the user asks for others: a system that is
    /// correct has to stand them.
    pub faults: BTreeSet<FaultKind>,
    /// The further kinds of faults that the target gets only when the user names them.
    pub beyond: BTreeSet<FaultKind>,
    /// The profile of its default run. Absent settings keep their defaults.
    pub profile: RunProfile,
    /// Each mode's changes to the target's default `profile`. Most change nothing.
    pub mode_profiles: BTreeMap<String, RunProfile>,
    /// The target's own settings with their defaults, for example `snapshot-every`; a plan may set
    /// them.
    pub settings: BTreeMap<String, String>,
    /// The bugs that can be planted in the target.
    pub bugs: Vec<BugInfo>,
}

impl TargetInfo {
    /// A target with this among its [`settings`](Self::settings) takes any name in place of `NAME`,
    /// and passes the setting on to its server.
    pub const ANY_OPTION: &str = "option.NAME";
}

/// A bug that can be planted in a target, and the run that shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BugInfo {
    /// The bug's name on the command line.
    pub name: String,
    /// A description in one sentence.
    pub summary: String,
    /// The profile of a run with this bug, unless the user asks for another.
    pub profile: RunProfile,
}

/// The settings that a target, a mode or a bug overrides in the default run. Absent settings are
/// unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunProfile {
    /// Changes to the default nemesis: the kinds of faults, their weights and their durations.
    pub nemesis: NemesisDraft,
    /// Changes to the default workload.
    pub workload: WorkloadDraft,
    /// How many nodes.
    pub nodes: Option<u32>,
    /// How many clients.
    pub clients: Option<u32>,
    /// Whether the clients are outside or beside the nodes, in a lab that can tell those apart.
    pub clients_at: Option<ClientPlace>,
    /// Operations per second over all clients.
    pub rate: Option<u32>,
    /// How long healing may take; see [`Plan::recovery`](crate::Plan::recovery).
    pub recovery: Option<Duration>,
    /// Settings of the target.
    pub settings: BTreeMap<String, String>,
    /// Whether no other node ever replaces the leader, so that a run owes no failover.
    pub has_fixed_leader: bool,
}

impl RunProfile {
    /// This profile, with whatever `over` says in place of what this one says.
    #[must_use]
    pub fn overlay(&self, over: &RunProfile) -> RunProfile {
        let mut settings = self.settings.clone();
        settings.extend(over.settings.clone());
        RunProfile {
            nemesis: self.nemesis.overlay(&over.nemesis),
            workload: self.workload.overlay(&over.workload),
            nodes: over.nodes.or(self.nodes),
            clients: over.clients.or(self.clients),
            clients_at: over.clients_at.or(self.clients_at),
            rate: over.rate.or(self.rate),
            recovery: over.recovery.or(self.recovery),
            settings,
            has_fixed_leader: over.has_fixed_leader || self.has_fixed_leader,
        }
    }
}

impl TargetInfo {
    /// The profile of the default run in `mode`.
    pub(crate) fn profile_of(&self, mode: Option<&str>) -> RunProfile {
        match mode.and_then(|mode| self.mode_profiles.get(mode)) {
            Some(changes) => self.profile.overlay(changes),
            None => self.profile.clone(),
        }
    }

    /// The lab that `scenario` names, or else the first one that can inject its power losses and
    /// failing writes.
    pub fn lab_for<'a>(&'a self, scenario: &'a Scenario) -> Option<&'a str> {
        let bug = scenario.bug.as_deref().and_then(|name| self.bug(name));
        let nemesis = scenario
            .nemesis
            .as_ref()
            .or(bug.map(|bug| &bug.profile.nemesis));
        let named = nemesis
            .into_iter()
            .flat_map(|nemesis| nemesis.kinds.iter().flatten().chain(nemesis.weights.keys()));
        let listed = scenario
            .injections
            .iter()
            .flatten()
            .map(|injection| &injection.kind);
        let mut kinds = named.chain(listed);
        let special = kinds.find(|kind| kind.is_of_power() || **kind == FaultKind::WriteFailure);
        let able = special.and_then(|kind| self.labs.iter().find(|lab| kind.is_possible_in(lab)));
        let lab = scenario.lab.as_ref().or(able).or(self.labs.first());
        lab.map(String::as_str)
    }

    /// The bug of that name.
    pub fn bug(&self, name: &str) -> Option<&BugInfo> {
        self.bugs.iter().find(|bug| bug.name == name)
    }
}
