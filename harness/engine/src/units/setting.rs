//! The text of a target's setting, which may be written as a whole number or a truth value.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer};

pub(crate) struct SettingText(String);

impl From<SettingText> for String {
    fn from(SettingText(text): SettingText) -> Self {
        text
    }
}

/// Reads a table of settings.
pub(crate) fn table<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, String>, D::Error> {
    let table = BTreeMap::<String, SettingText>::deserialize(deserializer)?;
    let texts = table.into_iter().map(|(name, value)| (name, value.into()));
    Ok(texts.collect())
}

impl<'de> Deserialize<'de> for SettingText {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(SettingVisitor)
    }
}

/// Reads a setting as text. It refuses a float, because the version 3.10 would become "3.1".
struct SettingVisitor;

impl Visitor<'_> for SettingVisitor {
    type Value = SettingText;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a string")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<SettingText, E> {
        Ok(SettingText(text.to_owned()))
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<SettingText, E> {
        Ok(SettingText(number.to_string()))
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<SettingText, E> {
        Ok(SettingText(number.to_string()))
    }

    fn visit_bool<E: Error>(self, truth: bool) -> Result<SettingText, E> {
        Ok(SettingText(truth.to_string()))
    }
}
