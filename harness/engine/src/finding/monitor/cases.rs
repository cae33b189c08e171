//! Tells the monitor the events of each case in `cases.txt`, and compares its findings.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use crate::cluster::node::{Link, NodeName};
use crate::cluster::status::{ClusterStatus, NodeStatus};
use crate::fault::FaultKind;
use crate::fault::action::Action;
use crate::fault::declared::DeclaredFaults;
use crate::finding::*;
use crate::units::nanos::Nanos;

const SECOND: Duration = Duration::from_secs(1);

fn nodes() -> Vec<NodeName> {
    (1..=3).map(NodeName::numbered).collect()
}

/// Builds the monitor from the settings of a case, which are its lines without a time.
fn monitor(lines: &[(&str, &str)]) -> Monitor {
    let setting = |name| {
        let (_, value) = lines.iter().find(|(word, _)| *word == name)?;
        Some(*value)
    };
    let required = Required {
        recovery: setting("recovery").map(|seconds| SECOND * seconds.parse().unwrap()),
        progress: setting("progress").map(|seconds| SECOND * seconds.parse().unwrap()),
    };
    let rules = toml::from_str(setting("rules").unwrap_or("")).unwrap();
    let test = setting("faults").map(|faults| format!("faults.{faults}"));
    let test = toml::from_str(&test.unwrap_or_default()).unwrap();
    Monitor::new(nodes(), rules, required).with_faults(DeclaredFaults::new(&test, None))
}

/// Tells the monitor of one event of `cases.txt`, such as `isolate 1 n2` or `n1 exits 1`.
fn apply_event(monitor: &mut Monitor, second: u64, event: &str) {
    let now = Nanos::from_secs(second);
    let (verb, rest) = split_first_word(event);
    match verb {
        "ask" | "inject" | "lose" | "isolate" => inject_fault(monitor, now, verb, rest),
        "heal" => {
            let (number, _) = split_first_word(rest);
            let injection = number.parse().unwrap();
            monitor.healing(now, injection);
            // The heal of a kill that failed does not end while the old process is there.
            if !monitor.faults.has_survived_a_kill(&nodes()[1]) {
                monitor.healed(now, injection);
            }
        }
        "interrupt" => monitor.interrupted(now),
        "updates" => fail_updates(monitor, second, rest),
        node => apply_node_event(monitor, now, &NodeName::new(node), rest),
    }
}

/// Splits a line into its first word and the rest, which may be empty.
fn split_first_word(line: &str) -> (&str, &str) {
    line.split_once(' ').unwrap_or((line, ""))
}

/// Tells the monitor of a fault of the form `VERB NUMBER ARGUMENT`. With `ask` it is requested but
/// not verified, and with `lose` it is never healed.
fn inject_fault(monitor: &mut Monitor, now: Nanos, verb: &str, rest: &str) {
    let (number, argument) = split_first_word(rest);
    let action = parse_action(verb, argument);
    let injection = number.parse().unwrap();
    let kind = match action {
        Action::Kill { .. } => FaultKind::KillOne,
        _ => FaultKind::Halves,
    };

    monitor.excusing(now, injection, kind);
    monitor.injecting(now, injection, &action);
    if verb != "ask" {
        monitor.injected(now, injection);
    }
    if verb == "lose" {
        monitor.never_heals(injection);
    }
}

/// Parses a fault's argument, which is a node's name for `lose` and `isolate`, and otherwise JSON.
fn parse_action(verb: &str, argument: &str) -> Action {
    match verb {
        "lose" => Action::Kill {
            nodes: [NodeName::new(argument)].into(),
        },
        "isolate" => {
            let isolated = NodeName::new(argument);
            let others = nodes().into_iter().filter(|other| *other != isolated);
            let links = others.map(|other| Link::new(&isolated, &other)).collect();
            Action::Cut { links }
        }
        _ => serde_json::from_str(argument).unwrap(),
    }
}

fn fail_updates(monitor: &mut Monitor, first: u64, words: &str) {
    let last: u64 = words.rsplit(' ').next().unwrap().parse().unwrap();
    let mut status = ClusterStatus::default();
    for node in nodes() {
        status.nodes.entry(node).or_default().alive = !words.contains("no node answers");
    }
    let node = NodeName::numbered(2);
    for now in (first..=last).map(Nanos::from_secs) {
        monitor.scheduled(Duration::ZERO, &BTreeMap::new());
        monitor.called(now, true);
        monitor.refused(now, now, &node, &node, "timeout");
        monitor.status(now, &status);
        show_positions(monitor, now, words);
    }
}

