//! Resolves a scenario to a complete plan.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::draft::{Draft, NemesisDraft, WorkloadDraft};
use super::spec::{RunSpec, own_test};
use super::{Plan, PlanError, PlannedInjection, RunProfile, Scenario, TargetInfo, VERSION, compat};
use crate::cluster::place::ClientPlace;
use crate::fault::{Fault, FaultKind};
use crate::labs::Capability;
use crate::labs::{LabKind, NodeSource};
use crate::nemesis::{self, NemesisParams};
use crate::units::span;
use crate::workload::{WorkloadKind, WorkloadParams};

/// The weight of each fault in `[system.faults]`. Its user has written it for this system, so it
/// comes more often than any built-in kind.
const DECLARED_WEIGHT: u32 = 6;

impl Scenario {
    /// Turns the scenario into a complete plan for `target`: fills in the defaults, draws the
    /// schedule of faults, and checks that the run is possible. [`Plan::resolve`] is the untyped
    /// form.
    pub(crate) fn resolve(mut self, target: &TargetInfo) -> Result<RunSpec, PlanError> {
        self.check_readable()?;
        let mut target = target.clone();
        self.add_own_test(&mut target);
        let target = &target;

        // The draft's values come first, then those of the target's profile, then the defaults.
        let draft = &self.draft;
        let (name, mode) = target_and_mode(draft, target)?;
        let profile = profile(draft, mode.as_deref(), target)?;
        let seed = draft.seed.ok_or(PlanError::NoSeed)?;
        let plan = Plan {
            version: VERSION,
            seed,
            target: name,
            mode,
            lab: lab(draft, target)?,
            nodes: draft
                .nodes
                .or(profile.nodes)
                .or(listed_nodes(&self))
                .unwrap_or(5),
            clients: draft.clients.or(profile.clients).unwrap_or(10),
            clients_at: clients_at(&self, &profile, target)?,
            rate: draft.rate.or(profile.rate).unwrap_or(200),
            warm_up: draft.warm_up.unwrap_or(Duration::from_secs(2)),
            time: draft.time.unwrap_or(Duration::from_secs(30)),
            recovery: draft
                .recovery
                .or(profile.recovery)
                .unwrap_or(Duration::from_secs(15)),
            final_reads: draft.final_reads.unwrap_or(Duration::from_secs(10)),
            call_timeout: draft.call_timeout.unwrap_or(Duration::from_secs(1)),
            verify_timeout: draft.verify_timeout.unwrap_or(Duration::from_secs(5)),
            start_wait: draft.start_wait.unwrap_or(Duration::from_secs(1)),
            settings: settings(&self, &profile, target)?,
            workload: workload(draft, &profile, target)?,
            bug: draft.bug.clone(),
            program: draft.program.clone(),
            site_delays: draft.site_delays,
            system: None,
            external: draft.external.clone(),
            injections: Vec::new(),
            script: draft.script.clone(),
        };

        // Every stored plan names its version, so a draft without one is new.
        let mut spec = self
            .spec_with(plan)?
            .fit_virtual_lab(draft.version.is_none());
        spec.validate()?;
        spec.check_own()?;
        spec.check_own_test(target.leaderless)?;

        spec.plan.injections = match draft.injections.clone() {
            Some(listed) => numbered(listed),
            None => spec.draw(
                draft.nemesis.as_ref(),
                &self.chosen_faults,
                &profile.nemesis,
                target,
            )?,
        };
        spec.check_tempo(target.leaderless)?;
        spec.check_updates_until()?;

        // Faults follow the measured failover only if the user has not chosen their lengths.
        let has_lengths = draft.injections.is_some()
            || draft
                .nemesis
                .as_ref()
                .is_some_and(|nemesis| nemesis.duration.is_some() || !nemesis.durations.is_empty());
        if !has_lengths {
            spec.measure_tempo();
        }

        // The first validation did not see the injections.
        spec.validate()?;
        // A stored plan names both its version and `start_wait`, and a scenario hardly ever does.
        let is_stored_plan = draft.version.is_some() && draft.start_wait.is_some();
        if !is_stored_plan {
            spec.check_unstored()?;
        }
        spec.check_events()?;
        for kind in spec.fault_kinds() {
            spec.supports(target, kind)?;
            large_enough(kind, spec.nodes)?;
        }
        Ok(spec)
    }
}

