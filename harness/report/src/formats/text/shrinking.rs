//! The log of the shrinker on a terminal.

use testimony_checker::ShrinkLog;

use crate::words::phrase;

/// The passes of the shrinker as a table; `None` if there is no counterexample.
pub fn shrinking(log: Option<&ShrinkLog>) -> String {
    let Some(log) = log else {
        return "  There is no counterexample to shrink.\n".to_owned();
    };
    let indented = |line: &str| match line {
        "" => "\n".to_owned(),
        line => format!("  {}\n", phrase::printable(line)),
    };
    log.to_string().lines().map(indented).collect()
}
