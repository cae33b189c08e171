//! Every field has its row, and every row does what it says.

use super::row::KeyRow;
use super::rows;
use super::shape::{ValueShape, names};
use crate::plan::Scenario;
use crate::plan::SharedKeys;

fn draft(text: &str) -> Scenario {
    Scenario::from_toml(text).expect(text)
}

#[test]
fn every_field_has_a_row() {
    for field in [names::<Scenario>(), names::<SharedKeys>()].concat() {
        assert!(rows().any(|row| row.name == field), "{field}");
    }
}

#[test]
fn every_key_has_a_meaning() {
    for row in rows() {
        assert!(!row.meaning.is_empty(), "{}", row.name);
    }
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
    let other = draft("name = 'other'");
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

/// A line that gives a row's key this value, in the first of its tables.
fn line_of(row: &KeyRow, value: &str) -> String {
    let parts = row.name.split('.');
    let mut path = Vec::from_iter(parts.filter_map(|part| part.split('|').next()));
    match path[..] {
        ["triggers", key] => return format!("triggers = [{{ {key} = {value} }}]"),
        ["system", "http", _] => path.insert(2, "read"),
        ["system", "faults" | "roles" | "services", _] => path.insert(2, "mine"),
        _ => {}
    }
    format!("{} = {value}", path.join("."))
}

fn refusal(text: &str) -> String {
    let error = Scenario::from_toml(text).err();
    let error = error.map(|error| error.to_string()).unwrap_or_default();
    error.lines().last().unwrap_or_default().to_owned()
}

#[test]
fn every_example_is_a_value_of_its_key() {
    for row in rows() {
        let line = line_of(row, row.example);
        let refusal = refusal(&line);
        // A table with only this key may lack a required one.
        let is_incomplete = refusal.starts_with("missing field");
        assert!(refusal.is_empty() || is_incomplete, "{line}: {refusal}");
    }
}

#[test]
fn a_value_of_the_wrong_type_is_told_what_to_write() {
    let mut silent = Vec::new();
    for row in rows() {
        let wrong = if matches!(row.shape, ValueShape::Number) {
            "[[]]"
        } else {
            "1.5"
        };
        let refusal = refusal(&line_of(row, wrong));
        if !refusal.contains("write") && !refusal.contains("like") {
            silent.push(format!("{}: {refusal}", row.name));
        }
    }
    assert!(silent.is_empty(), "{silent:#?}");
}

#[test]
fn a_mistaken_key_is_told_where_it_belongs() {
    for (text, expected) in [
        (
            "workload = 'kv'",
            r#"a table: write it like `workload = { name = "kv" }`"#,
        ),
        (
            "nodes = 'three'",
            "a whole number: write it like `nodes = 3`",
        ),
        (
            "system.ready = '/up'",
            r#"like `ready = { path = "/health" }`"#,
        ),
        (
            "nemesis.weights.halves = 'x'",
            "like `weights = { kill-one = 3 }`",
        ),
        (
            "[system.ready]\nstatus = 200",
            r#"add one like `path = "/health"`"#,
        ),
        ("failover = '1s'", "write `hunt.failover`"),
        ("[services.store]", "or `system.services`"),
        ("[workload]\ntime = '1s'", "write it above the first table"),
        ("value_sise = 100", "`value_size`"),
    ] {
        let refusal = refusal(text);
        assert!(refusal.contains(expected), "{text}: {refusal}");
    }
}
