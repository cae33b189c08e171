//! Decides whether a node that ended by itself has crashed.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use super::faults::{Faults, reaches, removes};
use super::output::{gist, is_panic, printable, reason, without_numbers};
use super::record::{Finding, FindingKind, Severity, listed};
use super::rules::{ExpectedExit, FindingRules};
use crate::cluster::node::NodeName;
use crate::fault::action::Action;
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

/// Words in a log, in lower case, that blame the machine, and what they say about it.
const OF_THE_MACHINE: [(&[&str], &str); 6] = [
    (
        &["address already in use", "eaddrinuse", "addrinuse"],
        "A port was in use",
    ),
    (
        &["no space left on device", "disk quota exceeded", "enospc"],
        "A disk was full",
    ),
    (
        &[
            "out of memory",
            "outofmemoryerror",
            "memoryerror",
            "cannot allocate memory",
            "memory allocation of",
            "bad_alloc",
        ],
        "Memory ran out",
    ),
    (
        &[
            "too many open files",
            "can't start new thread",
            "failed to spawn thread",
            "failed to create new os thread",
            "pthread_create failed",
            "fork: retry",
        ],
        "The machine had no more files or threads",
    ),
    (&["cannot execute "], "Its program could not be started"),
    (
        &["sigterm", "sigint"],
        "Another process seems to have stopped it",
    ),
];

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exit {
    /// Its exit code, if it exited.
    pub code: Option<i32>,
    /// The signal that ended it, if one did.
    pub signal: Option<i32>,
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
    /// Absent in a simulation, which has no processes.
    pub(super) exit: Option<Exit>,
    pub(super) lines: Vec<String>,
    /// Why it is no violation, if it is none.
    pub(super) excuse: Option<(Severity, String)>,
}

/// The state of the run when a node exited.
pub(super) struct Circumstances<'a> {
    pub(super) rules: &'a FindingRules,
    pub(super) nodes: &'a [NodeName],
    pub(super) leader: Option<&'a NodeName>,
    pub(super) faults: &'a Faults,
    /// A fault that was in effect at this time or later can explain the exit.
    pub(super) since: Nanos,
    /// Whether the lab has restarted the node after an explained exit since then.
    pub(super) is_retry: bool,
    /// Whether a fault of the scenario says that it ends the node.
    pub(super) is_declared: bool,
}

impl Ended {
    /// Why this exit is no violation, and what it is instead.
    pub(super) fn excuse_in(&self, it: &Circumstances<'_>) -> Option<(Severity, String)> {
        if let Some(why) = self.explanation(it) {
            return Some((
                Severity::Warning,
                format!("That is no crash, because {why}."),
            ));
        }
        let why = match self.blames_the_machine() {
            Some(why) => format!("{why}, so the system may not be at fault."),
            None if it.faults.has_survived_a_kill(&self.node) => {
                "The lab's kill had failed, so its earlier process may be in the way.".to_owned()
            }
            None if it.rules.crash => return None,
            None => "The scenario does not count crashes as findings.".to_owned(),
        };
        Some((Severity::Broken, why))
    }

    /// A server may exit cleanly on the signal that interrupts the run at this time.
    pub(super) fn doubt_near(&mut self, interrupt: Nanos) {
        let apart = self.time.since(interrupt).max(interrupt.since(self.time));
        if apart <= SHUTDOWN && self.exit.is_some_and(|exit| exit.code == Some(0)) {
            let why = "The run was interrupted at that time, perhaps by the same signal.";
            self.excuse
                .get_or_insert((Severity::Broken, why.to_owned()));
        }
    }

