//! Decides whether a node that ended by itself has crashed.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use super::faults::{Faults, reaches, removes};
use super::output::{
    cause_behind_reason, gist, is_panic, is_request_line, printable, reason, without_numbers,
};
use super::record::{Finding, FindingKind, Symptom, listed};
use super::rules::{ExpectedExit, FindingRules};
use crate::cluster::node::NodeName;
use crate::fault::action::Action;
use crate::proof::{Blame, Excuse, Sign};
use crate::units::nanos::Nanos;

/// SIGHUP, SIGINT, SIGQUIT, SIGKILL and SIGTERM, which another process sends, and SIGXCPU and
/// SIGXFSZ, which enforce a `ulimit`. Linux and macOS give them the same numbers.
const SIGNALS_FROM_OUTSIDE: [i32; 7] = [1, 2, 3, 9, 15, 24, 25];
/// SIGFPE and SIGSEGV.
const SIGNALS_OF_BAD_CODE: [i32; 2] = [8, 11];
/// SIGILL, SIGTRAP and SIGABRT, and SIGBUS as Linux numbers it.
const SIGNALS_OF_ABORTS: [i32; 4] = [4, 5, 6, 7];
/// A shell or a JVM exits with this number plus that of the signal.
const SIGNAL_BASE: i32 = 128;
/// A shell exits with these if it cannot run a program.
const NOT_EXECUTED: [i32; 2] = [126, 127];

/// How long a server may take to exit on a signal.
const SHUTDOWN: Duration = Duration::from_secs(10);

/// The signal names to look for in a log. A server that handles one exits with code 0, and the
/// kernel does not tell its parent of the signal. Such a line can keep the exit from being a
/// violation, but never lets the run pass.
pub(super) const STOP_SIGNALS: [&str; 2] = ["SIGTERM", "SIGINT"];
const SIGKILL: i32 = 9;

/// The excuses that an exit may have, in the order in which they are tried: the declared first.
const EXCUSES: [Excuse; 13] = [
    Excuse::ExpectedExit,
    Excuse::ExitingFault,
    Excuse::RunOver,
    Excuse::ExcusingFault,
    Excuse::DamagedData,
    Excuse::FailedDisk,
    Excuse::Removed,
    Excuse::OutOfMemory,
    Excuse::DiskFull,
    Excuse::FailedKill,
    Excuse::EndedFromOutside,
    Excuse::CutOff,
    Excuse::SwitchedOff,
];

/// What the lab has measured of the machine when a node ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Shortage {
    /// Whether the kernel has killed a process for lack of memory since the last measurement.
    pub has_oom_kill: bool,
    /// Whether hardly any memory is available.
    pub lacks_memory: bool,
    /// Whether hardly any room is left on the disk of the run's folder.
    pub lacks_disk: bool,
}

/// What the lab was doing to a node that ended. The lab sees to its next start by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// The node had run on a disk that refused to save.
    BrokenDisk,
    /// The node had started after its disk was healed.
    HealedDisk,
    /// The node had started on damaged data, which the lab can still repair.
    DamagedData,
    /// The node was outside of the members, and its target says that it may exit then.
    Removal,
    /// The run was trying whether the system stores a value of `value_size`.
    PaddedValue,
    /// A fault had sent SIGTERM.
    GracefulStop,
    /// The run was over, and had sent SIGTERM.
    EndOfRun,
}

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exit {
    /// The process's exit code, if it exited.
    pub code: Option<i32>,
    /// The signal that ended the process, if one did.
    pub signal: Option<i32>,
}

impl Exit {
    /// What the exit looks like, also where a shell has turned a signal into a code.
    pub(super) fn sign(self) -> Sign {
        let of_code = self.code.map(|code| code - SIGNAL_BASE);
        let signal = self.signal.or(of_code).unwrap_or_default();
        if SIGNALS_OF_BAD_CODE.contains(&signal) {
            Sign::Segfault
        } else if SIGNALS_FROM_OUTSIDE.contains(&signal) {
            Sign::Killed
        } else if SIGNALS_OF_ABORTS.contains(&signal) || self.signal.is_some() {
            Sign::Abort
        } else {
            Sign::Exit
        }
    }

