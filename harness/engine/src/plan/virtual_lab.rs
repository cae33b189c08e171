//! A plan's `[virtual]`: what a run in the virtual lab depends on besides its seed. A plan carries
//! it among its settings, since programs fill in plans and drafts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Plan, seed};
use crate::scenario::compat;

/// The lab's name, and that of the table and of the setting that holds it.
pub const VIRTUAL: &str = compat::VIRTUAL;

/// The table `[virtual]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Virtual {
    /// Decides, with the seed, the delays of calls and so the order of threads.
    #[serde(with = "seed")]
    pub interleaving: u64,
    /// The variables that a first run takes from its caller, besides the search paths.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub inherit: BTreeSet<String>,
    /// Where commands start, below the top of the project. The first run settles it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
    /// The environment of the programs.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// What the run of this plan was, once it is over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ran: Option<Fingerprint>,
}

/// The table `[virtual.ran]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Fingerprint {
    /// A hash of every call, its time, and the bytes that it wrote.
    pub digest: String,
    /// Whether a second run was the same; absent if there was none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeated: Option<bool>,
    /// The system calls that the supervisor does not know.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unknown_calls: BTreeSet<String>,
    /// The known differences from Linux that the run met.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub differences: BTreeSet<String>,
    /// The threads that were interrupted by their processor time.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub preempted: BTreeSet<String>,
    /// The version of Testimony.
    pub testimony: String,
    /// The release of Linux.
    pub kernel: String,
    /// The features of the processor that programs choose their code by.
    pub processor: String,
    /// The XXH64 of every program, library and other file that was read, by its path in the box.
    pub files: BTreeMap<String, String>,
}

impl Fingerprint {
    /// Only a run that was repeated is.
    pub fn is_repeatable(&self) -> bool {
        self.repeated == Some(true) && self.preempted.is_empty()
    }
}

#[derive(Default, Serialize, Deserialize)]
struct File {
    #[serde(rename = "virtual")]
    table: Virtual,
}

impl Virtual {
    /// Puts the `[virtual]` of the file with this `text`, if it has one, among the settings.
    pub(super) fn file(
        table: Option<toml::de::Deserializer<'_>>,
        text: &str,
        settings: &mut BTreeMap<String, String>,
    ) -> Result<(), toml::de::Error> {
        let file = table.map(File::deserialize).transpose();
        if let Some(file) = file.map_err(|error| compat::quoting(error, text))? {
            file.table.put(settings);
        }
        Ok(())
    }

    fn of(settings: &BTreeMap<String, String>) -> Self {
        let file = settings
            .get(VIRTUAL)
            .and_then(|text| File::deserialize(toml::de::Deserializer::parse(text).ok()?).ok());
        file.unwrap_or_default().table
    }

    fn put(self, settings: &mut BTreeMap<String, String>) {
        let text = toml::to_string(&File { table: self });
        settings.insert(
            VIRTUAL.to_owned(),
            text.expect("it is tables, words and numbers"),
        );
    }

    /// Leaves in `settings` what has a meaning in `lab`. A plan for real processes keeps the
    /// variables that its programs need, for a later search in the virtual lab.
    pub(super) fn fit(settings: &mut BTreeMap<String, String>, lab: &str) {
        let virtual_lab = Virtual::of(settings);
        settings.remove(VIRTUAL);
        match lab {
            VIRTUAL => virtual_lab.put(settings),
            _ if lab == "sim" || virtual_lab.inherit.is_empty() => {}
            _ => Virtual {
                inherit: virtual_lab.inherit,
                ..Virtual::default()
            }
            .put(settings),
        }
    }
}

impl Plan {
    /// Its `[virtual]`.
    pub fn virtual_lab(&self) -> Virtual {
        Virtual::of(&self.settings)
    }

    /// The plan with its `[virtual]` changed.
    #[must_use]
    pub fn with_virtual_lab(&self, change: impl FnOnce(&mut Virtual)) -> Plan {
        let (mut plan, mut virtual_lab) = (self.clone(), self.virtual_lab());
        change(&mut virtual_lab);
        virtual_lab.put(&mut plan.settings);
        plan
    }

    /// The plan with another interleaving, which has not run yet.
    #[must_use]
    pub fn interleaved(&self, interleaving: u64) -> Plan {
        self.with_virtual_lab(|virtual_lab| {
            if virtual_lab.interleaving != interleaving {
                (virtual_lab.interleaving, virtual_lab.ran) = (interleaving, None);
            }
        })
    }

    /// The plan that heals `end` after its clients began, and is the same until then.
    #[must_use]
    pub fn until(&self, end: Duration) -> Plan {
        let mut plan = self.clone();
        let time = end
            .saturating_sub(self.warm_up)
            .max(Duration::from_millis(1));
        plan.time = time.min(self.time);
        plan.injections.retain(|injection| injection.at < time);
        for injection in &mut plan.injections {
            injection.duration = injection.duration.min(time - injection.at);
        }
        if let Some(script) = &mut plan.script {
            script.calls.retain(|call| call.at < end);
        }
        plan
    }
}

pub use {Fingerprint as Stamp, Virtual as Boxed};

impl Plan {
    /// The released name of [`Plan::virtual_lab`].
    pub fn boxed(&self) -> Virtual {
        self.virtual_lab()
    }

    /// The released name of [`Plan::with_virtual_lab`].
    pub fn with_boxed(&self, change: impl FnOnce(&mut Virtual)) -> Plan {
        self.with_virtual_lab(change)
    }
}
