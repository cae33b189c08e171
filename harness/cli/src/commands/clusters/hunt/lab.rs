//! Chooses the lab of a hunt.

use std::path::PathBuf;

use testimony_engine::{Draft, LabKind, NodeSource};
use testimony_lab::netns;
use testimony_sim::Simulator;
use testimony_systems::bundled::promises;
use testimony_systems::{setting_choices, targets};

use crate::campaign::subject::Method;
use crate::commands::args::HuntArguments;
use crate::running::planning::targets::info;
use crate::running::{scenario_file, virtual_lab};
use crate::search::hunt::setup::{HuntOptions, HuntSetup};
use crate::shell::failure::Failure;

/// A scenario with the typed options, whose lab may be open.
pub(super) struct LabChoice<'a> {
    options: HuntOptions<'a>,
    scenario: Option<PathBuf>,
    draft: Draft,
    is_open: bool,
}

impl<'a> LabChoice<'a> {
    /// A process that is `inside` of its namespaces has no choice any more.
    pub(super) fn of(arguments: &'a HuntArguments, inside: bool) -> Result<Self, Failure> {
        let ((seed, runs), scenario) = (arguments.seed_range(), arguments.choice().scenario());
        let typed = Draft {
            seed,
            ..arguments.draft()?
        };
        let mut draft = scenario_file::over(scenario.as_deref(), typed)?;
        if let (None, None, Some(bug)) = (&draft.target, &draft.system, &draft.bug) {
            let owner = targets().into_iter().find(|info| info.bug(bug).is_some());
            draft.target = owner.map(|info| info.name);
        }
        let options = HuntOptions {
            method: Method::Hunt,
            duration: arguments.duration,
            runs,
            keep_going: arguments.keep_going,
            no_regressions: arguments.no_regressions,
            no_audit: arguments.no_audit,
            jobs: arguments.jobs,
            shard: arguments.shard,
            overrides: &arguments.overrides,
            storage: &arguments.storage,
            limits: &arguments.limits,
            simulator: Simulator::BUNDLED,
        };
        Ok(LabChoice {
            options,
            scenario,
            is_open: draft.lab.is_none() && !inside,
            draft,
        })
    }

    /// The hunt in the lab that is named, or else in the strongest that can have it.
    pub(super) fn first(&self) -> Result<HuntSetup<'a>, Failure> {
        // The target's usual lab says best what is wrong.
        self.in_first_of(&strongest_first())
            .map_or_else(|| self.setup(self.draft.clone()), Ok)
    }

    /// The lab to try if the system turns out not to run in this one. To see whether a lab works
    /// here takes seconds, so this is asked only then.
    pub(super) fn after(&self, lab: LabKind) -> Option<LabKind> {
        let labs = strongest_first();
        let place = labs
            .iter()
            .position(|it| *it == lab && !lab.is_simulated())?;
        Some(self.in_first_of(&labs[place + 1..])?.lab)
    }

    fn in_first_of(&self, labs: &[LabKind]) -> Option<HuntSetup<'a>> {
        labs.iter().filter(|_| self.is_open).find_map(|lab| {
            let mut draft = self.draft.clone();
            draft.lab = Some(lab.name().to_owned());
            self.setup(draft).ok().filter(|_| is_available(*lab))
        })
    }

    fn setup(&self, draft: Draft) -> Result<HuntSetup<'a>, Failure> {
        let info = info(&draft)?;
        let choices = setting_choices(&info);
        let promises = promises(&info);
        let mut setup = HuntSetup::new(self.options, self.scenario.clone(), draft, info, choices)?;
        setup.hunt.set_promises(promises);
        Ok(setup)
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
