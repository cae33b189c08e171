//! The reasons why a run tested too little to mean anything.

use std::fmt;
use std::time::Duration;

use testimony_core::Model;

use super::{Recovery, RunSummary, Trouble, commits, idle_cuts, idle_losses};
use crate::plan::{Plan, Script};
use crate::units::number::counted;
use crate::units::span;

/// Operations per second that suffice, however many more the rate allowed for.
const ENOUGH_PER_SECOND: u64 = 10;
/// Operations that even the shortest run must complete.
const COMPLETED_MIN: u64 = 10;
/// One in so many of the calls that a plan lists or allows for must complete.
const COMPLETED_ONE_IN: u64 = 10;
/// A function of which this many calls were expected must have completed at least once.
const EXPECTED_MIN: u64 = 20;

/// One reason why a run tested too little. Its text says what is missing and what to do.
/// Later releases may know more reasons.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shortcoming {
    /// The run did not come to its end.
    Unfinished,
    /// The user ended the run early.
    Interrupted {
        /// How long the clients had worked.
        worked: Duration,
        /// How much of the planned time was left.
        left_out: Duration,
        /// How many planned faults had not begun.
        faults: u64,
    },
    /// Most answers to a function lacked what the user says is in them.
    Misread {
        /// The function whose answers were not understood.
        function: String,
        /// The error for the first answer that was not understood.
        first: String,
    },
    /// Hardly anything was answered.
    FewCompleted {
        /// How many operations completed.
        completed: u64,
        /// The least number of operations that had to complete.
        needed: u64,
    },
    /// A function of the mix was never completed.
    FunctionMissing {
        /// The function of which no call completed.
        function: String,
        /// About how many calls of the function were expected to complete.
        expected: u64,
    },
    /// No compare-and-set matched.
    NoCasSwapped {
        /// How many compare-and-sets completed, all without a match.
        completed: u64,
    },
    /// Nothing was answered in the time of faults.
    NothingDuringFaults,
    /// None of the planned faults took effect.
    NoFaultTookEffect {
        /// How many faults were planned.
        planned: u64,
    },
    /// Fewer than half of the planned faults took effect.
    FewFaultsTookEffect {
        /// How many faults were planned and not cut off by an interruption.
        planned: u64,
        /// How many faults took effect.
        verified: u64,
    },
    /// Faults were not undone.
    HealFailed {
        /// The number of faults whose heal failed.
        count: u64,
    },
    /// Some nodes did not serve after the last heal.
    NotRecovered {
        /// The names of the nodes that did not serve.
        silent: Vec<String>,
    },
    /// Keys were not read at the end.
    FinalReadsMissing {
        /// How many keys were used.
        keys: u64,
        /// The keys that were not read.
        missing: Vec<String>,
    },
    /// The run ended after its warm-up, in which no operation was completed.
    NothingCompleted {
        /// How many operations were called.
        invoked: u64,
        /// How long the clients had worked.
        worked: Duration,
    },
    /// Hardly any transaction of one shape committed.
    FewCommitted {
        /// The kind of transaction that seldom committed, such as read-only or updating.
        shape: String,
        /// How many transactions of this kind committed.
        count: u64,
        /// The least number of transactions that had to commit.
        needed: u64,
    },
    /// Planned faults never began, because earlier ones took too long.
    FaultsOutOfTime {
        /// The number of faults that never began.
        count: u64,
        /// Why the first of the late faults never began.
        reason: String,
    },
    /// Hardly any of the calls that the plan lists was answered.
    FewListedCompleted {
        /// How many calls the plan lists.
        listed: u64,
        /// How many calls completed.
        completed: u64,
        /// The least number of calls that had to complete.
        needed: u64,
    },
    /// No cut has held back anything that the nodes sent.
    IdleCuts {
        /// The number of cuts.
        count: u64,
        /// What to change, in words.
        advice: String,
    },
    /// The run's only faults were power losses of nodes that had changed none of their files.
    IdleLosses {
        /// The number of power losses.
        count: u64,
    },
}

