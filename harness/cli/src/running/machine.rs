//! What each lab can inject on this machine. `doctor` prints it, and every draw obeys it.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use anyhow::anyhow;
use testimony_engine::{FaultKind, LabKind, NodeSource, Plan, Scenario, TargetInfo};
use testimony_lab::netns::{self, Support};

use crate::running::virtual_lab;
use crate::shell::failure::Failure;
use crate::shell::program;

/// What has come of trying a lab on this machine.
pub(crate) struct LabSupport {
    lab: LabKind,
    /// What the lab cannot do without.
    pub(crate) required: Vec<Support>,
    /// What only some faults need.
    pub(crate) optional: Vec<Support>,
}

impl LabSupport {
    /// Tries the lab, once in the life of this process.
    pub(crate) fn find_out(lab: LabKind) -> &'static Self {
        const LABS: usize = LabKind::ALL.len();
        static TRIED: [OnceLock<LabSupport>; LABS] = [const { OnceLock::new() }; LABS];
        TRIED[lab as usize].get_or_init(|| LabSupport::try_out(lab))
    }

    fn try_out(lab: LabKind) -> Self {
        let row = lab.row();
        let mut required = Vec::new();
        let mut optional = Vec::new();
        if row.has_interleavings {
            let missing = lack_of_linux(lab).or_else(virtual_lab::obstacle);
            required.push(need("virtual time", missing));
        } else if row.has_addresses {
            match lack_of_linux(lab).map_or_else(netns::try_from_outside, Err) {
                // The first trial is that of the network itself.
                Ok(trials) => {
                    let mut trials = trials.into_iter();
                    required.extend(trials.next());
                    optional.extend(trials);
                }
                Err(missing) => required.push(need("namespaces", Some(missing))),
            }
        } else if row.nodes == NodeSource::Containers {
            for (what, missing) in testimony_lab::compose::requirements() {
                required.push(need(&what, missing));
            }
        }
        LabSupport {
            lab,
            required,
            optional,
        }
    }

    /// Why the lab does not work at all. `None` if it works.
    pub(crate) fn obstacle(&self) -> Option<&str> {
        self.required
            .iter()
            .find_map(|need| need.missing.as_deref())
    }

    /// The faults that the lab can inject, provided that it works.
    pub(crate) fn faults(&self) -> BTreeSet<FaultKind> {
        FaultKind::known()
            .filter(|kind| kind.is_possible_in(self.lab.name()) && self.why_not(*kind).is_none())
            .collect()
    }

    fn why_not(&self, kind: FaultKind) -> Option<&str> {
        let mut needs = self
            .optional
            .iter()
            .filter(|need| need.faults.contains(&kind));
        needs.find_map(|need| need.missing.as_deref())
    }
}

fn need(what: &str, missing: Option<String>) -> Support {
    Support {
        what: what.to_owned(),
        faults: BTreeSet::new(),
        missing,
    }
}

fn lack_of_linux(lab: LabKind) -> Option<String> {
    let needs_linux = lab.row().has_interleavings || lab.row().has_addresses;
    if !needs_linux || testimony_lab::is_linux() {
        return None;
    }
    Some(format!(
        "the {lab} lab needs Linux; `testimony manual install` shows it in a container"
    ))
}

/// Why a lab that works on this machine cannot inject a fault here.
fn why_not(lab: LabKind, kind: FaultKind) -> Option<&'static str> {
    // Every other lab works whole or not at all, and its start says so without a trial.
    if !lab.row().has_addresses || !program::is_running() {
        return None;
    }
    LabSupport::find_out(lab).why_not(kind)
}

/// Which faults may be drawn for a draft.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Draws {
    /// Those of its nemesis.
    OfRun,
    /// Also related ones, and triggers that need more of the lab.
    OfHunt,
}

/// Keeps the faults that this machine cannot inject out of a scenario's draws. A stored plan lists
/// its faults, and stays as it is.
///
/// # Errors
/// If the scenario, or its planted bug, asks for such a fault by name.
pub(crate) fn fit(scenario: &mut Scenario, info: &TargetInfo, draws: Draws) -> Result<(), Failure> {
    let lab = LabKind::of(info.lab_for(scenario).unwrap_or_default());
    if let Some(listed) = &scenario.injections {
        return refuse(lab, listed.iter().map(|injection| injection.kind));
    }

    let bug = scenario.bug.as_deref().and_then(|name| info.bug(name));
    let nemesis = match (&scenario.nemesis, bug) {
        (Some(chosen), _) => chosen.clone(),
        (None, Some(bug)) if draws == Draws::OfRun => bug.profile.nemesis.clone(),
        (None, _) => Default::default(),
    };
    let mut named = nemesis
        .kinds
        .clone()
        .unwrap_or_else(|| nemesis.weights.keys().copied().collect());
    named.retain(|kind| nemesis.weights.get(kind) != Some(&0));
    refuse(lab, named)?;

    let mut left_out = BTreeSet::new();
    if nemesis.kinds.is_none() || draws == Draws::OfHunt {
        left_out.extend(FaultKind::known().filter(|kind| why_not(lab, *kind).is_some()));
    }
    scenario.keys.left_out = left_out;
    Ok(())
}

/// Refuses a plan whose lab this operating system lacks, or that has a fault which this machine
/// cannot inject.
pub(crate) fn check(plan: &Plan) -> Result<(), Failure> {
    // The parent has checked a worker's plan, and has tried the machine once for all of them.
    if program::is_delegate() {
        return Ok(());
    }

    let lab = plan.lab_kind();
    if let Some(why) = lack_of_linux(lab) {
        return Err(Failure::Broken(anyhow!(why)));
    }
    refuse(lab, plan.fault_kinds())
}

fn refuse(lab: LabKind, kinds: impl IntoIterator<Item = FaultKind>) -> Result<(), Failure> {
    for kind in kinds {
        if let Some(why) = why_not(lab, kind) {
            return Err(Failure::Broken(anyhow!(
                "the {lab} lab cannot inject `{kind}` on this machine: {why}. `testimony doctor` \
                 lists the faults of each lab"
            )));
        }
    }
    Ok(())
}