/// Shows the nodes' positions if the words of an event ask for that. The others are at entry 10,000
/// and go on, while n2 `keeps up`, `advances` from entry 0 on, or does so `for 100 s`.
fn show_positions(monitor: &mut Monitor, now: Nanos, words: &str) {
    let seconds = Duration::from(now).as_secs();
    let behind = match words {
        _ if words.contains("advances for 100 s") => seconds.min(100),
        _ if words.contains("advances") => seconds,
        _ if words.contains("keeps up") => 10_000 + seconds,
        _ => return,
    };
    let mut status = ClusterStatus::default();
    for (node, applied) in nodes().into_iter().zip([10_000 + seconds, behind, 10_000]) {
        let answer = NodeStatus {
            alive: true,
            applied: Some(applied),
            ..NodeStatus::default()
        };
        status.nodes.insert(node, answer);
    }
    monitor.status(now, &status);
}

fn apply_node_event(monitor: &mut Monitor, now: Nanos, node: &NodeName, event: &str) {
    match event.split_once(' ').unwrap() {
        ("logs", "50 lines") => {
            (0..50).for_each(|_| {
                monitor.logged(now, node, Stream::Stderr, "  at a frame", "  at a frame");
            });
        }
        ("logs", line) => monitor.logged(now, node, Stream::Stderr, line, line),
        ("exits", words) => {
            // A negative code stands for a signal.
            let code: i32 = words.split(' ').next().unwrap().parse().unwrap();
            let exit = Exit {
                code: (code >= 0).then_some(code),
                signal: (code < 0).then_some(-code),
            };
            let shortage = Shortage {
                has_oom_kill: words.ends_with("oom kill"),
                lacks_memory: words.ends_with("memory"),
                lacks_disk: words.ends_with("disk"),
            };
            monitor.exited(now, node, Some(exit), shortage);
        }
        ("writes", "again") => monitor.went_on_after_disk(node.clone()),
        ("fails", "a disk call") => monitor.disk_call_failed(now, node),
        ("is", "a member") => monitor.member_answered(now, node, true),
        ("is", words) if words.starts_with("behind") => stay_behind(monitor, now, node, words),
        ("is", words) if words.starts_with("silent") => stay_silent(monitor, now, node, words),
        _ => panic!("cases.txt has the unknown event `{event}`"),
    }
}

fn stay_silent(monitor: &mut Monitor, mut now: Nanos, node: &NodeName, words: &str) {
    let how = match words {
        "silent and starved" => Scheduling::Starved,
        "silent and absent" => Scheduling::Absent,
        _ => Scheduling::Unhindered,
    };
    let silence = Silence {
        nodes: vec![node.clone()],
        unanswering: Vec::new(),
        recovery: SECOND,
        is_interrupted: false,
        may_be_overload: false,
    };
    monitor.await_recovery(now);
    loop {
        now = now + SECOND;
        monitor.scheduled(SECOND, &[(node.clone(), how)].into());
        show_positions(monitor, now, words);
        if monitor.not_recovered(now, &silence).is_none() {
            return;
        }
    }
}

fn stay_behind(monitor: &mut Monitor, mut now: Nanos, behind: &NodeName, words: &str) {
    let mut promises = BTreeMap::new();
    let mut states = BTreeMap::new();
    for node in nodes() {
        let digest = if node == *behind { "old" } else { "new" };
        states.insert(node.clone(), ReplicaState::of_digest(digest.into(), None));
        promises.insert(node, Convergence::Eventually);
    }
    monitor.await_recovery(now);
    while !monitor.settle(now, promises.clone(), states.clone()) {
        now = now + SECOND;
        show_positions(monitor, now, words);
        for (node, state) in &mut states {
            if words.ends_with("all digests change")
                || (words.ends_with("changes") && node == behind)
            {
                *state = ReplicaState::of_digest(format!("{node} at {now}"), None);
            }
        }
    }
}

