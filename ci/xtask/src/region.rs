//! Rewrites the generated parts of a document, and leaves the text around them alone.

use std::fs::{self, File};
use std::io;

use anyhow::{Context, Result};

use crate::toolbox;

/// The line that ends a generated part.
const END: &str = "<!-- Until here. -->";

/// Puts `text` into `file` in place of what `cargo xtask CHORE` wrote there before.
pub(crate) fn replace(file: &str, chore: &str, text: &str) -> Result<()> {
    rewrite(file, |document| replaced(document, chore, text))
}

/// Sets the cell of a table in `file`, given the first cell of its row and the head of its column.
pub(crate) fn set_cell(file: &str, row: &str, column: &str, value: &str) -> Result<()> {
    rewrite(file, |document| with_cell(document, row, column, value))
}

/// Reads the cell of a table in `file`, given the first cell of its row and the head of its column.
pub(crate) fn cell(file: &str, row: &str, column: &str) -> Result<String> {
    let (_lock, document) = read_locked(file)?;
    let (head, line) = head_and_row(&document, row, column).with_context(|| file.to_owned())?;
    let mut cells = line.split('|').zip(head.split('|'));
    let found = cells.find(|(_, head)| head.trim() == column);
    Ok(found.map_or("", |(cell, _)| cell.trim()).to_owned())
}

fn rewrite(file: &str, change: impl Fn(&str) -> Result<String>) -> Result<()> {
    let (_lock, before) = read_locked(file)?;
    let after = change(&before).with_context(|| file.to_owned())?;
    fs::write(toolbox::root().join(file), after).with_context(|| file.to_owned())
}

/// Reads a document under a lock, which lasts until the `File` is dropped. Several measurements
/// write to one document at once, and would otherwise undo each other's cells.
fn read_locked(file: &str) -> Result<(File, String)> {
    let read = || {
        let opened = File::open(toolbox::root().join(file))?;
        opened.lock()?;
        io::read_to_string(&opened).map(|document| (opened, document))
    };
    read().with_context(|| file.to_owned())
}

fn head_and_row<'a>(document: &'a str, row: &str, column: &str) -> Result<(&'a str, &'a str)> {
    let has_column = |table: &&str| {
        let head = table.lines().next();
        head.is_some_and(|head| head.contains(&format!("| {column} |")))
    };
    let table = document.split("\n\n").find(has_column);
    let table = table.with_context(|| format!("no table has the column `{column}`"))?;
    let mut lines = table.lines();
    let head = lines.next().unwrap_or_default();
    let old = lines.find(|line| line.starts_with(&format!("| {row} |")));
    let old = old.with_context(|| format!("add a row for {row} to the table with `{column}`"))?;
    Ok((head, old))
}

fn with_cell(document: &str, row: &str, column: &str, value: &str) -> Result<String> {
    let (head, old) = head_and_row(document, row, column)?;
    let value = format!(" {value} ");
    let cells = old.split('|').zip(head.split('|'));
    let cells = cells.map(|(cell, head)| if head.trim() == column { &value } else { cell });
    Ok(document.replacen(old, &Vec::from_iter(cells).join("|"), 1))
}

fn replaced(document: &str, chore: &str, text: &str) -> Result<String> {
    let start = format!("<!-- Written by `cargo xtask {chore}`. -->");
    let missing = |line: &str| format!("there is no line `{line}`");
    let (above, rest) = document
        .split_once(&start)
        .with_context(|| missing(&start))?;
    let (_, below) = rest.split_once(END).with_context(|| missing(END))?;
    Ok(format!("{above}{start}\n\n{}\n\n{END}{below}", text.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_is_set_in_the_table_that_has_its_column() {
        let document =
            |cell| format!("| a | b |\n| x | 1 |\n\n| a | c | d |\n| x | {cell} | 3 |\n");
        assert_eq!(with_cell(&document(2), "x", "c", "9").unwrap(), document(9));
        assert!(with_cell(&document(2), "y", "c", "9").is_err());
    }

    #[test]
    fn what_stands_around_the_part_stays() {
        let start = "<!-- Written by `cargo xtask costs`. -->";
        let document = format!("above\n\n{start}\nold\n{END}\n\nbelow\n");
        let after = replaced(&document, "costs", "new\n").unwrap();
        assert_eq!(
            after,
            format!("above\n\n{start}\n\nnew\n\n{END}\n\nbelow\n")
        );
        assert_eq!(replaced(&after, "costs", "new").unwrap(), after);
        assert!(replaced(&document, "campaigns", "new").is_err());
    }
}
