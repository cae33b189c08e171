//! Decides how a hunt repeats a run with an unexplained symptom, and what follows from the repeats.

use std::fmt;

use serde::{Deserialize, Serialize};
use testimony_engine::proof::{Blame, Proof};
use testimony_report::RunOutcome;

use crate::judge::decided_run::proofs::{OpenProof, Proofs};

/// The most runs of one plan. One repeat may be needed because the machine caused the symptom, and
/// another to see the symptom recur.
const RUNS_MAX: usize = 3;

/// What a hunt does next with a plan whose first run had an unexplained symptom.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Repeat(Repeat),
    Settle(Settlement),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Repeat {
    /// Whether the repeat has to be in real time, because the virtual lab may have caused the
    /// symptom.
    pub(crate) needs_real_time: bool,
    /// The condition for a pass that the earlier run did not meet. If the repeat misses it too,
    /// that is a finding.
    pub(crate) accuses: Option<Proof>,
}

/// How a campaign counts a run that has no finding, but has not tested all that it should.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Settlement {
    /// A measurement shows that the machine caused the symptom, and a repeat was free of it.
    Forgiven,
    /// The symptom recurred, but the test may be its cause.
    Recurred,
    /// A repeat was free of the symptom, but nothing explains why the first run had it.
    Unexplained,
    /// The repeats neither showed the symptom again nor ruled it out, or none could be made.
    Unsettled,
    /// The hunt's time ended while the run waited.
    CutShort,
    /// A measurement shows that the machine caused the symptom. The plan is run many times anyway,
    /// so another run replaces this one.
    Replaced,
    /// The run's only flaw is that too few of the plan's scripted calls completed. Other runs of
    /// the plan replace it.
    Unserved,
    /// The run passed, but without the SDK it could not have shown the failed assertion.
    LacksSdk,
}

/// Decides whether to repeat a plan again, or how to count it. A *proof* is a condition for a pass,
/// and is *open* if a run did not meet it. The first of `runs` has an open proof, and none is a
/// violation.
///
/// `has_control` says whether a run without faults meets the condition. If it does not, a wrong
/// path or a wrong check is as likely as a bug, however often the symptom recurs.
pub(crate) fn next(runs: &[Proofs], has_control: &dyn Fn(Proof) -> bool) -> Next {
    let symptoms = Vec::from_iter(runs.iter().filter_map(|run| run.open));
    let (Some(last_run), Some(last)) = (runs.last(), symptoms.last()) else {
        return Next::Settle(Settlement::Unsettled);
    };
    let blames_machine = |open: &OpenProof| open.blame == Blame::Machine;
    let is_disproved = |open: &OpenProof| last_run.seen.contains(&open.proof);
    // The last run had no symptom, and met every condition for a pass that the earlier runs missed.
    if last_run.open.is_none() && symptoms.iter().all(is_disproved) {
        if symptoms.iter().all(blames_machine) {
            return Next::Settle(Settlement::Forgiven);
        }
        return Next::Settle(Settlement::Unexplained);
    }
    // A symptom has recurred if two runs missed the same condition for a pass, and the machine
    // caused neither.
    let is_alike = |open: &&OpenProof| open.proof == last.proof && !blames_machine(open);
    if symptoms.iter().filter(is_alike).count() > 1 {
        return Next::Settle(Settlement::Recurred);
    }
    if runs.len() >= RUNS_MAX {
        return Next::Settle(Settlement::Unsettled);
    }
    let is_suspect = matches!(last.blame, Blame::Unknown | Blame::Lab);
    Next::Repeat(Repeat {
        needs_real_time: symptoms.iter().any(|open| open.blame == Blame::Lab),
        accuses: (is_suspect && has_control(last.proof)).then_some(last.proof),
    })
}

impl Settlement {
    /// Whether the run's symptom is taken to hide no bug.
    pub(crate) fn forgives(self) -> bool {
        matches!(self, Settlement::Forgiven | Settlement::Replaced)
    }

    /// The outcome with which a run that is settled in this way is counted.
    pub(crate) fn outcome(self) -> RunOutcome {
        match self {
            Settlement::Forgiven
            | Settlement::Recurred
            | Settlement::Replaced
            | Settlement::Unserved
            | Settlement::LacksSdk => RunOutcome::Broken,
            Settlement::Unexplained | Settlement::Unsettled | Settlement::CutShort => {
                RunOutcome::Undecided
            }
        }
    }
}

impl fmt::Display for Settlement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Settlement::Forgiven => "A repeat did not show that, so the hunt forgives the run.",
            Settlement::Recurred => {
                "A repeat showed that too, but the scenario or its programs may be the cause."
            }
            Settlement::Unexplained => {
                "A repeat did not show that, and no measurement blames the machine."
            }
            Settlement::Unsettled => "No repeat could settle that.",
            Settlement::CutShort => "The time of --for ended while the run waited.",
            Settlement::Replaced | Settlement::Unserved => "Other runs take its place.",
            Settlement::LacksSdk => {
                "no program wrote to its file for assertions: build with the SDK, and initialise it"
            }
        })
    }
}