fn in_brief(findings: &[Finding]) -> String {
    let brief = |finding: &Finding| {
        let excuse = serde_json::json!(finding.excuse);
        let words = format!("{} {}", finding.kind.name(), excuse.as_str().unwrap_or(""));
        words.trim_end().to_owned()
    };
    match findings {
        [] => "nothing".to_owned(),
        _ => Vec::from_iter(findings.iter().map(brief)).join("; "),
    }
}

/// Feeds the lines of one case to a new monitor, and returns its findings.
fn run_case(script: &str) -> Vec<Finding> {
    let lines = Vec::from_iter(script.lines().map(split_first_word));
    let mut monitor = monitor(&lines);

    // The events of second 0 happen while the cluster starts.
    apply_events_in(&mut monitor, &lines, 0..=0);
    monitor.in_real_time(SECOND);
    if !lines.contains(&("fresh", "")) {
        for node in nodes() {
            monitor.served(Nanos::from_secs(1), &node);
        }
    }

    apply_events_in(&mut monitor, &lines, 1..=u64::MAX);
    monitor.findings()
}

/// Applies the lines that begin with a time within `seconds`.
fn apply_events_in(monitor: &mut Monitor, lines: &[(&str, &str)], seconds: RangeInclusive<u64>) {
    for (first_word, event) in lines {
        if let Ok(second) = first_word.parse::<u64>()
            && seconds.contains(&second)
        {
            apply_event(monitor, second, event);
        }
    }
}

#[test]
fn every_case_gets_its_findings() {
    let cases = Vec::from_iter(include_str!("cases.txt").split("\ncase ").skip(1));
    assert!(cases.len() > 30);

    let mut failures = Vec::new();
    for case in cases {
        let (title, body) = case.split_once('\n').unwrap();
        let (script, expected) = body.split_once("=> ").unwrap();
        let actual = in_brief(&run_case(script));
        if Some(actual.as_str()) != expected.lines().next() {
            failures.push(format!("{title}: {actual}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn a_simulated_recovery_begins_when_the_delayed_messages_have_arrived() {
    let mut monitor = monitor(&[]);
    let slow = r#"inject 1 {"do": "slow", "links": ["n1>n2"], "delay": "4s", "jitter": "1s"}"#;
    apply_event(&mut monitor, 2, slow);
    apply_event(&mut monitor, 3, "heal 1");
    apply_event(&mut monitor, 3, "n2 is silent");

    let findings = monitor.findings();
    assert_eq!(in_brief(&findings), "stall");
    assert!(findings[0].text.contains("within 6s"), "{findings:?}");
}

#[test]
fn a_pause_is_over_when_its_process_ends() {
    let mut monitor = monitor(&[]);
    apply_event(
        &mut monitor,
        2,
        r#"inject 1 {"do": "pause", "nodes": ["n2"]}"#,
    );
    apply_event(&mut monitor, 2, "isolate 2 n2");
    apply_event(&mut monitor, 3, "n1 exits 1");
    assert_eq!(monitor.faults_without_process().count(), 0);

    apply_event(&mut monitor, 3, "n2 exits 1");
    assert_eq!(Vec::from_iter(monitor.faults_without_process()), [1]);
}

#[test]
fn the_time_from_the_first_attempt_of_a_failed_heal_to_its_success_is_unwatched() {
    let at = Nanos::from_secs;
    let mut monitor = monitor(&[]);
    apply_event(&mut monitor, 2, "isolate 1 n2");
    monitor.healing(at(3), 1);
    for second in [4, 5] {
        monitor.tick(at(second));
        monitor.heal_failed(at(second), 1);
    }
    monitor.tick(at(9));
    monitor.healed(at(9), 1);
    monitor.tick(at(20));
    assert_eq!(monitor.observations().under_failed_heal, at(6));
}

#[test]
fn the_time_in_which_required_progress_does_not_apply_is_counted() {
    let at = Nanos::from_secs;
    let mut monitor = monitor(&[("progress", "3")]);
    apply_event(&mut monitor, 1, "isolate 1 n2");
    monitor.tick(at(2));
    let own = r#"inject 2 {"do": "command", "name": "flag", "node": "n1"}"#;
    apply_event(&mut monitor, 2, own);
    monitor.tick(at(16));
    apply_event(&mut monitor, 16, "heal 2");
    monitor.tick(at(20));
    assert_eq!(monitor.observations().under_unknown_effect, at(14));
}
