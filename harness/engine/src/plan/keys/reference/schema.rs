//! The JSON schema of a scenario.
//!
//! It knows the keys and their types. Limits, required keys and the rules between keys are left to
//! the program, whose errors say more.

use serde_json::{Map, Value, json};

use crate::plan::keys::row::KeyRow;
use crate::plan::keys::rows_in;
use crate::plan::keys::shape::ValueShape;

/// The text of the JSON schema with which editors complete, explain and check a scenario.
pub fn scenario_schema() -> String {
    let mut definitions = Map::new();
    let mut schema = table_schema("", &mut definitions);
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["title"] = json!(concat!(
        "A scenario of Testimony ",
        env!("CARGO_PKG_VERSION")
    ));
    schema["definitions"] = definitions.into();
    format!("{schema:#}\n")
}

/// The schema of a table whose keys have rows.
fn table_schema(table: &str, definitions: &mut Map<String, Value>) -> Value {
    let mut properties = Map::new();
    for row in rows_in(table) {
        let mut schema = value_schema(row.shape, row, definitions);
        schema["description"] = description(row).into();
        properties.insert(row.key().to_owned(), schema);
    }
    object_with_only(properties)
}

/// Translates the type of a configuration value into JSON Schema.
///
/// `row` is the key that holds the value. A nested table is added to `definitions`, and its schema
/// is a `$ref` to that entry.
fn value_schema(shape: ValueShape, row: &KeyRow, definitions: &mut Map<String, Value>) -> Value {
    match shape {
        ValueShape::Any => json!({}),
        ValueShape::Boolean => json!({ "type": "boolean" }),
        ValueShape::Integer => json!({ "type": "integer" }),
        ValueShape::Number => json!({ "type": "number" }),
        // A span is a duration such as "2s". `Spans` also allows a range such as "1s..3s".
        ValueShape::Text | ValueShape::Span | ValueShape::Spans => json!({ "type": "string" }),
        ValueShape::Word(words) => json!({ "type": "string", "enum": words() }),
        ValueShape::List(item) => {
            json!({ "type": "array", "items": value_schema(*item, row, definitions) })
        }
        ValueShape::Either(shapes) => {
            let schemas = shapes
                .iter()
                .map(|shape| value_schema(*shape, row, definitions));
            json!({ "anyOf": schemas.collect::<Value>() })
        }
        ValueShape::Table => define_table(row.name, definitions),
        // This table has the same keys as the one named `table`, so they share a definition.
        ValueShape::TableLike(table) => define_table(table, definitions),
        ValueShape::Fields(fields) => {
            let mut properties = Map::new();
            for &(name, shape) in fields {
                properties.insert(name.to_owned(), value_schema(shape, row, definitions));
            }
            object_with_only(properties)
        }
        // A `Map` allows any key, and a `MapOf` allows only the given names.
        ValueShape::Map(value) => {
            let value = value_schema(*value, row, definitions);
            json!({ "type": "object", "additionalProperties": value })
        }
        ValueShape::MapOf(names, value) => {
            let value = value_schema(*value, row, definitions);
            let properties = names()
                .into_iter()
                .map(|name| (name.to_owned(), value.clone()));
            object_with_only(properties.collect())
        }
    }
}

/// Adds a table to the definitions, and returns a reference to it.
fn define_table(table: &str, definitions: &mut Map<String, Value>) -> Value {
    let schema = table_schema(table, definitions);
    definitions.insert(table.to_owned(), schema);
    json!({ "$ref": format!("#/definitions/{table}") })
}

fn object_with_only(properties: Map<String, Value>) -> Value {
    let properties = Value::Object(properties);
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}

fn description(row: &KeyRow) -> String {
    let mut text = without_links(&row.explanation());
    if row.is_recorded {
        return format!("Testimony writes this key into plans. {text}");
    }
    if let Some(default) = row.default_sentence() {
        text += &format!("\n\n{default}");
    }
    format!("{text}\n\nExample: `{}`", row.line())
}

/// An editor cannot follow a link into the manual, so the text names the pages' commands instead.
fn without_links(mut markdown: &str) -> String {
    let mut text = String::new();
    let mut commands = Vec::new();
    while let Some((head, tail)) = markdown.split_once("](")
        && let Some((before, label)) = head.rsplit_once('[')
        && let Some((link, rest)) = tail.split_once(')')
    {
        text.extend([before, label]);
        let file = link.rsplit('/').next().unwrap_or(link);
        if let Some((page, _)) = file.split_once(".md") {
            commands.push(format!("`testimony manual {page}`"));
        }
        markdown = rest;
    }
    text += markdown;

    commands.dedup();
    if commands.is_empty() {
        return text;
    }
    format!("{text} See {}.", commands.join(" and "))
}
