//! Remarks on a run in the virtual lab: whether it is repeatable, and where that lab differed from
//! Linux.

use std::collections::BTreeSet;

use serde::Serialize;
use testimony_engine::Plan;
use testimony_engine::plan::virtual_lab::{Difference, Fingerprint};

use crate::decision::outcome::RunOutcome;
use crate::words::table::LabelledRow;

const UNEXPLORED: &str = "code between two system calls of a thread is not interleaved";
const UNEXPLORED_WITH_BREAKPOINTS: &str =
    "code between two system calls of a thread is interleaved only at the plan's breakpoints";
const HELD: &str = "breakpoints paused threads to provoke races; `testimony shrink` removes them \
                    unless this finding is a race";

/// Whether a run in the virtual lab is repeatable. It is the JSON field `virtual` of a verdict.
#[derive(Debug, Serialize)]
pub(crate) struct Repetition {
    pub(crate) interleaving: u64,
    digest: String,
    repeatable: bool,
    unknown_calls: BTreeSet<String>,
    differences: BTreeSet<String>,
    preempted: BTreeSet<String>,
    unexplored: &'static str,
    #[serde(skip)]
    repeated: Option<bool>,
    /// Whether the plan has breakpoints that may have nothing to do with its finding.
    #[serde(skip)]
    has_drawn_breakpoints: bool,
}

impl Repetition {
    /// What the plan records about a run in the virtual lab; `None` in other labs.
    pub(crate) fn of(plan: &Plan) -> Option<Self> {
        if !plan.lab_kind().row().has_interleavings {
            return None;
        }
        let virtual_lab = &plan.virtual_lab;
        let fingerprint: Fingerprint = virtual_lab.ran.clone().unwrap_or_default();
        Some(Repetition {
            interleaving: virtual_lab.interleaving,
            repeatable: fingerprint.is_repeatable(),
            digest: fingerprint.digest,
            unknown_calls: fingerprint.unknown_calls,
            differences: fingerprint.differences,
            preempted: fingerprint.preempted,
            unexplored: if virtual_lab.breakpoints().is_empty() {
                UNEXPLORED
            } else {
                UNEXPLORED_WITH_BREAKPOINTS
            },
            repeated: fingerprint.repeated,
            has_drawn_breakpoints: !virtual_lab.breakpoints().is_empty() && !plan.keys.shrunk,
        })
    }

    /// Returns the report's rows on how far to trust a run in the virtual lab: whether it repeats,
    /// and where that lab differed from Linux.
    pub(crate) fn remarks(&self, outcome: RunOutcome) -> Vec<LabelledRow> {
        let may_repeat = self.preempted.is_empty() && self.repeated != Some(false);
        let repeatability = self.describe_repeatability(outcome);
        let mut rows = vec![LabelledRow::new("repetition", repeatability).routine_if(may_repeat)];

        if !self.unknown_calls.is_empty() {
            let calls = listed(&self.unknown_calls);
            let text = format!(
                "the virtual lab does not support these system calls, and failed them: {calls}"
            );
            rows.push(LabelledRow::new("syscalls", text));
        }
        for difference in &self.differences {
            let text = format!("unlike on Linux, {}", Difference::in_words(difference));
            rows.push(LabelledRow::new("differs", text));
        }

        // Warn that pausing threads may have provoked a violation, or that a pass may miss races.
        if outcome == RunOutcome::Violation && self.has_drawn_breakpoints {
            rows.push(LabelledRow::new("held", HELD.to_owned()));
        }
        if outcome == RunOutcome::Pass {
            rows.push(LabelledRow::new("unexplored", self.unexplored.to_owned()));
        }
        rows
    }

    /// Says whether a second run gives the same bytes, or that none was tried.
    fn describe_repeatability(&self, outcome: RunOutcome) -> String {
        if !self.preempted.is_empty() {
            return format!(
                "not repeatable: {} made no system call for so long that it was preempted",
                listed(&self.preempted)
            );
        }
        let text = match self.repeated {
            Some(true) => "repeatable: two runs gave the same bytes",
            Some(false) => {
                "not repeatable: a second run, kept in the folder `second`, differs; \
                 `testimony manual virtual-rules` says how to find the cause"
            }
            None if outcome == RunOutcome::Violation => {
                "run once; `testimony replay` shows whether it is repeatable"
            }
            None => "run once; only findings are run twice",
        };
        text.to_owned()
    }
}

fn listed(names: &BTreeSet<String>) -> String {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    names.join(", ")
}
