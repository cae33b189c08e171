//! Accessors, kept for compatibility, for the data that a plan stores among its `settings`. New
//! code uses [`RunSpec`].

use testimony_core::{Header, Level, Promise, Property};

use super::{SYSTEM, description, property, put_description, table};
use crate::plan::Plan;
use crate::plan::draft::Draft;
use crate::plan::spec::RunSpec;
use crate::plan::virtual_lab::Virtual;
use crate::scenario::Description;

/// The released names of [`virtual_lab`](crate::plan::virtual_lab).
pub mod boxed {
    pub use crate::plan::virtual_lab::{Fingerprint as Stamp, Virtual as Boxed};

    /// The name of the virtual lab, of its table, and of the setting that holds the table.
    pub const VIRTUAL: &str = crate::labs::LabKind::Virtual.name();
}

/// The settings of a plan with a transactional workload.
pub mod isolation {
    /// The setting that names what the database is asked for, in the database's own words.
    pub const ISOLATION: &str = "isolation";
    /// The setting that names the level that the history must keep.
    pub const LEVEL: &str = "level";

    /// Whether a setting is [`ISOLATION`] or [`LEVEL`], which no target lists among its own.
    pub fn is_setting(name: &str) -> bool {
        [ISOLATION, LEVEL].contains(&name)
    }
}

/// The setting of a plan whose system promises less than linearizability.
pub mod promise {
    /// The setting that names the promise. No target lists it among its own.
    pub const PROMISE: &str = "promise";
}

impl Draft {
    /// The whole `[system]`, of which `system` is a part.
    pub fn description(&self) -> Option<Description> {
        description(self.system.as_ref(), &self.settings).ok()?
    }

    /// Replaces the whole `[system]`.
    pub fn describe(&mut self, description: Description) {
        self.settings.remove(SYSTEM);
        self.system = Some(put_description(description, &mut self.settings));
    }
}

impl Plan {
    /// The plan's whole `[system]` table; see [`RunSpec::description`].
    pub fn description(&self) -> Option<Description> {
        description(self.system.as_ref(), &self.settings).ok()?
    }

    /// The plan's `[virtual]` table; see [`RunSpec::virtual_lab`].
    pub fn boxed(&self) -> Virtual {
        table(&self.settings, boxed::VIRTUAL).unwrap_or_default()
    }

    /// A copy of the plan with its `[virtual]` table changed; see [`RunSpec::with_virtual_lab`].
    #[must_use]
    pub fn with_boxed(&self, change: impl FnOnce(&mut Virtual)) -> Plan {
        RunSpec::of(self).with_virtual_lab(change).plan
    }

    /// A copy of the plan with another order of threads; see [`RunSpec::interleaved`].
    #[must_use]
    pub fn interleaved(&self, interleaving: u64) -> Plan {
        RunSpec::of(self).interleaved(interleaving).plan
    }

    /// The isolation that the database is asked for; see [`RunSpec::isolation`].
    pub fn isolation(&self) -> Option<&str> {
        self.settings.get(isolation::ISOLATION).map(String::as_str)
    }

    /// The level of a transactional workload: strict serializable unless the plan names another.
    pub fn level(&self) -> Option<Level> {
        match property(self).unwrap_or_else(|_| super::strongest(self)) {
            Property::Isolation(level) => level,
            _ => None,
        }
    }

    /// The system's promise, if it is weaker than linearizability.
    pub fn promise(&self) -> Option<Promise> {
        super::promise(self).ok()?.and_then(Promise::if_weaker)
    }

    /// Adds the isolation level of a transactional workload to a history's header.
    /// [`RunSpec::describe`] also adds a promise.
    pub fn describe_transactions(&self, header: &mut Header) {
        if self.workload.name.is_transactional() {
            RunSpec::of(self).describe(header);
        }
    }
}
