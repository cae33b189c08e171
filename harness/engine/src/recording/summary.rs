//! The summary of a run: counts, and the reasons why it may have tested nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use testimony_core::{Function, Value};

use crate::fault::FaultKind;
use crate::plan::Plan;
use crate::units::span;

mod commits;
mod idle_cuts;
mod idle_losses;
mod recount;
mod shortcoming;

pub use shortcoming::Shortcoming;

/// The summary of a run. Kept with the recording; a pass without it means nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunSummary {
    /// Whether the run came to its own end.
    pub finished: bool,
    /// Whether the user ended it early.
    pub interrupted: bool,
    /// Whether the time of faults began.
    pub reached_faults: bool,
    /// How long the clients worked until healing began.
    #[serde(with = "span::text")]
    pub worked: Duration,
    /// How much of the planned time under load was left out, since the user ended the run early.
    #[serde(
        default,
        skip_serializing_if = "Duration::is_zero",
        with = "span::text"
    )]
    pub left_out: Duration,
    /// How many operations the rate allowed for while the clients worked, less any time by which
    /// the schedule was postponed.
    pub operations_planned: u64,
    /// The planned mix, as weights by function.
    pub mix: BTreeMap<String, u32>,
    /// The outcomes of the operations, by function. Read-only and single-step transactions have
    /// rows of their own.
    pub operations: BTreeMap<String, OperationCounts>,
    /// The answers that lacked what the user says is in them, by function.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub misread: BTreeMap<String, Misread>,
    /// Operations completed in the time of faults.
    pub completed_during_faults: u64,
    /// Compare-and-sets that matched.
    pub cas_swapped: u64,
    /// Processes that were replaced since an outcome was unknown.
    pub processes_retired: u64,
    /// How often another leader, or the same one in another term, was seen.
    pub leader_changes: u64,
    /// The outcomes of the injections, by kind.
    pub injections: BTreeMap<FaultKind, InjectionCounts>,
    /// How many of the skipped injections were never due, since the user ended the run early.
    pub injections_cut_off: u64,
    /// The injections that did not go as planned, in the order in which that was known.
    pub troubles: Vec<InjectionTrouble>,
    /// Whether every node served again after the last heal.
    pub recovery: Recovery,
    /// The coverage of the final reads.
    pub final_reads: FinalReadCounts,
}

/// Counts the operations of one function by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperationCounts {
    /// How many operations were called.
    pub invoked: u64,
    /// How many operations completed.
    pub completed: u64,
    /// How many operations certainly did not happen.
    pub failed: u64,
    /// How many operations have an unknown outcome. Those still open at the end count only as
    /// invoked.
    pub unknown: u64,
}

/// The answers that did not hold a value where the scenario's JSON pointer expects one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Misread {
    /// The number of answers that lacked the expected value.
    pub answers: u64,
    /// The error for the first answer that lacked the expected value.
    pub first: String,
}

/// Counts the injections of one kind by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InjectionCounts {
    /// How many injections the plan has.
    pub planned: u64,
    /// How many injections were seen in effect. An [idle](Trouble::Idle) one is not among them.
    pub verified: u64,
    /// How many verified injections were verified as healed.
    pub healed: u64,
    /// How many injections were never tried.
    pub skipped: u64,
    /// How many injections were tried and not seen in effect.
    pub failed: u64,
    /// How many heals could not be verified.
    pub heal_failed: u64,
}

/// One injection that did not go as planned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InjectionTrouble {
    /// The injection's number in the plan.
    pub injection: u64,
    /// The injection's kind.
    pub kind: FaultKind,
    /// The kind of failure.
    pub trouble: Trouble,
    /// The reason for the failure, in words.
    pub reason: String,
}

/// A way in which an injection can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trouble {
    /// The injection was never tried.
    Skipped,
    /// The lab could not verify that the fault took effect.
    Failed,
    /// The lab could not verify the heal.
    HealFailed,
    /// The injection was never tried, because earlier faults took too long. It counts as skipped,
    /// and the run is broken.
    OutOfTime,
    /// The injection was never tried, because its node refuses to run on data that a fault has
    /// damaged. It counts as skipped, but does not break the run.
    NodeRefused,
    /// The fault hit nothing: the nodes sent nothing over the cut links, or had changed no file
    /// before their power loss. It counts neither as verified nor as failed.
    Idle,
    /// The cut was [idle](Self::Idle), and although all nodes ran, they used no other link either.
    Silent,
}

