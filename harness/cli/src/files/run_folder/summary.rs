//! `summary.json`, and the conversion of its older forms.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use testimony_engine::finding::Finding;
use testimony_engine::proof::{BreakOff, EndRecord};
use testimony_engine::{InjectionRecord, NodeName, Plan, Recovery, RunSummary};
use testimony_report::StoppedEarly;
use testimony_sim::{self as sim, Costs};

/// What the harness knows of a run that is over, kept in `summary.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RunEnd {
    /// The run's counts, and whether it came to its end.
    pub(crate) summary: RunSummary,
    /// The findings about the run's nodes. They have a file of their own, which a real lab writes
    /// while the run goes on.
    #[serde(skip)]
    pub(crate) findings: Vec<Finding>,
    /// Further reasons why the run cannot count as a test.
    #[serde(rename = "deaths")]
    pub(crate) why_broken: Vec<String>,
    /// The nodes whose death is among those reasons, and need not be a finding.
    #[serde(skip)]
    pub(crate) dead_nodes: Vec<NodeName>,
    /// The kind of reason that `why_broken` gives, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) broke_off: Option<BreakOff>,
    /// What the lab observed at the end of the run. It has its own file, and is not in
    /// `summary.json`.
    #[serde(skip)]
    pub(crate) ending: Option<EndRecord>,
    /// The violation at which the run was stopped early.
    #[serde(default)]
    pub(crate) stopped_early: Option<StoppedEarly>,
    /// The invariant across nodes that a simulation found violated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) breach: Option<sim::Finding>,
    /// The messages, elections and latencies that a simulation counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) costs: Option<Costs>,
    /// Whether a simulation ended with unresponsive nodes that were not reported as a finding.
    /// Without this flag it would look like a run from before 0.1.2, where such nodes imply one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) silence_is_excused: bool,
    /// The node that used up the real time of a run in the virtual lab.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) spinning: Option<NodeName>,
    /// The working directory of the original run, to which the plan's relative paths refer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) called_in: Option<String>,
    /// The lack of space or descriptors that ended a run of real programs.
    #[serde(skip)]
    pub(crate) shortage: Option<String>,
    /// What a simulation has recorded, if that could not be written to its folder.
    #[serde(skip)]
    pub(crate) unsaved: Option<Unsaved>,
}

/// The parts of a recording that decide its verdict.
#[derive(Debug)]
pub(crate) struct Unsaved {
    pub(crate) history: Vec<u8>,
    pub(crate) injections: Vec<InjectionRecord>,
}

impl RunEnd {
    /// Fills in what a release before 0.1.2 stored in another form. `findings` must have been read.
    pub(super) fn convert_older_forms(&mut self, plan: &Plan) {
        if self.findings.is_empty() {
            self.findings = self.findings_of_older_simulation(plan);
        }

        // A crash was only a sentence, such as `n1, n2 and n3 ended by themselves`.
        for sentence in &self.why_broken {
            let Some((names, _)) = sentence.split_once(" ended by ") else {
                continue;
            };
            let mut nodes = plan.node_names();
            nodes.retain(|node| names.split([' ', ',']).any(|word| word == node.as_str()));
            self.dead_nodes.extend(nodes);
        }
    }

    /// The findings of a simulated run from before 0.1.2, which stored no list of them.
    fn findings_of_older_simulation(&self, plan: &Plan) -> Vec<Finding> {
        if self.silence_is_excused {
            return Vec::new();
        }
        let mut findings = Vec::new();
        if let Some(breach) = &self.breach {
            findings.push(Finding::of_invariant(
                breach.time,
                &breach.invariant,
                &breach.seen,
            ));
        }
        if let Recovery::NotRecovered { silent } = &self.summary.recovery
            && let Some(costs) = &self.costs
            && plan.keys.findings.stall
        {
            let silent = silent.iter().map(|name| NodeName::new(name)).collect();
            findings.push(Finding::of_silence(costs.length, silent, plan.recovery));
        }
        findings
    }

    /// The content of a `summary.json` without the user's working directory, for a pack. `None` if
    /// it names no such directory.
    pub(crate) fn without_working_directory(file: &Path) -> Option<Vec<u8>> {
        let mut end: RunEnd = serde_json::from_slice(&fs::read(file).ok()?).ok()?;
        end.called_in.take()?;
        serde_json::to_vec_pretty(&end).ok()
    }
}
