//! Runs the checker's benchmark, and writes its results into the documentation.

use std::fs;

use anyhow::{Context, Result, ensure};

use super::region;
use crate::toolbox;

const PAGE: &str = "docs/results/benchmarks.md";
const ALL_ROWS: &str = "checker/benches/results.md";
const INTRODUCTION: &str = "# All rows of the benchmark

`cargo xtask bench-table` writes this file. The manual explains \
[the names and columns](../../docs/results/benchmarks.md#the-library).
";

/// The rows that the manual shows: every model, and the worst results against the peer.
const SHOWN: [&str; 15] = [
    "register/5000/5p/0u/legal",
    "register/5000/10p/0u/stale",
    "register/1000000/10p/40u/legal",
    "cas-register/1000/5p/0u/legal",
    "cas-register/5000/10p/0u/stale",
    "cas-register/1000/10p/40u/stale",
    "map/100000/10p/0u/legal",
    "counter/1000/5p/0u/legal",
    "mutex/1000/5p/0u/legal",
    "queue/1000/1p/0u/legal",
    "set/1000/5p/0u/legal",
    "appends/1000/5p/0u/legal",
    "appends/1000/30p/0u/legal",
    "recorded/knossos",
    "recorded/porcupine-etcd",
];

/// Runs the benchmark, and replaces the file of all rows and the manual's excerpt.
pub(crate) fn write(full: bool) -> Result<()> {
    let mut arguments = vec![
        "bench",
        "-p",
        "testimony-checker",
        "--bench=portfolio",
        "--features=porcupine",
    ];
    arguments.extend(["--", "--markdown"]);
    arguments.extend(full.then_some("--full"));
    toolbox::say(&format!("cargo {}", arguments.join(" ")));
    let cargo = toolbox::cargo_program();
    let answer = toolbox::output(cargo.as_ref(), &arguments)?;
    ensure!(answer.code == Some(0), "the benchmark failed");
    let all = format!("{INTRODUCTION}{}", answer.stdout);
    fs::write(toolbox::root().join(ALL_ROWS), all).context(ALL_ROWS)?;
    region::replace(PAGE, "bench-table", &excerpt(&answer.stdout))
}

/// The two lines of the first table's head, and the rows that the manual shows.
fn excerpt(tables: &str) -> String {
    let rows = tables.lines().filter(|line| line.starts_with('|'));
    let is_shown = |row: &&str| SHOWN.iter().any(|it| row.starts_with(&format!("| {it} |")));
    Vec::from_iter(rows.clone().take(2).chain(rows.filter(is_shown))).join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_shows_an_excerpt_of_the_recorded_rows() {
        let read = |file| fs::read_to_string(toolbox::root().join(file)).unwrap();
        let excerpt = excerpt(&read(ALL_ROWS));
        assert!(excerpt.lines().count() > 10, "{excerpt}");
        assert!(read(PAGE).contains(&excerpt), "{excerpt}");
    }
}