    /// Whether this is the exit code of a shell that could not start its program.
    pub fn is_of_unstarted_program(self) -> bool {
        self.code.is_some_and(|code| NOT_EXECUTED.contains(&code))
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.code, self.signal) {
            (Some(code), _) => write!(f, "exit code {code}"),
            (None, Some(signal)) => write!(f, "signal {signal}"),
            (None, None) => f.write_str("an unknown cause"),
        }
    }
}

/// A node that ended although the lab did not end it.
#[derive(Clone, Debug)]
pub(super) struct Ended {
    pub(super) time: Nanos,
    pub(super) node: NodeName,
    /// The exit code or signal. `None` in a simulation, which has no processes.
    pub(super) exit: Option<Exit>,
    pub(super) lines: Vec<String>,
    /// Whether one of the lines was a panic before it was redacted.
    pub(super) has_logged_panic: bool,
    /// The reason why the exit is not a violation, if there is one.
    pub(super) excuse: Option<Excuse>,
    pub(super) occasion: Option<Occasion>,
}

/// The state of the run when a node exited.
pub(super) struct Circumstances<'a> {
    pub(super) rules: &'a FindingRules,
    pub(super) nodes: &'a [NodeName],
    pub(super) leader: Option<&'a NodeName>,
    pub(super) faults: &'a Faults,
    /// A fault that was in effect at this time or later can explain the exit.
    pub(super) since: Nanos,
    /// The texts that can explain an exit, and that the node has logged in its last seconds.
    pub(super) logged_texts: &'a [String],
    pub(super) shortage: Shortage,
    /// Whether a fault of the scenario says that it ends the node.
    pub(super) is_declared_by_fault: bool,
    /// Whether one of `findings.excuses` allows a crash at present.
    pub(super) is_crash_allowed: bool,
    /// Whether the process has met a disk that refused to save.
    pub(super) has_met_broken_disk: bool,
}

impl Ended {
    /// The first of the circumstances that can cause such an exit, if one can.
    pub(super) fn excuse_in(&self, run: &Circumstances<'_>) -> Option<Excuse> {
        EXCUSES
            .into_iter()
            .find(|excuse| excuse.explains(self.sign()) && self.is_excused_by(*excuse, run))
    }

    fn sign(&self) -> Sign {
        self.exit.map_or(Sign::Exit, Exit::sign)
    }

    /// Whether the scenario or the definition of a fault expects this exit.
    pub(super) fn is_expected(&self) -> bool {
        self.excuse.map(Excuse::blame) == Some(Blame::Declared)
    }

    /// Excuses a clean exit near the time of the run's `interrupt`, because the same signal may
    /// have stopped the server.
    pub(super) fn excuse_if_near(&mut self, interrupt: Nanos) {
        let apart = self.time.since(interrupt).max(interrupt.since(self.time));
        if apart <= SHUTDOWN && self.exit.is_some_and(|exit| exit.code == Some(0)) {
            self.excuse.get_or_insert(Excuse::Interrupted);
        }
    }

    /// Whether `excuse` applies to this exit of a node. For example, `DiskFull` applies if the
    /// machine lacked disk space.
    fn is_excused_by(&self, excuse: Excuse, run: &Circumstances<'_>) -> bool {
        match excuse {
            Excuse::ExpectedExit => self.matches_any_rule(run),
            Excuse::ExitingFault => run.is_declared_by_fault,
            Excuse::SwitchedOff => !run.rules.crash,
            // The others are circumstances of processes, which a simulation does not have.
            _ => self
                .exit
                .is_some_and(|exit| self.is_process_excused_by(excuse, exit, run)),
        }
    }

