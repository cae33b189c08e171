//! What a run has seen and adjusted that is no finding by itself, and that its decision needs.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::cluster::node::NodeName;
use crate::units::nanos::Nanos;

/// A part of `ending.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Observations {
    /// The calls that no fault disturbed, for each function of which such a call has failed.
    pub calm_calls: BTreeMap<String, CalmCalls>,
    /// The same for single keys, by their text, if their calls have failed again and again.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub calm_calls_of_keys: BTreeMap<String, BTreeMap<String, CalmCalls>>,
    /// The same for the calls that had nothing to conflict with, if those keep failing.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub uncontended_calls: BTreeMap<String, CalmCalls>,
    /// The HTTP statuses with which calls have failed, by the name of their function.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub error_statuses: BTreeMap<String, BTreeSet<u16>>,
    /// What came of the planned faults that took the leader away, if there were any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<FailoverRecord>,
    /// Whether every digest of a replica was the same from the first read to the last.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_constant_digest: bool,
    /// Whether `findings.log` has patterns, and no node wrote anything to search for them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_no_output: bool,
    /// Whether the last final read that failed was answered with an error, and did not time out.
    pub is_read_refused: bool,
    /// How far the run lowered its load, if it did.
    pub lowered_load: Option<LoweredLoad>,
    /// When each fault with an excuse was healed or given up, by its injection.
    pub excusing_faults_ended: BTreeMap<u64, Nanos>,
    /// When the run ended, if it had such a fault.
    pub ended_at: Option<Nanos>,
    /// How many faults were left out because they came too soon after an excuse.
    pub spaced_out: u64,
    /// For how long an excuse or a node's exit stopped the timer of `require_progress`.
    pub progress_unwatched: Nanos,
    /// For how long a fault was in effect whose heal had failed, so that no majority was known.
    #[serde(skip_serializing_if = "is_zero")]
    pub under_failed_heal: Nanos,
    /// For how long `require_progress` did not apply, because a fault's effect on the nodes was not
    /// known.
    #[serde(skip_serializing_if = "is_zero")]
    pub under_unknown_effect: Nanos,
    /// Whether a service failed to answer while the run waited for its nodes.
    pub has_silent_service: bool,
    /// When the lab first refused each system call that a power loss could not follow.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub refused_calls: BTreeMap<String, Nanos>,
    /// Whether no node was seen to lead in a term, so that no two leaders could be compared.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_terms: bool,
    /// What the bare majorities have shown, if the run has tried any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub majorities: Option<MajorityRecord>,
    /// The injections that only served to leave a bare majority.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub absences: BTreeSet<u64>,
    /// Whether the run probed the nodes although its plan lists every call.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_unlisted_probes: bool,
    /// Whether no fault took effect, and no node sent anything to another over the lab's links.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_unused_links: bool,
    /// What the run could not look at.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unchecked: BTreeSet<Unchecked>,
}

/// Whether a run has replaced a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailoverRecord {
    /// Another node has taken over.
    Seen,
    /// No other node led, although a fault kept the leader from a majority for this long.
    Missed(Nanos),
}

/// The result of taking nodes away.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MajorityRecord {
    /// After the faults, each node was part of a bare majority that served.
    Served,
    /// The cluster did not serve without these nodes even before the faults.
    Needs(Vec<NodeName>),
    /// The run could not try a bare majority with each node.
    Incomplete,
}

/// A check that a run did not make, because the system neither shows nor promises what it needs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unchecked {
    /// No audit looked inside the nodes.
    Invariants,
    /// An audit looked, but saw no logs.
    Logs,
    /// The rule of this name was switched off, or had nothing to look at.
    Rule(String),
    /// No two replicas could be compared.
    Replicas,
    /// Whether a replica that fell behind catches up.
    CatchingUp,
    /// The protocol promises no progress under a lasting fault, or no such fault came.
    Progress,
    /// The members have changed, and nodes that show their logs did not show their voters.
    Voters,
    /// The protocol offers learners, and has made no node one.
    Learners,
    /// The protocol offers swaps, and has made none.
    Swaps,
}

impl Unchecked {
    /// Whether one run that lacks this check shows that all runs lack it. Any other check counts as
    /// made once some run has made it.
    pub fn holds_for_all_runs(&self) -> bool {
        match self {
            // A run whose members do not change is silent about voters, and has not checked them.
            Unchecked::Voters => true,
            Unchecked::Invariants
            | Unchecked::Logs
            | Unchecked::Rule(_)
            | Unchecked::Replicas
            | Unchecked::CatchingUp
            | Unchecked::Progress
            | Unchecked::Learners
            | Unchecked::Swaps => false,
        }
    }
}

/// The calls of one function to nodes that had served since the last fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CalmCalls {
    /// The calls that succeeded.
    pub completed: u64,
    /// The calls that failed in a way which is an answer, as the acquire of a held lock may.
    pub refused: u64,
    /// All other calls that failed, or whose outcome is unknown.
    pub failed: u64,
    /// How many of the `failed` calls came after the function's last completion.
    pub failed_at_end: u64,
    /// How many of the `failed` calls were refused at once by a node that had just completed that
    /// function. An outage counts once for each node, however many calls it fails. Among
    /// uncontended calls it counts once in all.
    pub relapses: u64,
    /// If the function did not complete for a whole patience, how many calls failed in that time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_in_patience: Option<u64>,
    /// The error of the last failed call.
    pub last_error: String,
}

/// Says that the cluster fell behind, so that the run made fewer calls at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoweredLoad {
    /// When the load was first lowered.
    pub since: Nanos,
    /// How many calls could be under way at the end of the run.
    pub calls_at_once: u32,
}

fn is_zero(time: &Nanos) -> bool {
    *time == Nanos::ZERO
}

impl Observations {
    pub(super) fn is_empty(&self) -> bool {
        *self == Observations::default()
    }
}

impl CalmCalls {
    /// Whether the failures are no few outages, as of elections, but go on beside completed calls.
    pub fn keeps_failing(&self) -> bool {
        self.relapses >= 10
    }

    /// The calls that failed or were refused.
    pub fn unsuccessful(&self) -> u64 {
        self.failed.saturating_add(self.refused)
    }
}
