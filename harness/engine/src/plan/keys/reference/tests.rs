//! The schema has the keys and the types that the parser has.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::schema::scenario_schema;
use crate::plan::Scenario;

/// A scenario for each place that the schema knows, with `@` for the value there, and the schemas
/// of which that value has to fit one.
type Places = BTreeMap<String, Vec<Value>>;

fn schema() -> Value {
    serde_json::from_str(&scenario_schema()).unwrap()
}

fn places() -> Places {
    let mut root = schema();
    let mut places = Places::new();
    for (key, schema) in root["properties"].take().as_object().unwrap() {
        gather(&mut root, schema, &format!("{key} = @"), &mut places);
    }
    places
}

fn gather(root: &mut Value, schema: &Value, place: &str, places: &mut Places) {
    if let Some(link) = schema["$ref"].as_str() {
        // All requests share one definition, so it is taken out and visited only once.
        let definition = root.pointer_mut(&link[1..]).unwrap().take();
        return gather(root, &definition, place, places);
    }
    if let Some(choices) = schema["anyOf"].as_array() {
        for choice in choices {
            gather(root, choice, place, places);
        }
        return;
    }

    places
        .entry(place.to_owned())
        .or_default()
        .push(schema.clone());
    for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
        gather(
            root,
            inner,
            &place.replace('@', &format!("{{ {key} = @ }}")),
            places,
        );
    }
    for (keyword, value) in [("items", "[@]"), ("additionalProperties", "{ n1 = @ }")] {
        if schema[keyword].is_object() {
            gather(root, &schema[keyword], &place.replace('@', value), places);
        }
    }
}

fn refusal(place: &str, value: &str) -> Option<String> {
    let error = Scenario::from_toml(&place.replace('@', value)).err()?;
    error.to_string().lines().last().map(str::to_owned)
}

#[test]
fn the_schema_allows_every_type_that_the_parser_takes() {
    let mut taken = 0;
    let mut refused = Vec::new();
    let mut places = places();
    // The parser reads `promise` as a setting of any type, and a plan then takes only its words.
    places.remove("promise = @");
    for (place, schemas) in places {
        for (value, types) in [
            ("true", &["boolean"][..]),
            ("200", &["integer", "number"]),
            ("0.5", &["number"]),
            ("'0'", &["string"]),
            ("'/a'", &["string"]),
            ("{}", &["object"]),
            // Serde also reads a list as the fields of a struct, which no page offers.
            ("['a']", &["array", "object"]),
        ] {
            // A table with only this key may lack a required one.
            if refusal(&place, value).is_some_and(|why| !why.starts_with("missing field")) {
                continue;
            }
            taken += 1;
            let mut allowed = schemas.iter().map(|schema| schema["type"].as_str());
            if !allowed.any(|name| name.is_none_or(|name| types.contains(&name))) {
                refused.push(place.replace('@', value));
            }
        }
    }
    assert!(taken > 300 && refused.is_empty(), "{taken} {refused:#?}");
}

#[test]
fn the_schema_has_every_key_and_word_that_the_parser_offers() {
    let mut missing = BTreeSet::new();
    for (place, schemas) in places() {
        let why = refusal(&place, "{ unheard-of = 1 }").unwrap_or_default();
        let Some((_, offered)) = why.split_once("`unheard-of`, expected") else {
            continue;
        };
        for name in offered.split('`').skip(1).step_by(2) {
            let is_known = schemas
                .iter()
                .any(|schema| match schema["enum"].as_array() {
                    Some(words) => words.contains(&name.into()),
                    None => schema["type"].is_null() || schema["properties"].get(name).is_some(),
                });
            if !is_known {
                missing.insert(place.replace('@', name));
            }
        }
    }

    // Three tables share one struct, and a plan with one of these keys is refused later.
    let misplaced = [
        "system = { first = clients }",
        "system = { first = image }",
        "system = { first = nodes }",
        "system = { roles = { n1 = image } }",
        "system = { upgrade = clients }",
        "system = { upgrade = nodes }",
    ];
    assert_eq!(missing, misplaced.map(str::to_owned).into());
}

#[test]
fn a_description_names_the_page_in_place_of_a_link() {
    assert_eq!(
        schema()["properties"]["bug"]["description"],
        "A planted bug. See `testimony manual bugs`.\n\nExample: `bug = \"local-reads\"`"
    );
}
