//! How drafts and plans carry a [`Description`].
//!
//! Programs fill in `Draft`, `Plan` and `OwnSystem`, so these cannot gain fields. The rest of
//! `[system]` therefore travels as one of the target's settings, and files show it in its place.

use std::collections::BTreeMap;
use std::ops::Range;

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

/// The other top-level keys that plans and drafts have no field for.
const CARRIED: [&str; 4] = ["name", "secrets", "variables", "server"];

/// A file's `[system]`, and readers for its `[virtual]` if it has one, for the keys of [`CARRIED`],
/// and for its other keys.
type Parts<'a> = (
    Option<Description>,
    Option<Deserializer<'a>>,
    Deserializer<'a>,
    Deserializer<'a>,
);

pub(crate) fn read(text: &str) -> Result<Parts<'_>, Error> {
    let mut rest = DeTable::parse(text).map_err(|error| quoting(error, text))?;
    file_promise(rest.get_mut());
    let span = rest.span();
    let reader = |table| Deserializer::from(Spanned::new(span.clone(), table));
    let mut take = |name: &str| rest.get_mut().remove_entry(name);
    let carried = reader(CARRIED.into_iter().filter_map(&mut take).collect());
    let mut apart = |name| Some(reader(DeTable::from_iter([take(name)?])));
    let (system, virtual_lab) = (apart(SETTING).map(File::deserialize), apart(VIRTUAL));
    let system = system.transpose().map_err(|error| quoting(error, text))?;
    Ok((
        system.and_then(|it| it.system),
        virtual_lab,
        carried,
        rest.into(),
    ))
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

/// Lets the error show its line of `text`, but for what may be a secret there.
pub(crate) fn quoting(mut error: Error, text: &str) -> Error {
    let at = error.span().map_or(0, |span| span.start);
    let before = text.get(..at).unwrap_or_default();
    let start = before.rfind('\n').map_or(0, |end| end + 1);
    let line = text[start..].lines().next().unwrap_or_default();
    let mut shown = text.to_owned();
    for range in secret_parts(line, text) {
        // The same length keeps the error's position.
        let stars = "*".repeat(range.len());
        shown.replace_range(start + range.start..start + range.end, &stars);
    }
    error.set_input(Some(&shown));
    error
}

/// Where a line of `text` has the credentials of an address, or the value of a secret. The text
/// may be no TOML, so a name counts as a secret's if `${NAME}` occurs or `secrets` lists it.
fn secret_parts(line: &str, text: &str) -> Vec<Range<usize>> {
    if let Some((key, _)) = line.split_once('=') {
        let name = key.trim().trim_start_matches("variables.");
        let is_listed = |text: &str| {
            let list = text.split(']').next().unwrap_or_default();
            list.split(['"', '\'']).any(|word| word == name)
        };
        if text.contains(&format!("${{{name}}}")) || text.split("secrets").skip(1).any(is_listed) {
            return std::iter::once(key.len() + 1..line.len()).collect();
        }
    }
    let credentials = line.match_indices("://").filter_map(|(at, scheme)| {
        let start = at + scheme.len();
        let address = line[start..].split("://").next()?;
        Some(start..start + address.rfind('@')?)
    });
    credentials.collect()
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
