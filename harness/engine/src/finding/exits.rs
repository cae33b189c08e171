//! Decides whether a node that ended by itself has crashed.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use super::faults::{Faults, reaches, removes};
use super::output::{gist, is_panic, printable, reason, without_numbers};
use super::record::{Finding, FindingKind, listed};
use super::rules::{ExpectedExit, FindingRules};
use crate::cluster::node::NodeName;
use crate::fault::action::Action;
use crate::proof::{Blame, Excuse};
use crate::units::nanos::Nanos;

/// SIGHUP, SIGINT, SIGQUIT, SIGKILL and SIGTERM, which another process sends, and SIGXCPU and
/// SIGXFSZ, which enforce a `ulimit`. Linux and macOS give them the same numbers.
const SIGNALS_FROM_OUTSIDE: [i32; 7] = [1, 2, 3, 9, 15, 24, 25];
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

/// What the lab has measured of the machine when a node ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Shortage {
    /// Whether the kernel has killed a process for lack of memory since the last measurement.
    pub has_oom_kill: bool,
    /// Whether hardly any memory is available.
    pub lacks_memory: bool,
    /// Whether hardly any room is left on the disk of the run's folder.
    pub lacks_disk: bool,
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
    /// Whether this is the exit code of a shell that could not start its program.
    #[doc(hidden)]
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
    /// The reason why the exit is not a violation, if there is one.
    pub(super) excuse: Option<Excuse>,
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
    pub(super) is_declared: bool,
    /// Whether one of `findings.excuses` allows a crash at present.
    pub(super) is_excused: bool,
}

impl Ended {
    /// Why this exit is no violation, if it is none.
    pub(super) fn excuse_in(&self, run: &Circumstances<'_>) -> Option<Excuse> {
        let excuse = self
            .declared_excuse(run)
            .or_else(|| self.undeclared_excuse(run));
        if excuse.is_none() && !run.rules.crash {
            return Some(Excuse::SwitchedOff);
        }
        excuse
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

    /// The reason why this exit is expected, if the scenario lists it or an injected fault allows
    /// it.
    fn declared_excuse(&self, run: &Circumstances<'_>) -> Option<Excuse> {
        let expected = &run.rules.expected_exits;
        let is_removal = |action: &Action| removes(action, &self.node);
        if expected
            .iter()
            .any(|rule| self.fits(rule, run.logged_texts))
        {
            Some(Excuse::ExpectedExit)
        } else if run.is_declared {
            Some(Excuse::ExitingFault)
        } else if self.exit.is_none() {
            None
        } else if run.is_excused {
            Some(Excuse::ExcusingFault)
        } else if run.faults.damaged.contains(&self.node) {
            Some(Excuse::DamagedData)
        } else if run.faults.has_failed_disk(&self.node, run.since) {
            Some(Excuse::FailedDisk)
        } else if self.deliberate_code().is_some() && run.faults.since(run.since).any(is_removal) {
            Some(Excuse::Removed)
        } else {
            None
        }
    }

    /// Why a correct program may have ended like this, although nothing has declared it.
    fn undeclared_excuse(&self, run: &Circumstances<'_>) -> Option<Excuse> {
        let exit = self.exit?;
        let signal = exit.signal.or(exit.code.map(|code| code - SIGNAL_BASE));
        let is_clean = self.deliberate_code() == Some(0);
        let names_a_signal = run
            .logged_texts
            .iter()
            .any(|text| STOP_SIGNALS.contains(&&**text));
        let is_from_outside = signal.is_some_and(|signal| SIGNALS_FROM_OUTSIDE.contains(&signal))
            || exit.is_of_unstarted_program()
            || (is_clean && names_a_signal);
        if run.shortage.lacks_memory || (run.shortage.has_oom_kill && signal == Some(SIGKILL)) {
            Some(Excuse::OutOfMemory)
        } else if run.shortage.lacks_disk {
            Some(Excuse::DiskFull)
        } else if run.faults.has_survived_a_kill(&self.node) {
            Some(Excuse::FailedKill)
        } else if is_from_outside {
            Some(Excuse::EndedFromOutside)
        } else if is_clean && self.is_cut_off(run) {
            Some(Excuse::CutOff)
        } else {
            None
        }
    }

    /// The exit code, unless a signal or a panic has ended the node.
    fn deliberate_code(&self) -> Option<i32> {
        let code = self.exit?.code?;
        let has_panicked = self.lines.iter().any(|line| is_panic(line));
        (code < SIGNAL_BASE && !has_panicked).then_some(code)
    }

    fn fits(&self, rule: &ExpectedExit, logged_texts: &[String]) -> bool {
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
    let mut finding = Finding::new(FindingKind::Crash, first.time, nodes, text).because(cause);
    finding.lines.clone_from(&first.lines);
    match first.excuse {
        Some(excuse) => finding.with_excuse(excuse),
        None => finding,
    }
}

/// One sentence for all nodes that ended alike, from each node's exit and the end of its log.
pub fn in_sentences<'a>(ended: impl Iterator<Item = (&'a NodeName, Exit, &'a str)>) -> Vec<String> {
    let to_ended = |(node, exit, log): (&NodeName, Exit, &str)| {
        let lines = log
            .lines()
            .map(str::trim_end)
            .filter(|line| !line.is_empty());
        Ended {
            time: Nanos::ZERO,
            node: node.clone(),
            exit: Some(exit),
            lines: lines.map(printable).collect(),
            excuse: None,
        }
    };
    let findings = findings(&Vec::from_iter(ended.map(to_ended)));
    findings.into_iter().map(|finding| finding.text).collect()
}

fn sentence(nodes: &[NodeName], alike: &[&Ended]) -> String {
    let by = if nodes.len() == 1 {
        "itself"
    } else {
        "themselves"
    };
    let ended = format!("{} ended by {by}", listed(nodes));
    let mut reasons = alike.iter().filter_map(|ended| reason(&ended.lines));
    // Exits with one cause may differ in their numbers, which the sentence then leaves out.
    let reason = match reasons.next() {
        Some(first) if reasons.all(|other| other == first) => Some(first),
        first => first.map(|first| without_numbers(&first)),
    };
    match (reason, alike[0].exit) {
        (Some(reason), Some(exit)) => format!("{ended}: {reason} ({exit})."),
        (Some(reason), None) => format!("{ended}: {reason}."),
        (None, Some(exit)) => format!("{ended} with {exit} and said nothing on standard error."),
        (None, None) => format!("{ended}."),
    }
}
