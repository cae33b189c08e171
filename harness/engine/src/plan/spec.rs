//! The typed form of a plan, which the harness works with.

mod abilities;
pub(super) mod compose;
pub(super) mod hunt_keys;
pub(super) mod keys;
pub(super) mod known;
pub(super) mod own_test;
mod services;
pub(super) mod tempo;
mod triggers;
mod variables;

use std::ops::Deref;

use testimony_core::{Header, Property};

use super::Plan;
use super::virtual_lab::{Behaviours, Virtual};
use crate::scenario::Description;
use keys::ScenarioKeys;

/// A [`Plan`] together with all that its file says and that `Plan` has no field for.
///
/// It is made with `RunSpec::try_from(&plan)`, and dereferences to that plan. The methods that
/// change it keep the two in step, so [`into_plan`](Self::into_plan) loses nothing.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct RunSpec {
    pub(super) plan: Plan,
    pub(super) property: Property,
    pub(super) isolation: Option<String>,
    pub(super) system: Option<Description>,
    pub(super) virtual_lab: Virtual,
    pub(super) keys: ScenarioKeys,
}

impl Deref for RunSpec {
    type Target = Plan;

    fn deref(&self) -> &Plan {
        &self.plan
    }
}

impl RunSpec {
    /// The plan, for a function that takes one.
    pub fn into_plan(self) -> Plan {
        self.plan
    }

    /// The property that the history must satisfy. The level of a transactional workload is always
    /// present.
    pub fn property(&self) -> Property {
        self.property
    }

    /// The isolation that the database is asked for, in its own words.
    pub fn isolation(&self) -> Option<&str> {
        self.isolation.as_deref()
    }

    /// The whole `[system]`, of which [`Plan::system`] is a part.
    pub fn description(&self) -> Option<&Description> {
        self.system.as_ref()
    }

    /// The table `[virtual]`.
    pub fn virtual_lab(&self) -> &Virtual {
        &self.virtual_lab
    }

    /// The behaviours of this plan's run. A stored plan of the virtual lab keeps its own.
    #[doc(hidden)]
    pub fn behaviours(&self) -> Behaviours {
        if self.lab_kind().row().has_interleavings {
            Behaviours::of_virtual_lab(&self.virtual_lab)
        } else {
            Behaviours::latest()
        }
    }

    /// Whether the run writes `ending.json`, lowers its load on an overloaded cluster, and repeats
    /// failed final reads at their node. Only a virtual plan from before 0.1.4 does not; see
    /// [`Virtual::ending`].
    #[doc(hidden)]
    pub fn has_whole_ending(&self) -> bool {
        self.behaviours().has_whole_ending
    }

    /// The scenario's keys and tables for which [`Plan`] has no field.
    pub fn keys(&self) -> &ScenarioKeys {
        &self.keys
    }

    /// The name of the system under test: the scenario's `name`, or else the target.
    pub fn system_name(&self) -> &str {
        self.keys.name.as_ref().unwrap_or(&self.target)
    }

    /// The same run with another interleaving, which has not run yet.
    #[must_use]
    pub fn interleaved(&self, interleaving: u64) -> RunSpec {
        self.with_virtual_lab(|settings| {
            if settings.interleaving != interleaving {
                settings.interleaving = interleaving;
                settings.ran = None;
            }
        })
    }

    /// Adds what the checker must know to the header of this run's history.
    pub fn describe(&self, header: &mut Header) {
        match self.property {
            Property::Promise(promise) => header.set_promise(promise),
            Property::Isolation(Some(level)) => header.set_level(level),
            _ => {}
        }
        (self.workload.name.row().describe)(header);
    }
}