    /// Whether `excuse` applies to a node that was a real process, and ended with `exit`.
    fn is_process_excused_by(&self, excuse: Excuse, exit: Exit, run: &Circumstances<'_>) -> bool {
        match excuse {
            Excuse::RunOver => self.occasion == Some(Occasion::EndOfRun),
            Excuse::ExcusingFault => run.is_crash_allowed,
            Excuse::DamagedData => run.faults.damaged.contains(&self.node),
            Excuse::FailedDisk => run.has_met_broken_disk,
            Excuse::Removed => self.has_left_after_removal(run),
            Excuse::OutOfMemory => {
                run.shortage.lacks_memory || (run.shortage.has_oom_kill && is_by_sigkill(exit))
            }
            Excuse::DiskFull => run.shortage.lacks_disk,
            Excuse::FailedKill => run.faults.has_survived_a_kill(&self.node),
            Excuse::EndedFromOutside => {
                exit.sign() == Sign::Killed
                    || exit.is_of_unstarted_program()
                    || self.has_handled_stop_signal(run)
            }
            Excuse::CutOff => self.is_clean_exit() && self.is_cut_off(run),
            _ => false,
        }
    }

    /// Whether a rule declares this exit as expected.
    fn matches_any_rule(&self, run: &Circumstances<'_>) -> bool {
        let mut rules = run.rules.expected_exits.iter();
        rules.any(|rule| self.matches_rule(rule, run.logged_texts))
    }

    /// Whether the node shut itself down after it was removed from the cluster.
    fn has_left_after_removal(&self, run: &Circumstances<'_>) -> bool {
        let was_removed = run
            .faults
            .since(run.since)
            .any(|action| removes(action, &self.node));
        // Some servers leave by sending SIGTERM to themselves.
        let has_signalled_itself =
            self.occasion == Some(Occasion::Removal) && self.sign() == Sign::Killed;
        has_signalled_itself || (was_removed && self.deliberate_code().is_some())
    }

    /// Whether the node shut down on a signal. It then exits with code 0, so only its log shows it.
    fn has_handled_stop_signal(&self, run: &Circumstances<'_>) -> bool {
        let mut logged = run.logged_texts.iter();
        self.is_clean_exit() && logged.any(|text| STOP_SIGNALS.contains(&text.as_str()))
    }

    /// Whether the node exited with code 0, and without a panic.
    fn is_clean_exit(&self) -> bool {
        self.deliberate_code() == Some(0)
    }

    /// The exit code, unless a signal or a panic has ended the node.
    fn deliberate_code(&self) -> Option<i32> {
        let code = self.exit?.code?;
        let has_panicked = self.has_logged_panic || self.lines.iter().any(|line| is_panic(line));
        (code < SIGNAL_BASE && !has_panicked).then_some(code)
    }

    fn matches_rule(&self, rule: &ExpectedExit, logged_texts: &[String]) -> bool {
        let code = self.exit.and_then(|exit| exit.code);
        let signal = self.exit.and_then(|exit| exit.signal);
        (rule.code.is_none() || rule.code == code)
            && (rule.signal.is_none() || rule.signal == signal)
            && rule
                .log
                .as_ref()
                .is_none_or(|text| logged_texts.contains(text))
    }

    /// Whether the node could not reach its leader, a majority or a service. Its own kill or pause
    /// does not cut it off.
    fn is_cut_off(&self, run: &Circumstances<'_>) -> bool {
        let on_others = |action: &&Action| !action.lives().contains(&self.node);
        let actions = run.faults.since(run.since).filter(on_others);
        let is_reached = |other: &NodeName| reaches(actions.clone(), &self.node, other);
        let reached = run.nodes.iter().filter(|other| is_reached(other)).count();
        let mut needed = run.leader.into_iter().chain(run.faults.declared.services());
        reached * 2 <= run.nodes.len() || !needed.all(is_reached)
    }

    pub(super) fn cause(&self) -> String {
        let parts = [self.exit.map(|exit| exit.to_string()), gist(&self.lines)];
        Vec::from_iter(parts.into_iter().flatten()).join(": ")
    }
}

/// Whether SIGKILL ended a process, also where a shell or a JVM has turned it into an exit code.
fn is_by_sigkill(exit: Exit) -> bool {
    exit.signal == Some(SIGKILL) || exit.code == Some(SIGNAL_BASE + SIGKILL)
}

