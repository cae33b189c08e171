//! Every field has its row, and every row does what it says.

use std::collections::BTreeSet;

use serde::de::value::Error;
use serde::de::{Error as _, Visitor};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};

use super::rows;
use crate::plan::draft::Draft;
use crate::plan::{Scenario, ScenarioKeys};

/// Learns the fields of a struct from its `Deserialize`.
struct FieldNames<'a>(&'a mut &'static [&'static str]);

impl<'de> Deserializer<'de> for FieldNames<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("no value"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        *self.0 = fields;
        self.deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

fn draft(text: &str) -> Draft {
    Draft::from_toml(text).expect(text)
}

#[test]
fn every_field_of_the_newer_keys_has_a_row_with_an_overlay() {
    let mut fields: &[&str] = &[];
    ScenarioKeys::deserialize(FieldNames(&mut fields)).unwrap_err();
    let names = ScenarioKeys::NAMES.iter().chain(&["system"]);
    assert_eq!(BTreeSet::from_iter(fields), BTreeSet::from_iter(names));
}

#[test]
fn an_overlay_keeps_the_keys_of_both_scenarios() {
    let below = draft("value_size = 100\nfindings.crash = false\nvariables = { A = 1, B = 1 }");
    let over = draft("require_recovery = '5s'\nfindings.stall = false\nvariables.B = 2");
    let both = "value_size = 100\nrequire_recovery = '5s'\nvariables = { A = 1, B = 2 }\n\
                findings = { crash = false, stall = false }";
    assert_eq!(below.overlay(over), draft(both));
}

#[test]
fn no_key_is_lost_above_or_below_another() {
    let other = Draft::from(Scenario {
        keys: ScenarioKeys {
            name: Some("other".to_owned()),
            ..ScenarioKeys::default()
        },
        ..Scenario::default()
    });
    let by_their_keys = ["findings.", "hunt.", "sim."];
    for row in rows().filter(|row| row.name != "name") {
        let is_in_table = |table: &&str| row.name.starts_with(table);
        if !row.is_top_level() && row.overlay.is_none() && !by_their_keys.iter().any(is_in_table) {
            continue;
        }
        let line = format!("{} = {}", row.name, row.example);
        let both = draft(&format!("name = 'other'\n{line}"));
        assert_eq!(draft(&line).overlay(other.clone()), both, "{line}");
        assert_eq!(other.clone().overlay(draft(&line)), both, "{line}");
    }
}

#[test]
fn an_overlay_keeps_a_hidden_table_that_cannot_be_read() {
    let mut broken = Draft::default();
    broken
        .settings
        .insert("scenario keys".to_owned(), "=".to_owned());
    let both = Scenario::of(broken.overlay(draft("value_size = 100")));
    assert!(both.check_readable().is_err());
}
