//! What a hunt covered and what it never did, so that a pass claims no more than was tested.

use std::collections::{BTreeMap, BTreeSet};

use testimony_engine::LabKind;
use testimony_engine::hunt::Length;

use crate::campaign::account::activity::Activity;
use crate::campaign::account::counts::{Counts, add_all, count_of};
use crate::campaign::account::hunt_facts::HuntFacts;
use crate::campaign::results::Results;

/// What the virtual lab misses even with breakpoints.
const RACES_OUT_OF_REACH: &str = "races not searched for: in libc, in code that the \
    hunt's first runs did not reach, between processes or pinned threads, and from reordered \
    memory accesses";

/// The coverage of all shards of a hunt.
pub(crate) struct Reach {
    pub(crate) facts: HuntFacts,
    pub(crate) activity: Activity,
    /// How many judged runs had each value of each setting.
    pub(crate) settings: BTreeMap<String, Counts>,
    /// The lengths of runs that the hunt may draw, and that no judged run had.
    pub(crate) missing_lengths: Vec<Length>,
    lab: LabKind,
}

impl Reach {
    /// `None` unless these are the results of a hunt that has recorded its coverage.
    pub(super) fn of(results: &Results) -> Option<Self> {
        let facts = results.hunt_facts()?;
        let mut settings: BTreeMap<String, Counts> = BTreeMap::new();
        for account in &results.accounts {
            let failing = account.all_causes().map(|cause| &cause.circumstances);
            for runs in failing.chain([&account.passing]) {
                for (name, values) in &runs.settings {
                    add_all(settings.entry(name.clone()).or_default(), values);
                }
            }
        }
        Some(Reach {
            facts,
            activity: results.activity(),
            settings,
            missing_lengths: results.kinds().unwrap_or_default().missing_lengths(),
            lab: LabKind::of(&results.subject.lab),
        })
    }

    /// The kinds of faults that the hunt may use, and that took effect in no run.
    pub(crate) fn never_injected(&self) -> Vec<&str> {
        let allowed = self.facts.faults.iter().map(String::as_str);
        Vec::from_iter(allowed.filter(|kind| !self.activity.faults.contains_key(*kind)))
    }

    /// The workloads that the hunt may draw, and that no judged run had.
    pub(crate) fn never_run(&self) -> Vec<&str> {
        let allowed = self.facts.workloads.iter().map(String::as_str);
        Vec::from_iter(allowed.filter(|name| !self.activity.pairs.contains_key(*name)))
    }

    /// The settings that were the same in all runs, with their values.
    pub(crate) fn never_varied(&self) -> BTreeMap<String, String> {
        self.activity.fixed_settings.clone().unwrap_or_default()
    }

    /// The faults that runs had or might have had, the user's own among them.
    pub(crate) fn faults(&self) -> BTreeSet<&str> {
        let had = self.activity.pairs.values().flat_map(Counts::keys);
        had.chain(&self.facts.faults).map(String::as_str).collect()
    }

    pub(crate) fn workloads(&self) -> BTreeSet<&str> {
        let had = self.activity.pairs.keys();
        had.chain(&self.facts.workloads)
            .map(String::as_str)
            .collect()
    }

    /// How many judged runs had both this workload and this fault.
    pub(crate) fn runs_with(&self, workload: &str, fault: &str) -> u64 {
        let faults = self.activity.pairs.get(workload);
        faults.map_or(0, |faults| count_of(faults, fault))
    }

    /// For each workload, the faults that no judged run combined with it.
    pub(crate) fn never_paired(&self) -> BTreeMap<&str, Vec<&str>> {
        let faults = self.faults();
        let mut unmet: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for workload in self.workloads() {
            for fault in &faults {
                if self.runs_with(workload, fault) == 0 {
                    unmet.entry(workload).or_default().push(fault);
                }
            }
        }
        unmet
    }

    /// What no run of the hunt could show, because of its lab.
    pub(crate) fn unexplored(&self) -> Option<&'static str> {
        if self.lab.is_simulated() {
            Some("the simulator runs no server, so its threads, sockets and files are not tested")
        } else if let Some(races) = self.facts.races {
            Some(races.obstacle().unwrap_or(RACES_OUT_OF_REACH))
        } else if self.lab.row().has_interleavings && self.activity.real_time_runs == 0 {
            Some(
                "the virtual lab does not interleave the code between two system calls in a hunt \
                 without breakpoints, and no run was in real time; give it a `--for` of a minute \
                 or more",
            )
        } else if self.lab.row().has_interleavings {
            Some(
                "races between two system calls were not searched for, so only the runs in real \
                 time could show one; hunt for longer",
            )
        } else {
            None
        }
    }
}