    fn explanation(&self, it: &Circumstances<'_>) -> Option<&'static str> {
        let is_deliberate = self.exit.is_some_and(|exit| {
            let has_code = exit.code.is_some_and(|code| code < SIGNAL_BASE);
            has_code && !self.lines.iter().any(|line| is_panic(line))
        });
        let is_clean = is_deliberate && self.exit.is_some_and(|exit| exit.code == Some(0));
        let removes = |it: &Action| removes(it, &self.node);
        if it.rules.expected_exits.iter().any(|rule| self.fits(rule)) {
            Some("the scenario expects this exit")
        } else if it.is_declared {
            Some("a fault with `exits = true` had struck it")
        } else if self.exit.is_none() {
            None
        } else if it.faults.damaged.contains(&self.node) {
            Some("a fault had damaged its data")
        } else if it.faults.has_failed_disk(&self.node, it.since) {
            Some("a fault had made its disk fail")
        } else if is_deliberate && it.faults.since(it.since).any(removes) {
            Some("a fault had removed it from the members")
        } else if (is_clean || (is_deliberate && it.is_retry)) && self.is_cut_off(it) {
            Some("a fault had cut it off")
        } else {
            None
        }
    }

    fn fits(&self, rule: &ExpectedExit) -> bool {
        let (code, signal) = self.exit.map_or((None, None), |it| (it.code, it.signal));
        let is_logged = |text: &String| self.lines.iter().any(|line| line.contains(text));
        rule.code.is_none_or(|it| Some(it) == code)
            && rule.signal.is_none_or(|it| Some(it) == signal)
            && rule.log.as_ref().is_none_or(is_logged)
    }

    /// Whether the node could not reach its leader or a majority.
    fn is_cut_off(&self, it: &Circumstances<'_>) -> bool {
        let is_reached = |other: &NodeName| reaches(it.faults.since(it.since), &self.node, other);
        let reached = it.nodes.iter().filter(|other| is_reached(other)).count();
        reached * 2 <= it.nodes.len() || it.leader.is_some_and(|leader| !is_reached(leader))
    }

    fn blames_the_machine(&self) -> Option<&'static str> {
        let exit = self.exit?;
        let signal = exit.signal.or(exit.code.map(|code| code - SIGNAL_BASE));
        if signal.is_some_and(|signal| SIGNALS_FROM_OUTSIDE.contains(&signal)) {
            return Some("That signal comes from outside, for example when memory runs out");
        }
        if exit.code.is_some_and(|code| NOT_EXECUTED.contains(&code)) {
            return Some("Its program could not be started");
        }
        lacks_resources(&self.lines)
    }

    pub(super) fn cause(&self) -> String {
        let parts = [self.exit.map(|exit| exit.to_string()), gist(&self.lines)];
        Vec::from_iter(parts.into_iter().flatten()).join(": ")
    }
}

/// The machine's shortage of resources that the lines report, if any.
pub(super) fn lacks_resources(lines: &[String]) -> Option<&'static str> {
    let text = lines.join("\n").to_lowercase();
    let mut known = OF_THE_MACHINE.iter();
    let found = known.find(|(words, _)| words.iter().any(|word| text.contains(word)));
    found.map(|(_, why)| *why)
}

/// One finding for all nodes that ended alike, in the order of the first of them.
pub(super) fn findings(ended: &[Ended]) -> Vec<Finding> {
    let mut groups: Vec<(String, Vec<&Ended>)> = Vec::new();
    for one in ended {
        let cause = one.cause();
        let mut known = groups.iter_mut();
        match known.find(|(known, group)| *known == cause && group[0].excuse == one.excuse) {
            Some((_, group)) => group.push(one),
            None => groups.push((cause, vec![one])),
        }
    }
    let finding = |(cause, alike): (String, Vec<&Ended>)| {
        let nodes = BTreeSet::from_iter(alike.iter().map(|it| it.node.clone()));
        let nodes = Vec::from_iter(nodes);
        let text = sentence(&nodes, &alike);
        let mut finding = Finding::new(FindingKind::Crash, alike[0].time, nodes, text);
        finding.lines.clone_from(&alike[0].lines);
        match &alike[0].excuse {
            Some((severity, why)) => finding.because(&cause).excused(*severity, why),
            None => finding.because(&cause),
        }
    };
    groups.into_iter().map(finding).collect()
}

/// One sentence for all nodes that ended alike, from each node's exit and the end of its log.
pub fn in_sentences<'a>(ended: impl Iterator<Item = (&'a NodeName, Exit, &'a str)>) -> Vec<String> {
    let one = |(node, exit, log): (&NodeName, Exit, &str)| {
        let lines = log.lines().map(str::trim_end).filter(|it| !it.is_empty());
        Ended {
            time: Nanos::ZERO,
            node: node.clone(),
            exit: Some(exit),
            lines: lines.map(printable).collect(),
            excuse: None,
        }
    };
    let findings = findings(&Vec::from_iter(ended.map(one)));
    findings.into_iter().map(|it| it.text).collect()
}

fn sentence(nodes: &[NodeName], alike: &[&Ended]) -> String {
    let by = if nodes.len() == 1 {
        "itself"
    } else {
        "themselves"
    };
    let ended = format!("{} ended by {by}", listed(nodes));
    let mut reasons = alike.iter().filter_map(|it| reason(&it.lines));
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
