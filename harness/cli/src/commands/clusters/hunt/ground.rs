//! What is hunted, and in which lab.

use std::path::PathBuf;

use testimony_engine::hunt::Hunt;
use testimony_engine::labs::{LabKind, NodeSource};
use testimony_engine::{Draft, RunSpec};
use testimony_lab::netns;
use testimony_systems::bundled::setting_choices;
use testimony_systems::targets;

use crate::running::{planning, scenario_file, virtual_lab};
use crate::shell::args::HuntArguments;
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// A scenario in the lab that was chosen for it.
pub(super) struct Ground<'a> {
    pub(super) arguments: &'a HuntArguments,
    pub(super) lab: LabKind,
    pub(super) hunt: Hunt,
    /// The plan of a usual run, for what is the same in all.
    pub(super) usual: RunSpec,
    /// The seed that was typed, or that the scenario has.
    pub(super) first_seed: Option<u64>,
    pub(super) scenario: Option<PathBuf>,
    /// The scenario as it was, if the hunt has chosen its lab.
    open: Option<Draft>,
    names_a_system: bool,
    unused_keys: Vec<String>,
}

impl<'a> Ground<'a> {
    /// The scenario in the lab that it names, or else in the strongest that can have it.
    pub(super) fn choose(arguments: &'a HuntArguments, inside: bool) -> Result<Self, Failure> {
        let typed = Draft {
            seed: arguments.seed,
            lab: arguments.lab.clone(),
            nodes: arguments.nodes,
            ..arguments.choice().draft()?
        };
        let scenario = arguments.choice().scenario();
        let mut draft = scenario_file::over(scenario.as_deref(), typed)?;
        if let (None, None, Some(bug)) = (&draft.target, &draft.system, &draft.bug) {
            let owner = targets().into_iter().find(|info| info.bug(bug).is_some());
            draft.target = owner.map(|info| info.name);
        }
        if draft.lab.is_some() || inside {
            return Ground::of(arguments, scenario, draft);
        }
        let chosen = Ground::in_first_of(&strongest_first(), arguments, scenario.as_ref(), &draft);
        // The target's usual lab says best what is wrong.
        chosen.map_or_else(|| Ground::of(arguments, scenario, draft), Ok)
    }

    /// The lab to try if the system turns out not to run in this one. To see whether a lab works
    /// here takes seconds, so this is asked only then.
    pub(super) fn next_lab(&self) -> Option<LabKind> {
        let draft = self.open.as_ref().filter(|_| !self.lab.is_simulated())?;
        let labs = strongest_first();
        let weaker = &labs[labs.iter().position(|it| *it == self.lab)? + 1..];
        Some(Ground::in_first_of(weaker, self.arguments, self.scenario.as_ref(), draft)?.lab)
    }

    fn in_first_of(
        labs: &[LabKind],
        arguments: &'a HuntArguments,
        scenario: Option<&PathBuf>,
        open: &Draft,
    ) -> Option<Self> {
        labs.iter().find_map(|lab| {
            let mut draft = open.clone();
            draft.lab = Some(lab.name().to_owned());
            let mut ground = Ground::of(arguments, scenario.cloned(), draft).ok()?;
            ground.open = Some(open.clone());
            is_available(*lab).then_some(ground)
        })
    }

    fn of(
        arguments: &'a HuntArguments,
        scenario: Option<PathBuf>,
        mut draft: Draft,
    ) -> Result<Self, Failure> {
        let mut info = planning::info(&draft)?;
        Hunt::blind(&mut info);
        let first_seed = draft.seed.replace(0);
        // This tells a mistake of the scenario with its line.
        let usual = planning::resolved(draft.clone(), &info, scenario.as_deref())?;
        let usual = planning::overridden(usual, &arguments.overrides)?;
        let (names_a_system, choices) = (
            scenario_file::names_a_system(&draft),
            setting_choices(&info),
        );
        draft.lab = Some(usual.lab.clone());
        Ok(Ground {
            arguments,
            lab: usual.lab_kind(),
            // A hunt draws its workloads, so only the lab can leave a key unused.
            unused_keys: usual.keys_of_other_labs(&draft),
            hunt: Hunt::new(draft, info, choices).map_err(Failure::usage)?,
            usual,
            first_seed,
            scenario,
            open: None,
            names_a_system,
        })
    }

    pub(super) fn names_a_system(&self) -> bool {
        self.names_a_system
    }

    pub(super) fn announce(&self) {
        if !self.names_a_system {
            terminal::tell(scenario_file::BUNDLED);
        }
        for sentence in &self.unused_keys {
            terminal::tell(&format!("warning: {sentence}"));
        }
        let file = self.scenario.as_ref();
        let file = file.map_or_else(String::new, |it| format!(" of {}", it.display()));
        let (name, lab) = (self.usual.system_name(), self.lab);
        terminal::progress(&format!("hunting {name}{file} in the {lab} lab"));
    }

    /// The plan of one of the hunt's drafts.
    pub(super) fn plan(&self, draft: Draft) -> Result<RunSpec, Failure> {
        let plan = planning::resolved(draft, self.hunt.target(), self.scenario.as_deref())?;
        let mut spec = planning::overridden(plan, &self.arguments.overrides)?;
        if self.lab.is_simulated() {
            let events = Hunt::events_max(&spec);
            spec.change_keys(|keys| {
                keys.sim.audit &= !self.arguments.no_audit;
                keys.sim.events.get_or_insert(events);
            });
        }
        Ok(spec)
    }
}

/// The labs that a hunt chooses from. One that repeats a run is stronger, since it can shrink a
/// finding and use all cores; of two others the one with more kinds of faults is.
fn strongest_first() -> Vec<LabKind> {
    let starts_nodes = |lab: &LabKind| lab.is_simulated() || lab.row().nodes == NodeSource::Started;
    let mut labs = Vec::from_iter(LabKind::ALL.iter().copied().filter(starts_nodes));
    labs.sort_by_key(|lab| {
        (
            lab.is_simulated(),
            lab.row().repeatable,
            lab.row().capabilities.len(),
        )
    });
    labs.reverse();
    labs
}

fn is_available(lab: LabKind) -> bool {
    let has_network =
        |supports: Vec<netns::Support>| supports.first().is_some_and(|it| it.missing.is_none());
    let row = lab.row();
    (!row.has_interleavings || virtual_lab::obstacle().is_none())
        && (!row.has_addresses || netns::try_from_outside().is_ok_and(has_network))
}
