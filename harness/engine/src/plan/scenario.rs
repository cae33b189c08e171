//! The typed form of a draft, which the engine resolves and a hunt draws from.

use super::TargetInfo;
use super::draft::Draft;
use super::spec::keys::{ScenarioKeys, Server};
use super::virtual_lab::Virtual;
use crate::fault::DeclaredFaults;
use crate::scenario::Description;

/// A [`Draft`] together with all that its file says and that `Draft` has no field for.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Scenario {
    /// The keys of the first release. Its `system` is always `None`, and its `settings` hide no
    /// table that can be read.
    pub(crate) draft: Draft,
    pub(crate) keys: ScenarioKeys,
    /// The whole `[system]`.
    pub(crate) system: Option<Description>,
    /// The table `[virtual]` as it was written.
    pub(crate) virtual_lab: Option<Virtual>,
    /// The declared faults that the nemesis names one by one.
    pub(crate) chosen_faults: Vec<String>,
}

impl Scenario {
    /// This scenario, with each key that `over` sets in place of its own.
    pub(super) fn overlay(mut self, over: Scenario) -> Scenario {
        self.draft.forget_outdated_level(&over.draft);
        let target = |draft: &Draft| Some(draft.target.as_ref()?.split(':').next()?.to_owned());
        if self.draft.differs_from(&over.draft, target) {
            self.keys.server = Server::default();
        }
        if over.draft.nemesis.is_some() || !over.chosen_faults.is_empty() {
            self.chosen_faults = over.chosen_faults;
        }
        self.keys.overlay(&over.keys);
        Scenario {
            draft: self.draft.overlay_fields(over.draft),
            keys: self.keys,
            system: over.system.or(self.system),
            virtual_lab: over.virtual_lab.or(self.virtual_lab),
            chosen_faults: self.chosen_faults,
        }
    }

    pub(crate) fn declared_faults(&self) -> DeclaredFaults {
        let services = self.keys.service_names(self.system.as_ref());
        DeclaredFaults::new(&self.keys.own_test, self.draft.external.as_ref())
            .with_services(services)
    }

    /// Adds the declared faults and workload to those that the target offers, and chooses that
    /// workload.
    pub(crate) fn register_custom_faults_and_workload(&mut self, target: &mut TargetInfo) {
        let kinds = self.declared_faults().kinds();
        target.faults.extend(&kinds);
        for profile in target
            .mode_profiles
            .values_mut()
            .chain([&mut target.profile])
        {
            if let Some(chosen) = &mut profile.nemesis.kinds {
                chosen.extend(&kinds);
            }
        }
        if let Some(workload) = &self.keys.own_test.workload {
            let drawn = self.draft.workload.get_or_insert_default();
            let kind = *drawn
                .name
                .get_or_insert(workload.kind().unwrap_or_default());
            drawn.mix.get_or_insert(kind.default_mix());
            target.models = vec![kind.model()];
            target.workloads = vec![kind];
        }
    }
}