impl RunSpec {
    /// Draws the schedule of faults from the `profile`, overridden by the user's `chosen` nemesis.
    /// A kind that the user names must be possible; an impossible one of the profile is left out.
    fn draw(
        &self,
        chosen: Option<&NemesisDraft>,
        commands: &[String],
        profile: &NemesisDraft,
        target: &TargetInfo,
    ) -> Result<Vec<PlannedInjection>, PlanError> {
        let mut requested_kinds: BTreeSet<FaultKind> = BTreeSet::new();
        if let Some(chosen) = chosen {
            for kind in chosen.kinds.iter().flatten() {
                large_enough(*kind, self.nodes)?;
                requested_kinds.insert(*kind);
            }
            requested_kinds.extend(chosen.weights.keys());
        }
        for kind in &requested_kinds {
            self.supports(target, *kind)?;
        }

        let draft = match chosen {
            Some(chosen) => profile.overlay(chosen),
            None => profile.clone(),
        };
        let mut params = self.nemesis(&draft, commands, target)?;
        // Faults that a lab gained later come only if named, so that seeds keep their schedules.
        let lab = self.lab_kind().row();
        params.weights.retain(|kind, _| {
            requested_kinds.contains(kind) || !lab.named_only.contains(&kind.needs())
        });

        let mut schedule = nemesis::schedule_up_to(
            nemesis::INJECTIONS_MAX,
            self.seed,
            &params,
            self.nodes,
            &self.service_names(),
            self.time,
        )
        .ok_or_else(|| too_many_faults(self.time))?;
        self.name_nodes_of(&mut schedule);

        // The schedule knows only the names of the user's faults, and not whether they have a heal.
        let declared = self.declared_faults();
        for injection in &mut schedule {
            if let Fault::Command { name, node } = &injection.fault {
                injection.fault = declared.planned(name.clone(), node.clone());
                if injection.fault.is_instant() {
                    injection.duration = Duration::ZERO;
                }
            }
        }

        let speaks_maelstrom = lab.nodes == NodeSource::Stdio;
        if speaks_maelstrom && !requested_kinds.contains(&FaultKind::LossyLinks) {
            nemesis::never_twice(&mut schedule);
        }

        // A run that is meant to have faults must not pass without any.
        let nothing_offered = draft.kinds.is_none() && target.faults.is_empty();
        if schedule.is_empty() && !draft.is_none() && !nothing_offered {
            return Err(PlanError::NoFaultFits {
                time: span::format(self.time),
                nodes: self.nodes,
            });
        }
        Ok(schedule)
    }

    /// The parameters from which a schedule of faults is drawn: the possible kinds with their
    /// weights, and the draft's durations and gaps or else the defaults.
    fn nemesis(
        &self,
        draft: &NemesisDraft,
        commands: &[String],
        target: &TargetInfo,
    ) -> Result<NemesisParams, PlanError> {
        let kinds = draft.kinds.as_ref().unwrap_or(&target.faults);
        // Faults that must be asked for by name are not among a target's usual ones, so a weight
        // alone adds them.
        let added = draft.weights.keys().filter(|kind| {
            draft.kinds.is_none() && FaultKind::on_request().any(|optional| optional == **kind)
        });
        let declared = self.declared_faults();
        let possible = kinds
            .iter()
            .chain(added)
            .filter(|kind| !self.keys.left_out.contains(kind))
            .filter(|kind| declared.can_inject(**kind, &self.lab));
        let mut params = NemesisParams::of(possible.copied());

        // The user's own faults were written for this system, so they come more often than others.
        for (kind, weight) in &mut params.weights {
            let mut declared_weight = 0;
            for fault in self.keys.own_test.faults.values() {
                if fault.kind() == *kind {
                    declared_weight += DECLARED_WEIGHT;
                }
            }
            let usual = declared_weight.max(*weight);
            *weight = draft.weights.get(kind).copied().unwrap_or(usual);
        }

        params.duration = draft.duration.unwrap_or(params.duration);
        params.gap = draft.gap.unwrap_or(params.gap);
        params.overlap = draft.overlap.unwrap_or(params.overlap);
        params.swarm = draft
            .swarm
            .unwrap_or(draft.kinds.is_none() && draft.weights.is_empty());
        params.durations.clone_from(&draft.durations);
        params.commands = declared.commands(commands);

        check_percent(params.overlap)?;
        Ok(params)
    }

