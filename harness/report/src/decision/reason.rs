//! The reasons why a run did not meet a requirement for a pass, and their sentences.

use std::fmt;

use testimony_engine::finding::Finding;
use testimony_engine::proof::{CalmCalls, Proof};
use testimony_engine::{Nanos, Shortcoming};

use super::findings;
use crate::words::phrase;

/// The sentence for a history of transactions that is legal only because no write was ever read.
pub(crate) const NO_WRITE_READ: &str = "No read shows any write, or too few writes are read \
    afterwards, so nothing was tested.";
/// The same for a history of objects.
pub(crate) const UPDATES_UNREAD: &str = "Next to nothing was tested, since an update counts only \
    if its key is read afterwards. End the history with a read of each key.";

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reason {
    /// The lab's own sentence about why the run broke off.
    Remark(String),
    /// The error of a scenario's command that the shell could not start.
    Unstarted(String),
    CountDiffers {
        recorded: u64,
        counted: u64,
    },
    NoWriteObserved,
    NoUpdate,
    UpdatesUnread,
    TooFewResultsJudged,
    TooLittleTimeJudged,
    /// Too few calls completed in a run that had to lower its load.
    TooSlow {
        completed: u64,
        needed: u64,
    },
    ProgressUnwatched,
    FailedCalls {
        function: String,
        /// The key, if the calls on other keys did not fail as often.
        key: Option<String>,
        calls: CalmCalls,
    },
    UnlistedStatus {
        function: String,
        status: u16,
        meaning: StatusMeaning,
    },
    NoFailover {
        /// For how long a fault kept the leader away at most.
        longest: Nanos,
        /// Whether that fault waited for another leader, up to the plan's `recovery`.
        was_awaited: bool,
    },
    IneffectiveFault {
        name: String,
        /// Why the first try to inject the fault failed.
        note: Option<String>,
    },
    /// A finding that is no violation, because something other than the system may have caused it.
    InconclusiveFinding(Box<Finding>),
    Shortcoming(Shortcoming),
    /// The run did not carry out the step that checks this requirement for a pass.
    SkippedCheck(Proof),
}

impl Reason {
    /// Whether this may only follow from another reason, as missing reads do from a node's exit.
    pub(crate) fn is_effect(&self) -> bool {
        matches!(
            self,
            Reason::Shortcoming(_) | Reason::TooSlow { .. } | Reason::SkippedCheck(_)
        )
    }
}

/// What an HTTP status usually means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatusMeaning {
    Success,
    Absent,
    Redirect,
}

impl fmt::Display for Reason {
    /// Tells the user why a test run could not pass, and what to change if that is known.
    ///
    /// An excuse is a setting that tolerates some findings around certain kinds of faults.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Remark(remark) => f.write_str(remark),
            Reason::Unstarted(failure) => write!(
                f,
                "A command of the scenario could not be started, so correct it: {failure}"
            ),
            Reason::CountDiffers { recorded, counted } => write!(
                f,
                "The recording has {recorded} completed operations, but the run counted \
                 {counted}: it was changed or cut."
            ),
            Reason::NoWriteObserved => f.write_str(NO_WRITE_READ),
            Reason::NoUpdate => {
                f.write_str("The history has no completed update. Record some, or remove `model`.")
            }
            Reason::UpdatesUnread => f.write_str(UPDATES_UNREAD),
            Reason::TooFewResultsJudged => f.write_str(
                "`findings.excuses` left less than a tenth of the results after the first fault \
                 to judge: shorten its `for`, or lengthen `nemesis.gap`.",
            ),
            Reason::TooLittleTimeJudged => f.write_str(
                "`findings.excuses` covered a symptom, and left less than a tenth of the time \
                 after the first fault to judge: shorten its `for`, or lengthen `nemesis.gap`.",
            ),
            Reason::TooSlow { completed, needed } => write!(
                f,
                "the cluster completed only {}, and this `rate` needs {needed}: set it to what the \
                 cluster completes in a second",
                phrase::counted(*completed, "operation")
            ),
            Reason::ProgressUnwatched => f.write_str(
                "Excuses, exits and failed heals left less than a tenth of the time to judge \
                 `require_progress`. If no heal has failed, lengthen `nemesis.gap`.",
            ),
            Reason::FailedCalls {
                function,
                key,
                calls,
            } => write!(
                f,
                "{} of `{function}`{} failed under no fault, the last with: {}",
                phrase::counted(calls.unsuccessful(), "call"),
                key.as_ref()
                    .map_or_else(String::new, |key| format!(" on the key {key}")),
                calls.last_error
            ),
            Reason::UnlistedStatus {
                function,
                status,
                meaning,
            } => f.write_str(&describe_unlisted_status(function, *status, *meaning)),
            Reason::NoFailover {
                longest,
                was_awaited,
            } => f.write_str(&describe_missed_failover(*longest, *was_awaited)),
            Reason::IneffectiveFault { name, note } => {
                let why = note.as_deref().unwrap_or("the run ended first");
                let why = why.trim_end_matches([':', ' ']);
                write!(f, "The fault `{name}` never took effect: {why}.")
            }
            Reason::InconclusiveFinding(finding) => {
                f.write_str(&findings::in_words(*finding.clone()).text)
            }
            // The run's summary has found a defect of the test itself, which has its own text.
            Reason::Shortcoming(shortcoming) => shortcoming.fmt(f),
            Reason::SkippedCheck(proof) => f.write_str(describe_skipped_check(*proof)),
        }
    }
}

fn describe_unlisted_status(function: &str, status: u16, meaning: StatusMeaning) -> String {
    let (key, condition) = match meaning {
        StatusMeaning::Success => ("ok", "it took effect"),
        StatusMeaning::Absent => ("absent", "there is no such key"),
        StatusMeaning::Redirect => ("redirect", "the node has not applied it"),
    };
    format!(
        "A {function} was answered with {status}, which the scenario does not list. If that means \
         that {condition}, add `{key} = {status}` to [system.http.{function}], and otherwise \
         `unknown = {status}`."
    )
}

fn describe_missed_failover(longest: Nanos, was_awaited: bool) -> String {
    let key = if was_awaited {
        "recovery"
    } else {
        "nemesis.duration"
    };
    format!(
        "No failover was tested: a fault took the leader away for {}, and no other node led. If an \
         election takes longer, raise `{key}`. If the leader is fixed, set \
         `require_failover = false`.",
        phrase::duration(longest.0)
    )
}

fn describe_skipped_check(proof: Proof) -> &'static str {
    match proof {
        Proof::Members => "the run ended before the removed nodes were confirmed as members",
        Proof::Service => {
            "not every node was asked to serve after the last heal: increase `recovery` or `rate`"
        }
        Proof::Replicas => "the run ended before its replicas were compared",
        Proof::Agreement => "the run ended before the fields of `findings.agree` were compared",
        Proof::Logs => "the run ended before the nodes' logs were searched to their end",
        Proof::Assertions => "the run ended before the assertions were read to their end",
        Proof::Workload => "the run ended before its workload program did",
        Proof::Check => "the run ended before its check",
        _ => "the run did not come to its end",
    }
}