impl Trouble {
    /// Whether the injection has hit nothing.
    pub fn is_idle(self) -> bool {
        matches!(self, Trouble::Idle | Trouble::Silent)
    }
}

/// Whether every node served again after the last heal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Recovery {
    /// The run ended before the wait for recovery was over.
    #[default]
    NotReached,
    /// An operation completed through each node, and each real node also answered the lab.
    Recovered {
        /// How long after the last heal every node had served.
        #[serde(with = "span::text")]
        after: Duration,
    },
    /// Some nodes did not serve in time.
    NotRecovered {
        /// The nodes through which no operation completed.
        silent: Vec<String>,
    },
    /// The nodes were not asked: the plan lists its operations and has no probes, or the time was
    /// too short to ask every node.
    NotAsked,
}

/// The coverage of the final reads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FinalReadCounts {
    /// How many keys had been used.
    pub keys: u64,
    /// How many keys were read at least once.
    pub keys_read: u64,
    /// How many reads were completed.
    pub completed: u64,
    /// The keys that were not read. A run on real processes omits those on which no call had
    /// completed, since nothing can have been lost there.
    pub missing: Vec<String>,
}

impl RunSummary {
    /// The counts so far for the operations of a function.
    pub(crate) fn counts_of(
        &mut self,
        f: &Function,
        value: Option<&Value>,
    ) -> &mut OperationCounts {
        let name = commits::row(f, value);
        if !self.operations.contains_key(name) {
            let none = OperationCounts::default();
            self.operations.insert(name.to_owned(), none);
        }
        self.operations.get_mut(name).expect("just inserted")
    }

    /// Operations that were called.
    pub fn invoked(&self) -> u64 {
        self.operations.values().map(|counts| counts.invoked).sum()
    }

    /// Operations that were answered.
    pub fn completed(&self) -> u64 {
        self.operations
            .values()
            .map(|counts| counts.completed)
            .sum()
    }

    /// Updates that were answered. It leaves out those of the user's own model.
    pub fn updates(&self) -> u64 {
        let rows = self.operations.iter();
        let updates = rows.filter(|(row, _)| commits::is_of_updates(row));
        updates.map(|(_, counts)| counts.completed).sum()
    }

    /// Operations that certainly did not happen.
    pub fn failed(&self) -> u64 {
        self.operations.values().map(|counts| counts.failed).sum()
    }

    /// Operations that may have happened.
    pub fn unknown(&self) -> u64 {
        self.operations.values().map(|counts| counts.unknown).sum()
    }

    /// Injections of all kinds.
    pub fn all_injections(&self) -> InjectionCounts {
        let mut all = InjectionCounts::default();
        for counts in self.injections.values() {
            all.planned += counts.planned;
            all.verified += counts.verified;
            all.healed += counts.healed;
            all.skipped += counts.skipped;
            all.failed += counts.failed;
            all.heal_failed += counts.heal_failed;
        }
        all
    }

    /// The faults that have hit nothing.
    pub fn idle_faults(&self) -> impl Iterator<Item = &InjectionTrouble> {
        self.troubles.iter().filter(|fault| fault.trouble.is_idle())
    }

    /// The cuts that have held nothing back.
    fn idle_cuts(&self) -> impl Iterator<Item = &InjectionTrouble> {
        self.idle_faults().filter(|fault| !fault.kind.is_of_power())
    }

    /// The power losses that have only killed their nodes.
    pub fn idle_losses(&self) -> impl Iterator<Item = &InjectionTrouble> {
        self.idle_faults().filter(|fault| fault.kind.is_of_power())
    }

    /// Why the run tested too little to mean anything; empty if it tested enough. A run with a
    /// shortcoming is broken unless something worse was found.
    pub fn shortcomings(&self) -> Vec<Shortcoming> {
        shortcoming::find_all(self, None)
    }

    /// Like [`shortcomings`](Self::shortcomings), for a run of `plan`. If the plan lists its calls,
    /// the run is judged by those calls, however few they are.
    pub fn shortcomings_of(&self, plan: &Plan) -> Vec<Shortcoming> {
        shortcoming::find_all(self, Some(plan))
    }
}
