//! Writes the tables of the manual's page of keys from the rows. The text between them is written
//! by hand.

use std::{env, fs};

use super::SECTIONS;
use super::row::KeyRow;

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../docs/reference/scenario-keys.md"
);

/// The tables that hold a key.
fn tables_of(row: &KeyRow) -> &'static str {
    row.name.rsplit_once('.').map_or("", |(tables, _)| tables)
}

fn quoted<'a>(names: impl Iterator<Item = &'a str>) -> String {
    Vec::from_iter(names.map(|name| format!("`{name}`"))).join(", ")
}

/// A section whose keys lie in several tables gets a column for those.
fn table(rows: &[KeyRow]) -> String {
    let section = tables_of(&rows[0]);
    let has_tables = rows.iter().any(|row| tables_of(row) != section);
    let mut lines = vec![if has_tables {
        "| table | key | default | meaning |\n|---|---|---|---|".to_owned()
    } else {
        "| key | default | meaning |\n|---|---|---|".to_owned()
    }];
    let mut previous = section;
    for line in rows.chunk_by(|_, next| next.meaning.is_empty()) {
        let first = &line[0];
        let tables = tables_of(first);
        let lead = if !has_tables {
            String::new()
        } else if tables == previous {
            "| ".to_owned()
        } else {
            format!("| {} ", quoted(tables[section.len() + 1..].split('|')))
        };
        previous = tables;
        let keys = quoted(line.iter().map(KeyRow::key));
        let meaning = first.meaning.trim_start();
        lines.push(format!("{lead}| {keys} | {} | {meaning} |", first.default));
    }
    lines.join("\n")
}

#[test]
fn the_manual_has_the_rows_of_the_table() {
    let page = fs::read_to_string(PAGE).unwrap();
    let mut tables = SECTIONS.into_iter().map(table);
    let mut blocks = Vec::new();
    for block in page.trim_end().split("\n\n") {
        if block.starts_with("| ") {
            blocks.push(tables.next().expect("a section for each table of the page"));
        } else {
            blocks.push(block.to_owned());
        }
    }
    assert_eq!(tables.next(), None, "the page has no place for this table");
    let written = blocks.join("\n\n") + "\n";
    if env::var_os("TESTIMONY_REWRITE").is_some() {
        fs::write(PAGE, written).unwrap();
    } else {
        assert!(
            written == page,
            "run this test with TESTIMONY_REWRITE=1 to update scenario-keys.md"
        );
    }
}
