//! Records a run that ends a test with an error. Such a run has no history to judge, so its plan
//! and its trace are kept.

use std::path::Path;

use testimony_engine::Plan;
use testimony_sim::SimError;

use super::ambient::{self, replacements};
use super::printed_commands::{how_to_repeat, shell_word};
use super::protocol::Protocol;
use crate::files::run_folder::RunFolder;
use crate::shell::failure::Failure;

/// Makes the run of `plan` again, and keeps its trace in a new folder in `out`. Returns the lines
/// that follow the error.
pub(super) fn record(protocol: Protocol, plan: &Plan, out: &Path) -> Result<String, Failure> {
    let folder = RunFolder::make(out, plan)?;
    let path = folder.path().join("trace.txt");
    let run = protocol.run_traced(plan, &path)?;

    let mut lines = Vec::new();
    for state in run.states {
        lines.push(format!("  {state}"));
    }
    // A timeout by the real clock is never over, since a simulated minute takes milliseconds.
    if matches!(run.error, Some(SimError::NotServing(_))) && !ambient::is_simulated() {
        let remedy = if replacements::IS_POSSIBLE {
            "add the line `testimony::simulate_std!();` to the test's file"
        } else {
            "on this platform they have to use `now` or `tokio::time` instead"
        };
        lines.push(format!("if the nodes read `std::time`: {remedy}"));
    }
    lines.push(format!("its trace: {}", shell_word(&path)));
    lines.push(how_to_repeat(folder.path()));
    Ok(lines.join("\n"))
}