/// Lists the reasons why a run tested too little to count as a pass. `plan` matters only if it
/// lists its calls, or has a workload of the user's own.
pub(super) fn find_all(summary: &RunSummary, plan: Option<&Plan>) -> Vec<Shortcoming> {
    // If no operation ever completed, skip most checks. They would fail as a consequence, and
    // their advice would mislead.
    let ended_in_warm_up = summary.finished && !summary.interrupted && !summary.reached_faults;
    if ended_in_warm_up && summary.completed() == 0 {
        let mut found = vec![Shortcoming::NothingCompleted {
            invoked: summary.invoked(),
            worked: summary.worked,
        }];
        found.extend(check_misread_answers(summary));
        return found;
    }

    let mut found = check_ran_to_end(summary);
    found.extend(check_misread_answers(summary));
    found.extend(check_workload(summary, plan));
    found.extend(idle_cuts::check(summary, plan));
    found.extend(idle_losses::check(summary));
    found.extend(check_faults(summary));
    found.extend(check_recovery_and_final_reads(summary));
    found
}

/// Checks that the run finished, and that the user did not cut it short.
fn check_ran_to_end(summary: &RunSummary) -> Vec<Shortcoming> {
    let mut found = Vec::new();
    if !summary.finished {
        found.push(Shortcoming::Unfinished);
    }
    if summary.interrupted && !summary.left_out.is_zero() {
        found.push(Shortcoming::Interrupted {
            worked: summary.worked,
            left_out: summary.left_out,
            faults: summary.injections_cut_off,
        });
    }
    found
}

/// Checks that enough operations completed, by the rules for the plan's kind of workload.
fn check_workload(summary: &RunSummary, plan: Option<&Plan>) -> Vec<Shortcoming> {
    if let Some(plan) = plan {
        if let Some(script) = &plan.script {
            return check_listed_operations(summary, plan, script);
        }
        // A run without a history may have only assertions, so the lab judges whether it has tested
        // enough.
        if summary.mix.is_empty() && !plan.has_history() {
            return Vec::new();
        }
    }

    check_operations(summary, plan)
}

fn check_misread_answers(summary: &RunSummary) -> impl Iterator<Item = Shortcoming> {
    let misread = summary.misread.iter();
    let mattered = misread.filter(|(function, _)| is_misread(summary, function));
    mattered.map(|(function, misread)| Shortcoming::Misread {
        function: function.clone(),
        first: misread.first.clone(),
    })
}

/// Whether answers that were not understood are why too little is known. A few do no harm: under
/// faults a system may answer anything. One in ten does: if a server answers `{}` for an absent key
/// and the scenario does not say so, it could lose keys unnoticed.
fn is_misread(summary: &RunSummary, function: &str) -> bool {
    let Some(misread) = summary.misread.get(function) else {
        return false;
    };
    let counts = summary.operations.get(function);
    let completed = counts.map_or(0, |counts| counts.completed);
    let is_missed = function == "read" && !summary.final_reads.missing.is_empty();
    is_missed || misread.answers > completed / 10
}

fn check_operations(summary: &RunSummary, plan: Option<&Plan>) -> Vec<Shortcoming> {
    let mut found = Vec::new();
    let completed = summary
        .completed()
        .saturating_sub(summary.final_reads.completed);
    let needed = completed_needed(summary);
    if completed < needed {
        found.push(Shortcoming::FewCompleted { completed, needed });
    } else if let Some(few_committed) = commits::too_few(summary) {
        found.push(few_committed);
    }
    // The steps of rounds decide what is called, and not the mix.
    if plan.is_some_and(Plan::has_rounds) {
        found.extend(functions_called_in_vain(summary));
    } else {
        found.extend(missing_functions(summary, completed));
    }
    let has_own_model = plan.is_some_and(|plan| plan.model() == Model::Own);
    let cas = summary
        .operations
        .get("cas")
        .map_or(0, |counts| counts.completed);
    if cas >= EXPECTED_MIN && summary.cas_swapped == 0 && !has_own_model {
        found.push(Shortcoming::NoCasSwapped { completed: cas });
    }
    if summary.reached_faults && summary.completed_during_faults == 0 {
        found.push(Shortcoming::NothingDuringFaults);
    }
    found
}

