//! Asks a client program for its operations before any run, so that the plans can call them all.

use std::collections::BTreeSet;

use testimony_engine::{Plan, json};

use super::protocol::{self, Asked, Line, Outcome};

/// What a client program may offer besides the operations of workloads.
const OF_THE_NODES: [&str; 2] = ["status", "digest"];

/// The line with which a run of this plan would greet its client program.
pub fn init_line(plan: &Plan) -> String {
    format!(
        "{}\n",
        protocol::numbered(protocol::init(plan), 0).trim_end()
    )
}

/// The operations in a program's answer to [`init_line`]. `None` if the line is no such answer.
pub fn announced_in(line: &str, plan: &Plan) -> Option<BTreeSet<String>> {
    let answer: Line = json::parse(line.trim_start_matches('\u{feff}')).ok()?;
    let Ok(Outcome::Offers(mut names)) = answer.outcome(&Asked::Init, plan.workload.name) else {
        return None;
    };
    names.retain(|name| !OF_THE_NODES.contains(&name.as_str()));
    Some(names.into_iter().collect())
}
