//! How drafts and plans carry a [`Description`].
//!
//! Programs fill in `Draft`, `Plan` and `OwnSystem`, so these cannot gain fields. The rest of
//! `[system]` therefore travels as one of the target's settings, and files show it in its place.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer, Error};

use super::OwnSystem;
use super::description::Description;

/// The setting that holds what [`OwnSystem`] has no field for.
pub const SETTING: &str = "system";

/// The table, and the setting, that says what a run in the virtual lab depends on.
pub(crate) const VIRTUAL: &str = "virtual";

type Settings = BTreeMap<String, String>;

#[derive(Serialize, Deserialize)]
struct File {
    system: Option<Description>,
}

/// A file's `[system]`, a reader for its `[virtual]` if it has one, and one for its other keys.
type Parts<'a> = (
    Option<Description>,
    Option<Deserializer<'a>>,
    Deserializer<'a>,
);

pub(crate) fn read(text: &str) -> Result<Parts<'_>, Error> {
    let mut rest = DeTable::parse(text)?;
    file_promise(rest.get_mut());
    let mut apart = |name: &str| {
        let table = DeTable::from_iter([rest.get_mut().remove_entry(name)?]);
        Some(Deserializer::from(Spanned::new(rest.span(), table)))
    };
    let (system, boxed) = (apart(SETTING).map(File::deserialize), apart(VIRTUAL));
    let system = system.transpose().map_err(|error| quoting(error, text))?;
    Ok((system.and_then(|file| file.system), boxed, rest.into()))
}

/// A scenario's `promise` has no field either, so it is read as if it stood under `[settings]`.
fn file_promise(file: &mut DeTable<'_>) {
    let Some((name, promise)) = file.remove_entry("promise") else {
        return;
    };
    let none = Spanned::new(name.span(), DeValue::Table(DeTable::new()));
    let settings = file
        .entry(Spanned::new(name.span(), "settings".into()))
        .or_insert(none);
    if let DeValue::Table(settings) = settings.get_mut() {
        settings.insert(name, promise);
    }
}

/// Lets the error show its line of `text`.
pub(crate) fn quoting(mut error: Error, text: &str) -> Error {
    error.set_input(Some(text));
    error
}

/// The `[system]` of a file.
pub(crate) fn write(description: Description) -> String {
    let system = Some(description);
    toml::to_string(&File { system }).expect("a description is tables, words and numbers")
}

pub(crate) fn pack(mut description: Description, settings: &mut Settings) -> OwnSystem {
    let system = description.take_system();
    if description != Description::default() {
        settings.insert(SETTING.to_owned(), write(description));
    }
    system
}

/// `None` without a system, or if a person has written nonsense into the setting.
pub(crate) fn unpack(system: Option<&OwnSystem>, settings: &Settings) -> Option<Description> {
    let rest = match settings.get(SETTING) {
        Some(text) => read(text).ok()?.0?,
        None => Description::default(),
    };
    Some(rest.with_system(system?.clone()))
}