/// A plan that lists its calls is judged by those calls. A shrunk plan has two or three, and a
/// correct system may well refuse the one that showed the bug, such as a read from a cut-off node.
fn check_listed_operations(summary: &RunSummary, plan: &Plan, script: &Script) -> Vec<Shortcoming> {
    let listed = script.calls.len() as u64;
    // A crash may need faults alone. A plan with neither calls nor faults tests nothing.
    let least = u64::from(plan.injections.is_empty());
    let share = listed.div_ceil(COMPLETED_ONE_IN).max(least);
    let completed = summary.completed();
    let needed = share.min(completed_needed(summary));
    if completed < needed {
        return vec![Shortcoming::FewListedCompleted {
            listed,
            completed,
            needed,
        }];
    }
    functions_called_in_vain(summary)
}

fn functions_called_in_vain(summary: &RunSummary) -> Vec<Shortcoming> {
    let rows = summary.operations.iter();
    rows.filter(|(_, counts)| counts.invoked >= EXPECTED_MIN && counts.completed == 0)
        .filter(|(function, _)| !is_misread(summary, function))
        .map(|(function, counts)| Shortcoming::FunctionMissing {
            function: function.clone(),
            expected: counts.invoked,
        })
        .collect()
}

fn completed_needed(summary: &RunSummary) -> u64 {
    let enough = summary.worked.as_secs().saturating_mul(ENOUGH_PER_SECOND);
    enough
        .min(summary.operations_planned / COMPLETED_ONE_IN)
        .max(COMPLETED_MIN)
}

fn missing_functions(summary: &RunSummary, completed: u64) -> Vec<Shortcoming> {
    let total: u64 = summary.mix.values().copied().map(u64::from).sum();
    let absent = |function: &str| {
        summary
            .operations
            .get(function)
            .is_none_or(|counts| counts.completed == 0)
    };
    let expected = |weight: u32| completed * u64::from(weight) / total.max(1);
    summary
        .mix
        .iter()
        .map(|(function, weight)| (function, expected(*weight)))
        .filter(|(function, expected)| *expected >= EXPECTED_MIN && absent(function))
        .filter(|(function, _)| !is_misread(summary, function))
        .map(|(function, expected)| Shortcoming::FunctionMissing {
            function: function.clone(),
            expected,
        })
        .collect()
}

/// Checks that fault injection worked: there was time for every fault, at least half of the
/// attempts took effect, and no heal failed. Returns what went wrong.
fn check_faults(summary: &RunSummary) -> Vec<Shortcoming> {
    let totals = summary.all_injections();
    let mut found = Vec::new();
    found.extend(check_time_for_faults(summary));

    // An idle fault has neither tested nor failed.
    let left_aside = count_skipped_faults(summary) + summary.idle_faults().count() as u64;
    let attempted = totals.planned.saturating_sub(left_aside);
    if attempted > 0 && totals.verified == 0 {
        found.push(Shortcoming::NoFaultTookEffect { planned: attempted });
    } else if totals.verified * 2 < attempted {
        found.push(Shortcoming::FewFaultsTookEffect {
            planned: attempted,
            verified: totals.verified,
        });
    }

    if totals.heal_failed > 0 {
        found.push(Shortcoming::HealFailed {
            count: totals.heal_failed,
        });
    }
    found
}

/// Reports the faults for which the run had no time left, if there are any.
fn check_time_for_faults(summary: &RunSummary) -> Option<Shortcoming> {
    let late: Vec<_> = summary
        .troubles
        .iter()
        .filter(|fault| fault.trouble == Trouble::OutOfTime)
        .collect();
    let first = late.first()?;
    Some(Shortcoming::FaultsOutOfTime {
        count: late.len() as u64,
        reason: first.reason.clone(),
    })
}

/// Counts the faults that were never attempted, because the run was interrupted or out of time, or
/// because their node refused to run.
fn count_skipped_faults(summary: &RunSummary) -> u64 {
    let late_or_refused = summary
        .troubles
        .iter()
        .filter(|fault| matches!(fault.trouble, Trouble::OutOfTime | Trouble::NodeRefused))
        .count() as u64;
    summary.injections_cut_off.saturating_add(late_or_refused)
}

