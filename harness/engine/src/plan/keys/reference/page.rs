//! Writes the manual's page of keys from the rows. Only its introduction is written by hand.

use std::{env, fs};

use crate::plan::keys::row::KeyRow;
use crate::plan::keys::shape::ValueShape;
use crate::plan::keys::{rows, rows_in};

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../docs/reference/scenario-keys.md"
);

const TOP_LEVEL: &str = "## Top level

These keys stand above the first table. In the labs that run in real time, a run
[raises](../how-it-works/timing.md#limits-follow-the-first-start) `verify_timeout`, `start_wait`,
`recovery` and `final_reads` if its nodes were slow to start.";

const RECORDED: &str = "## Keys that Testimony writes

A run's `plan.toml` may also have these keys, so that it replays as it ran. A scenario needs none of
them, and a plan that was stored without one replays unchanged.";

/// The most words that are listed as a key's type. The key's meaning links to a longer list.
const WORDS_MAX: usize = 7;

fn sections() -> Vec<String> {
    let tables = rows().filter(|row| is_table(row));
    let (mut of_system, others): (Vec<_>, Vec<_>) =
        tables.partition(|table| table.name.starts_with("system"));
    of_system.sort_by_key(|table| !table.is_top_level());

    let mut blocks: Vec<_> = of_system.into_iter().flat_map(section).collect();
    blocks.push(TOP_LEVEL.to_owned());
    blocks.extend(users_keys("").map(entry));
    blocks.extend(others.into_iter().flat_map(section));
    blocks.push(RECORDED.to_owned());
    blocks.extend(rows().filter(|row| row.is_recorded).map(entry));
    blocks
}

fn is_table(row: &KeyRow) -> bool {
    rows_in(row.name).next().is_some()
}

fn users_keys(table: &str) -> impl Iterator<Item = &'static KeyRow> {
    rows_in(table).filter(|row| !row.is_recorded && !is_table(row))
}

fn section(table: &KeyRow) -> Vec<String> {
    let name = full_name(table);
    let mut head = format!("## `{name}`\n\n{}", table.explanation());
    if let ValueShape::MapOf(names, _) = table.shape {
        head += &format!(" `NAME` is {}.", listed(&quoted(names()), "or"));
    }

    // A key of several tables is explained under the first.
    let (own, shared): (Vec<_>, Vec<_>) =
        users_keys(table.name).partition(|row| first_table(row) == table.name);
    if let Some(first) = shared.first() {
        let keys = listed(&quoted(shared.iter().map(|row| row.key())), "and");
        head += &format!(" It has {keys} as in `{}`.", first_table(first));
    }

    let mut blocks = vec![head];
    blocks.extend(own.into_iter().map(entry));
    blocks
}

fn entry(row: &KeyRow) -> String {
    let mut facts = type_name(row.shape);
    facts[..1].make_ascii_uppercase();
    let lists_its_values = match row.shape {
        ValueShape::Boolean => true,
        ValueShape::Word(words) => words().len() <= WORDS_MAX,
        _ => false,
    };
    let default_is_example = row.default.trim_matches('`') == row.example;
    if !lists_its_values && !default_is_example {
        facts += &format!(": `{}`", row.line());
    }
    facts += ".";
    if let Some(default) = row.default_sentence() {
        facts += &format!(" {default}");
    }
    format!(
        "### `{}`\n\n{}\n\n{facts}",
        full_name(row),
        row.explanation()
    )
}

fn first_table(row: &KeyRow) -> &'static str {
    let (tables, _) = row.name.rsplit_once('.').unwrap_or_default();
    tables.split('|').next().unwrap_or(tables)
}

/// The key with its tables, in which `NAME` stands for a name that the user chooses.
fn full_name(row: &KeyRow) -> String {
    let mut name = match rows().find(|table| table.name == first_table(row)) {
        Some(table) => format!("{}.{}", full_name(table), row.key()),
        None => row.name.to_owned(),
    };
    if row.has_named_tables() {
        name += ".NAME";
    }
    name
}

fn type_name(shape: ValueShape) -> String {
    let name = match shape {
        ValueShape::Word(words) if words().len() <= WORDS_MAX => {
            let values = words().into_iter().map(|word| format!("`\"{word}\"`"));
            return listed(&values.collect::<Vec<_>>(), "or");
        }
        ValueShape::Either(shapes) => {
            let names = shapes.iter().map(|shape| match shape {
                ValueShape::Word(_) => type_name(ValueShape::Text),
                other => type_name(*other),
            });
            return listed(&names.collect::<Vec<_>>(), "or");
        }
        ValueShape::Any => "any value",
        ValueShape::Boolean => "boolean",
        ValueShape::Integer => "integer",
        ValueShape::Number => "number",
        ValueShape::Text | ValueShape::Word(_) => "string",
        ValueShape::Span => "duration",
        ValueShape::Spans => "duration or range",
        ValueShape::List(_) => "list",
        ValueShape::Table
        | ValueShape::TableLike(_)
        | ValueShape::Fields(_)
        | ValueShape::Map(_)
        | ValueShape::MapOf(..) => "table",
    };
    name.to_owned()
}

fn quoted(names: impl IntoIterator<Item = &'static str>) -> Vec<String> {
    names.into_iter().map(|name| format!("`{name}`")).collect()
}

fn listed(items: &[String], conjunction: &str) -> String {
    match items {
        [] | [_] => items.concat(),
        [most @ .., last] => format!("{} {conjunction} {last}", most.join(", ")),
    }
}

#[test]
fn the_manual_has_the_rows_of_the_table() {
    let page = fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once("\n## ").unwrap();
    let written = format!("{introduction}\n{}\n", sections().join("\n\n"));
    if env::var_os("TESTIMONY_REWRITE").is_some() {
        fs::write(PAGE, written).unwrap();
    } else {
        assert!(
            written == page,
            "run this test with TESTIMONY_REWRITE=1 to update scenario-keys.md"
        );
    }
}