    /// Whether the target can be put under a kind of fault in the plan's lab.
    fn supports(&self, target: &TargetInfo, kind: FaultKind) -> Result<(), PlanError> {
        let offered = target.faults.union(&target.beyond);
        let declared = self.declared_faults();
        let possible: BTreeSet<FaultKind> = offered
            .filter(|kind| declared.can_inject(**kind, &self.lab))
            .copied()
            .collect();
        // Where a leader can be killed, so can a voter or the next leader.
        let is_at_election =
            kind.needs() == Capability::Elections && kind.is_possible_in(&self.lab);
        if possible.contains(&kind) || (is_at_election && possible.contains(&FaultKind::KillLeader))
        {
            return Ok(());
        }
        Err(PlanError::Unsupported {
            target: target.name.clone(),
            lab: self.lab.clone(),
            kind,
            known_words: possible.iter().map(ToString::to_string).collect(),
        })
    }
}

fn too_many_faults(time: Duration) -> PlanError {
    PlanError::Size {
        field: "time",
        value: span::format(time),
        problem: "a run has at most 1000000 faults, and this one would have more: shorten it, or \
                  increase `duration` or `gap` in [nemesis]",
    }
}

fn large_enough(kind: FaultKind, nodes: u32) -> Result<(), PlanError> {
    let needed = kind.nodes_min();
    if nodes >= needed {
        return Ok(());
    }
    Err(PlanError::TooFewNodes {
        kind,
        needed,
        nodes,
    })
}

fn check_percent(overlap: u32) -> Result<(), PlanError> {
    if overlap <= 100 {
        return Ok(());
    }
    let problem = "a percentage is 0 to 100";
    Err(PlanError::Size {
        field: "nemesis.overlap",
        value: overlap.to_string(),
        problem,
    })
}

fn target_and_mode(
    draft: &Draft,
    target: &TargetInfo,
) -> Result<(String, Option<String>), PlanError> {
    let asked = draft.target.as_deref().unwrap_or(&target.name);
    let (name, mode) = match asked.split_once(':') {
        Some((name, mode)) => (name, Some(mode)),
        None => (asked, draft.mode.as_deref()),
    };
    if name != target.name {
        return Err(PlanError::OtherTarget {
            plan: name.to_owned(),
            target: target.name.clone(),
        });
    }
    if let Some(mode) = mode {
        check_known(target, "mode", mode, target.modes.iter().cloned())?;
    }
    Ok((name.to_owned(), mode.map(str::to_owned)))
}

fn lab(draft: &Draft, target: &TargetInfo) -> Result<String, PlanError> {
    let lab = target.lab_for(draft).unwrap_or(LabKind::Process.name());
    check_known(target, "lab", lab, target.labs.iter().cloned())?;
    Ok(lab.to_owned())
}

/// How many nodes `[external]` or `[compose]` lists.
fn listed_nodes(scenario: &Scenario) -> Option<u32> {
    let listed = match &scenario.draft.external {
        Some(external) => external.nodes.len(),
        None => scenario.keys.compose.as_ref()?.nodes.len(),
    };
    u32::try_from(listed).ok()
}

/// The run profile of the target and its mode, and of the bug if the user does not choose the
/// faults.
fn profile(
    draft: &Draft,
    mode: Option<&str>,
    target: &TargetInfo,
) -> Result<RunProfile, PlanError> {
    let profile = target.profile_of(mode);
    let Some(name) = &draft.bug else {
        return Ok(profile);
    };
    let Some(bug) = target.bug(name) else {
        let names = target.bugs.iter().map(|bug| bug.name.clone());
        return Err(unknown(target, "bug", name, names));
    };
    if draft.nemesis.is_none() {
        return Ok(profile.overlay(&bug.profile));
    }
    let workload = bug.profile.workload.clone();
    if workload.name.is_some_and(WorkloadKind::is_transactional) {
        // Keep the planted bug's transactional workload: without transactions the bug never runs,
        // whatever the faults.
        return Ok(RunProfile {
            workload,
            ..profile
        });
    }
    Ok(profile)
}