fn check_recovery_and_final_reads(summary: &RunSummary) -> Vec<Shortcoming> {
    let mut found = Vec::new();
    if let Recovery::NotRecovered { silent } = &summary.recovery {
        found.push(Shortcoming::NotRecovered {
            silent: silent.clone(),
        });
    }
    let reads = &summary.final_reads;
    if !reads.missing.is_empty() && !is_misread(summary, "read") {
        let missing = reads.missing.clone();
        found.push(Shortcoming::FinalReadsMissing {
            keys: reads.keys,
            missing,
        });
    }
    found
}

impl fmt::Display for Shortcoming {
    /// Tells the user why the run tested too little, in the form "problem: advice".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Shortcoming::Unfinished => f.write_str(UNFINISHED),
            Shortcoming::Interrupted {
                worked: elapsed,
                left_out: remaining,
                faults: faults_not_begun,
            } => f.write_str(&describe_interrupted(
                *elapsed,
                *remaining,
                *faults_not_begun,
            )),
            Shortcoming::NothingCompleted {
                invoked,
                worked: elapsed,
            } => f.write_str(&describe_nothing_completed(*invoked, *elapsed)),
            Shortcoming::FewCommitted {
                shape: transaction_kind,
                count,
                needed,
            } => f.write_str(&describe_few_committed(transaction_kind, *count, *needed)),
            Shortcoming::Misread {
                function,
                first: first_error,
            } => write!(
                f,
                "answers to `{function}` were not understood ({first_error}): fix the pointer in \
                 [system.http.{function}], or list such an answer there"
            ),
            Shortcoming::FewCompleted { completed, needed } => write!(
                f,
                "only {} completed before the final reads, at least {needed} are needed: give the \
                 run more `time` or `clients`, or check the nodes' output for errors",
                count_with_was_or_were(*completed, "operation")
            ),
            Shortcoming::FewListedCompleted {
                listed: scripted,
                completed,
                needed,
            } => f.write_str(&describe_few_scripted_calls(*scripted, *completed, *needed)),
            Shortcoming::FunctionMissing { function, expected } => write!(
                f,
                "no `{function}` completed, about {expected} were expected: check its request \
                 and the errors in history.jsonl, or remove `{function}` from the mix"
            ),
            // No compare-and-set (cas) found the value that it expected.
            Shortcoming::NoCasSwapped { completed } => write!(
                f,
                "none of {completed} completed cas matched, so they tested little: make sure \
                 that the client reports `actual`, or use more keys"
            ),
            Shortcoming::NothingDuringFaults => f.write_str(NOTHING_DURING_FAULTS),
            Shortcoming::NoFaultTookEffect { planned } => {
                f.write_str(&describe_no_verified_fault(*planned))
            }
            Shortcoming::FewFaultsTookEffect { planned, verified } => write!(
                f,
                "only {verified} of {planned} planned faults were verified, at least half are \
                 needed: check the reasons in summary.json, or choose other faults with \
                 `nemesis`"
            ),
            Shortcoming::FaultsOutOfTime { count, reason } => {
                f.write_str(&describe_out_of_time(*count, reason))
            }
            Shortcoming::IdleCuts { count, advice } => {
                f.write_str(&idle_cuts::describe(*count, advice))
            }
            Shortcoming::IdleLosses { count } => f.write_str(&idle_losses::describe(*count)),
            Shortcoming::HealFailed { count } => f.write_str(&describe_not_healed(*count)),
            Shortcoming::NotRecovered { silent } => f.write_str(&describe_not_recovered(silent)),
            Shortcoming::FinalReadsMissing { keys, missing } => {
                f.write_str(&describe_unread_keys(*keys, missing))
            }
        }
    }
}

const UNFINISHED: &str = "the run did not finish, so its final reads are missing: run it again without \
     interrupting it, or check the nodes' output for errors";