/// One finding for all nodes that ended alike, in the order of the first of them.
pub(super) fn findings(ended: &[Ended]) -> Vec<Finding> {
    let mut groups: Vec<(String, Vec<&Ended>)> = Vec::new();
    for node_exit in ended {
        let cause = node_exit.cause();
        let alike = groups.iter_mut().find(|(group_cause, group)| {
            *group_cause == cause && group[0].excuse == node_exit.excuse
        });
        match alike {
            Some((_, group)) => group.push(node_exit),
            None => groups.push((cause, vec![node_exit])),
        }
    }
    groups
        .iter()
        .map(|(cause, alike)| crash_of(cause, alike))
        .collect()
}

/// The finding for exits that have the same cause and the same excuse.
fn crash_of(cause: &str, alike: &[&Ended]) -> Finding {
    let nodes = BTreeSet::from_iter(alike.iter().map(|ended| ended.node.clone()));
    let nodes = Vec::from_iter(nodes);
    let text = sentence(&nodes, alike);
    let first = alike[0];
    let mut finding = Finding::new(FindingKind::Crash, first.time, nodes, text);
    finding.lines.clone_from(&first.lines);
    finding = match first.sign() {
        Sign::Killed => finding.showing(Symptom::Killed),
        Sign::Abort => finding.showing(Symptom::Abort),
        Sign::Segfault => finding.showing(Symptom::Segfault),
        _ => finding,
    };
    finding.because(cause).with_any(first.excuse)
}

/// One sentence for all nodes that ended alike, from each node's exit and the end of its log.
pub fn in_sentences<'a>(ended: impl Iterator<Item = (&'a NodeName, Exit, &'a str)>) -> Vec<String> {
    let to_ended = |(node, exit, log): (&NodeName, Exit, &str)| {
        let lines = log
            .lines()
            .map(str::trim_end)
            .filter(|line| !line.is_empty() && !is_request_line(line));
        Ended {
            time: Nanos::ZERO,
            node: node.clone(),
            exit: Some(exit),
            lines: lines.map(printable).collect(),
            has_logged_panic: false,
            excuse: None,
            occasion: None,
        }
    };
    let findings = findings(&Vec::from_iter(ended.map(to_ended)));
    findings.into_iter().map(|finding| finding.text).collect()
}

/// The text of the finding for `nodes`, whose exits all have the same cause.
fn sentence(nodes: &[NodeName], exits: &[&Ended]) -> String {
    let first = exits[0];
    // Say nothing of the logs at the end of the run, because they are no longer read then.
    if first.occasion == Some(Occasion::EndOfRun) {
        return format!("{} ended with {}.", listed(nodes), first.cause());
    }

    let ended = describe_ending(nodes, first.occasion);
    let cause = common_words(exits, cause_behind_reason);
    let behind = cause.map_or_default(|cause| format!(", caused by {cause}"));
    match (common_words(exits, reason), first.exit) {
        (Some(reason), Some(exit)) => format!("{ended}: {reason} ({exit}){behind}."),
        (Some(reason), None) => format!("{ended}: {reason}{behind}."),
        (None, Some(exit)) => format!("{ended} with {exit} and logged no reason."),
        (None, None) => format!("{ended}."),
    }
}

/// Says which nodes ended and when, as in "n1 ended by itself after SIGTERM".
fn describe_ending(nodes: &[NodeName], occasion: Option<Occasion>) -> String {
    let pronoun = if nodes.len() == 1 {
        "itself"
    } else {
        "themselves"
    };
    let when = match occasion {
        Some(Occasion::HealedDisk) => " at a start on its healed disk",
        Some(Occasion::GracefulStop) => " after SIGTERM",
        Some(Occasion::PaddedValue) => " at the first write of a long text (`value_size`)",
        _ => "",
    };
    format!("{} ended by {pronoun}{when}", listed(nodes))
}

/// What `pick` takes from the logs of exits with one cause, without its numbers if those differ.
fn common_words(exits: &[&Ended], pick: fn(&[String]) -> Option<String>) -> Option<String> {
    let mut picked = exits.iter().filter_map(|ended| pick(&ended.lines));
    let first = picked.next()?;
    if picked.all(|other| other == first) {
        Some(first)
    } else {
        Some(without_numbers(&first))
    }
}