/// Only among nodes with addresses do clients have a place. A system of the user's own may rely on
/// a shared loopback, so it gets addresses only if it asks for a place, or the lab has no choice.
fn clients_at(
    scenario: &Scenario,
    profile: &RunProfile,
    target: &TargetInfo,
) -> Result<Option<ClientPlace>, PlanError> {
    let draft = &scenario.draft;
    let lab = lab(draft, target)?;
    let usual = profile.clients_at.unwrap_or_default();
    let row = LabKind::of(&lab).row();
    let may_have_addresses = scenario.system.is_none() || draft.clients_at.is_some();
    if row.has_addresses || (row.offers_addresses && may_have_addresses) {
        return Ok(Some(draft.clients_at.unwrap_or(usual)));
    }
    if draft.clients_at == Some(ClientPlace::Beside) {
        return Err(PlanError::NoPlace { lab });
    }
    Ok(None)
}

fn settings(
    scenario: &Scenario,
    profile: &RunProfile,
    target: &TargetInfo,
) -> Result<BTreeMap<String, String>, PlanError> {
    let mut settings = target.settings.clone();
    let takes_options = settings.remove(TargetInfo::ANY_OPTION).is_some();
    for (name, value) in profile.settings.iter().chain(&scenario.draft.settings) {
        let is_option = takes_options && name.starts_with("option.");
        if !is_option && !compat::is_hidden(name, scenario.system.is_some()) {
            check_known(target, "setting", name, target.settings.keys().cloned())?;
        }
        settings.insert(name.clone(), value.clone());
    }
    Ok(settings)
}

/// The run's workload: the draft's settings over those of the target's profile. Fails if the target
/// does not support it.
fn workload(
    draft: &Draft,
    profile: &RunProfile,
    target: &TargetInfo,
) -> Result<WorkloadParams, PlanError> {
    let asked: WorkloadDraft = draft.workload.clone().unwrap_or_default();
    let mut merged = profile.workload.overlay(&asked);
    if merged.name.is_none() {
        merged.name = if draft.asks_for_isolation() {
            Some(WorkloadKind::Txn)
        } else {
            usual(target)
        };
    }
    let workload = merged.resolve();

    own_test::check_declared(workload.name, target)?;
    let model = workload.name.model();
    if !target.models.contains(&model) {
        return Err(PlanError::Model {
            target: target.name.clone(),
            model: model.name(),
            workload: workload.name.name(),
        });
    }

    // A target that lists no workloads supports the ordinary ones of its models.
    let supported = WorkloadKind::all()
        .filter(|kind| {
            if target.workloads.is_empty() {
                target.models.contains(&kind.model()) && !kind.row().must_be_listed
            } else {
                target.workloads.contains(kind)
            }
        })
        .map(|kind| kind.name().to_owned());
    check_known(target, "workload", workload.name.name(), supported)?;
    Ok(workload)
}

/// The default workload: the first whose model the target supports, which is `kv` for a map.
fn usual(target: &TargetInfo) -> Option<WorkloadKind> {
    let offered = |kind: &WorkloadKind| target.models.contains(&kind.model());
    WorkloadKind::all().find(offered)
}

fn numbered(mut listed: Vec<PlannedInjection>) -> Vec<PlannedInjection> {
    listed.sort_by_key(|injection| (injection.at, injection.id));
    if listed.iter().all(|injection| injection.id == 0) {
        (1..)
            .zip(&mut listed)
            .for_each(|(id, injection)| injection.id = id);
    }
    listed
}

fn check_known(
    target: &TargetInfo,
    what: &'static str,
    word: &str,
    words: impl Iterator<Item = String>,
) -> Result<(), PlanError> {
    let words: BTreeSet<String> = words.collect();
    if words.contains(word) {
        return Ok(());
    }
    Err(unknown(target, what, word, words))
}

fn unknown(
    target: &TargetInfo,
    what: &'static str,
    word: &str,
    words: impl IntoIterator<Item = String>,
) -> PlanError {
    PlanError::Unknown {
        target: target.name.clone(),
        what,
        word: word.to_owned(),
        known_words: words.into_iter().collect(),
    }
}