const NOTHING_DURING_FAULTS: &str = "no operation completed while faults were active: use milder \
     faults (`nemesis`), longer gaps between them, or a longer `time`";

fn describe_not_healed(faults: u64) -> String {
    format!(
        "{} not verified as healed, so the end of the run was not fault-free: check \
         injections.jsonl and the nodes' output, or increase `verify_timeout` if a node only needs \
         longer to restart",
        count_with_was_or_were(faults, "fault")
    )
}

fn describe_out_of_time(faults: u64, reason: &str) -> String {
    format!(
        "{} never injected, because {reason}: increase `verify_timeout` if the nodes or the \
         machine are slow, or check the nodes' output",
        count_with_was_or_were(faults, "planned fault")
    )
}

fn describe_not_recovered(silent: &[String]) -> String {
    format!(
        "after the last heal no update completed through {}, and reads alone do not show that a \
         node serves: check the nodes' output, or increase `recovery` in the plan",
        silent.join(", ")
    )
}

fn describe_unread_keys(keys: u64, missing: &[String]) -> String {
    let verb = if missing.len() == 1 { "was" } else { "were" };
    let advice = if (missing.len() as u64) < keys {
        "other keys could be read, so check the errors of these reads in history.jsonl"
    } else {
        "check the nodes' output"
    };
    format!(
        "{} of {} {verb} not read at the end ({}), so lost updates could go unnoticed: {advice}. \
         `final_reads` sets how long a read is retried, and a higher `unknowns_per_key` in \
         [workload] makes the run use fewer keys",
        missing.len(),
        counted(keys, "key"),
        first_few(missing)
    )
}

fn describe_few_scripted_calls(listed: u64, completed: u64, needed: u64) -> String {
    if listed == 0 {
        return "the plan lists neither a call nor a fault: add some, or remove [script]"
            .to_owned();
    }
    format!(
        "{completed} of the {} that the plan lists completed, and at least {needed} must: check \
         their errors in history.jsonl, and the nodes' output",
        counted(listed, "call")
    )
}

fn describe_few_committed(shape: &str, committed: u64, needed: u64) -> String {
    format!(
        "only {committed} of the {shape} calls committed, at least {needed} are needed to test \
         isolation: check their errors, or use more keys or a longer `time`"
    )
}

fn describe_nothing_completed(invoked: u64, worked: Duration) -> String {
    format!(
        "none of {} completed in {} without faults, so the run stopped: fix the errors, or \
         increase `warm_up` if the cluster starts slowly",
        counted(invoked, "operation"),
        span::format(Duration::from_secs(worked.as_secs()))
    )
}

/// A count with its verb: `1 fault was`, or `2 faults were`.
fn count_with_was_or_were(number: u64, noun: &str) -> String {
    let verb = if number == 1 { "was" } else { "were" };
    format!("{} {verb}", counted(number, noun))
}

fn describe_interrupted(worked: Duration, left_out: Duration, faults: u64) -> String {
    let not_begun = match faults {
        0 => String::new(),
        _ => format!(", and {} had not begun", counted(faults, "planned fault")),
    };
    format!(
        "the run was interrupted after {} under load, {} early{not_begun}: let it finish, or plan \
         a shorter run with --time",
        rounded(worked),
        rounded(left_out)
    )
}

fn describe_no_verified_fault(planned: u64) -> String {
    let problem = match planned {
        1 => "the planned fault was not verified".to_owned(),
        _ => format!("none of the {planned} planned faults was verified"),
    };
    format!(
        "{problem}: injections.jsonl gives the reasons; to run without faults, set `nemesis` to \
         none"
    )
}

/// Formats a span, rounded up to a tenth of a second.
fn rounded(span: Duration) -> String {
    let tenths = u64::try_from(span.as_millis().div_ceil(100)).unwrap_or(u64::MAX);
    span::format(Duration::from_millis(tenths.saturating_mul(100)))
}

/// The first few words, and how many more there are.
fn first_few(words: &[String]) -> String {
    const SHOWN: usize = 5;
    let shown = words
        .iter()
        .take(SHOWN)
        .cloned()
        .collect::<Vec<_>>()
        .join(", ");
    match words.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
