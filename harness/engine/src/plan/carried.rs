//! The keys of a scenario that [`Plan`] has no field for: `name`, `secrets`, `[variables]` and
//! `[server]`. Programs fill in plans and drafts, so these travel as one setting, and files show
//! them in their place.

mod server;
mod variables;

use std::collections::BTreeMap;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use super::Plan;
use super::virtual_lab::VIRTUAL;
use crate::scenario::compat;
use server::Server;
pub use server::ServerProgram;
use variables::Variables;

/// The setting that holds these keys.
pub(super) const SETTING: &str = "scenario";
/// A name is a part of headlines.
const NAME_MAX: usize = 80;

type Settings = BTreeMap<String, String>;

/// Whether a setting only carries tables of the plan's file, and means nothing to a target.
pub fn is_carried(setting: &str) -> bool {
    [SETTING, VIRTUAL, compat::SETTING].contains(&setting)
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Carried {
    #[serde(deserialize_with = "name")]
    name: Option<String>,
    #[serde(
        skip_serializing_if = "Vec::is_empty",
        deserialize_with = "variables::names"
    )]
    secrets: Vec<String>,
    #[serde(skip_serializing_if = "Variables::is_empty")]
    variables: Variables,
    server: Option<Server>,
}

impl Carried {
    /// Puts these keys of the file with this `text` among the settings.
    pub(super) fn file(
        keys: toml::de::Deserializer<'_>,
        text: &str,
        settings: &mut Settings,
    ) -> Result<(), toml::de::Error> {
        let carried = Carried::deserialize(keys).map_err(|error| compat::quoting(error, text))?;
        carried.put(settings);
        Ok(())
    }

    /// Takes them out of the settings, as the lines before and after the other keys of a file.
    pub(super) fn take_text(settings: &mut Settings) -> (String, String) {
        let text = settings.remove(SETTING).unwrap_or_default();
        let tables = match text.starts_with('[') {
            true => 0,
            false => text.find("\n[").unwrap_or(text.len()),
        };
        let (keys, tables) = text.split_at(tables);
        let gap = if tables.starts_with('[') { "\n" } else { "" };
        (keys.to_owned(), format!("{gap}{tables}"))
    }

    fn of(settings: &Settings) -> Self {
        let read =
            |text: &String| Carried::deserialize(toml::de::Deserializer::parse(text).ok()?).ok();
        settings.get(SETTING).and_then(read).unwrap_or_default()
    }

    fn change(settings: &mut Settings, change: impl FnOnce(&mut Carried)) {
        let mut carried = Carried::of(settings);
        change(&mut carried);
        carried.put(settings);
    }

    fn put(self, settings: &mut Settings) {
        settings.remove(SETTING);
        if self != Carried::default() {
            let text = toml::to_string(&self).expect("it is tables and words");
            settings.insert(SETTING.to_owned(), text);
        }
    }
}

impl Plan {
    /// The scenario's `name`, if it has one.
    pub fn name(&self) -> Option<String> {
        Carried::of(&self.settings).name
    }

    /// What to call the system under test: the scenario's `name`, or else the target.
    pub fn system_name(&self) -> String {
        self.name().unwrap_or_else(|| self.target.clone())
    }
}

fn name<'de, D: Deserializer<'de>>(from: D) -> Result<Option<String>, D::Error> {
    let name = String::deserialize(from)?;
    let is_line = !name.trim().is_empty() && !name.contains(char::is_control);
    match is_line && name.chars().count() <= NAME_MAX {
        true => Ok(Some(name)),
        false => Err(D::Error::custom(format!(
            "a name is one line of 1 to {NAME_MAX} characters"
        ))),
    }
}
