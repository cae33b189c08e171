//! Tests of the monitor's findings, and above all of cases that must yield none.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::chance::Chance;
use crate::cluster::node::{Link, NodeName};
use crate::cluster::status::{ClusterStatus, NodeStatus, Role};
use crate::fault::action::Action;
use crate::fault::declared::DeclaredFaults;
use crate::finding::Severity::{Broken, Violation, Warning};
use crate::finding::*;
use crate::proof::Excuse;
use crate::units::nanos::Nanos;

const SECOND: Duration = Duration::from_secs(1);

fn n(number: u32) -> NodeName {
    NodeName::numbered(number)
}

fn at(seconds: u64) -> Nanos {
    Nanos::from_secs(seconds)
}

/// Three real nodes that took a second to start, and have all served.
fn cluster(rules: &str, required: Required) -> Monitor {
    let nodes = vec![n(1), n(2), n(3)];
    let mut monitor = Monitor::new(nodes.clone(), toml::from_str(rules).unwrap(), required);
    monitor.in_real_time(SECOND);
    nodes.iter().for_each(|node| monitor.served(at(1), node));
    monitor
}

fn usual() -> Monitor {
    cluster("", Required::default())
}

fn severities(monitor: &Monitor) -> Vec<Severity> {
    monitor
        .findings()
        .iter()
        .map(|finding| finding.severity)
        .collect()
}

fn isolate(node: u32) -> Action {
    let others = (1..=3).filter(|other| *other != node);
    let links = others.map(|other| Link::new(&n(node), &n(other))).collect();
    Action::Cut { links }
}

fn inject(monitor: &mut Monitor, action: &Action) {
    monitor.injecting(at(2), 1, action);
    monitor.injected(at(2), 1);
}

/// A negative `code` stands for a signal.
fn exit(monitor: &mut Monitor, time: u64, node: u32, code: i32, log: &str) {
    for line in log.lines() {
        monitor.logged(at(time), &n(node), Stream::Stderr, line, line);
    }
    let exit = Exit {
        code: (code >= 0).then_some(code),
        signal: (code < 0).then_some(-code),
    };
    monitor.exited(at(time), &n(node), Some(exit), Shortage::default());
}

#[test]
fn a_crash_names_the_error_behind_the_one_that_ended_the_node() {
    let mut monitor = usual();
    let head = "Traceback (most recent call last):\n  File \"kv.py\", line 1, in f";
    let link = "The above exception was the direct cause of the following exception:";
    let log = format!("{head}\nValueError: torn\n\n{link}\n\n{head}\nRuntimeError: no start");
    exit(&mut monitor, 3, 3, 1, &log);
    assert_eq!(
        monitor.findings()[0].text,
        "n3 ended by itself: RuntimeError: no start (exit code 1), caused by ValueError: torn."
    );
}

#[test]
fn nodes_that_ended_alike_share_a_finding_and_its_cause() {
    let mut monitor = usual();
    exit(&mut monitor, 3, 3, 1, "Traceback\n  x.pop()\nKeyError: 71");
    let alone = monitor.findings().remove(0);
    exit(&mut monitor, 4, 2, 1, "KeyError: 8");
    let both = monitor.findings().remove(0);
    assert_eq!(
        alone.text,
        "n3 ended by itself: KeyError: 71 (exit code 1)."
    );
    let text = "n2 and n3 ended by themselves: KeyError: ... (exit code 1).";
    assert_eq!((both.text.as_str(), &both.cause), (text, &alone.cause));
}

#[test]
fn an_expected_exit_is_followed_by_one_restart() {
    let rules = "expected_exits = [{ code = 3, log = 'fenced' }]";
    let mut monitor = cluster(rules, Required::default());
    exit(&mut monitor, 3, 2, 3, "I was fenced");
    exit(&mut monitor, 3, 3, 3, "oops");
    assert_eq!(severities(&monitor), [Violation, Warning]);
    assert_eq!(monitor.take_restarts(at(4)), [n(2)]);
    assert_eq!(monitor.take_restarts(at(5)), []);
    for wrong in ["{}", "{ log = ' ' }", "{ code = 1, signal = 6 }"] {
        assert!(toml::from_str::<FindingRules>(&format!("expected_exits = [{wrong}]")).is_err());
    }
}

#[test]
fn the_scenario_decides_what_a_survived_panic_is() {
    for (rules, expected) in [
        ("", &[Violation][..]),
        ("panic = 'warning'", &[Warning]),
        ("panic = 'ignore'", &[]),
    ] {
        let mut monitor = cluster(rules, Required::default());
        for line in ["thread 'a' panicked at a.rs:1:1:", "no leader", "serving"] {
            monitor.logged(at(3), &n(1), Stream::Stdout, line, line);
        }
        assert_eq!(severities(&monitor), expected);
    }
}

#[test]
fn a_panic_about_a_broken_connection_is_only_a_warning() {
    let rust = "thread 'a' panicked at src/broken_pipe.rs:1:1:";
    for (lines, expected) in [
        (
            &[
                rust,
                "called `unwrap()` on Os { code: 32, kind: BrokenPipe }",
            ][..],
            Warning,
        ),
        (
            &["http: panic serving 10.0.0.1:80: read: connection reset by peer"],
            Warning,
        ),
        (
            &["Exception in thread \"a\" java.net.SocketException: closed"],
            Warning,
        ),
        (
            &[rust, "assertion failed: the pipeline is empty"],
            Violation,
        ),
        (&["AssertionError: filepipe"], Violation),
        (&in_python("ConnectionResetError: [Errno 104]"), Warning),
        (&in_python("KeyError: 'n4'"), Violation),
    ] {
        let mut monitor = usual();
        for line in lines {
            monitor.logged(at(3), &n(1), Stream::Stderr, line, line);
        }
        assert_eq!(severities(&monitor), [expected], "{lines:?}");
    }
}

/// What Python prints when a thread ends with this exception, just as another does.
fn in_python(exception: &str) -> [&str; 9] {
    [
        "Exception in thread Thread-3 (talk):",
        "Traceback (most recent call last):",
        "Exception in thread ^^^^^^",
        "Thread-4 (talk):",
        "self.run()",
        "INFO: elected",
        "  File \"node.py\", line 37, in talk",
        "    for line in client.makefile():",
        exception,
    ]
}

#[test]
fn a_thread_may_end_of_half_a_request_but_fail_no_assertion() {
    use Severity::{Violation, Warning};
    for (node, exception, expected) in [
        (1, "JSONDecodeError: Unterminated string", Warning),
        (2, "JSONDecodeError: Unterminated string", Violation),
        (1, "AssertionError", Violation),
    ] {
        let mut monitor = usual();
        let nodes = [n(1)].into();
        let hang_up = Action::HangUp { nodes, percent: 50 };
        monitor.faults.asked(at(2), 1, &hang_up);
        for line in in_python(exception) {
            monitor.logged(at(3), &n(node), Stream::Stderr, line, line);
        }
        assert_eq!(severities(&monitor), [expected], "n{node}: {exception}");
    }
}

/// n2 answers its status, but has not served in the 15 s since the last heal.
fn silence_of_n2() -> Silence {
    Silence {
        nodes: vec![n(2)],
        unanswering: Vec::new(),
        recovery: 15 * SECOND,
        is_interrupted: false,
        may_be_overload: false,
    }
}

#[test]
fn a_busy_machine_does_not_excuse_prompt_refusals_beside_a_node_that_serves() {
    for (do_others_serve, excuse) in [(true, None), (false, Some(Excuse::Starved))] {
        let mut monitor = usual();
        for node in 1..=3 {
            monitor.served(at(1), &n(node));
        }
        monitor.await_recovery(at(10));
        for second in 11..40 {
            if do_others_serve {
                monitor.served(at(second), &n(1));
            }
            monitor.refused_promptly(at(second), &n(2));
        }
        let starved = BTreeMap::from([(n(2), Scheduling::Starved)]);
        monitor.scheduled(1_000 * SECOND, &starved);
        let silence = silence_of_n2();
        assert_eq!(monitor.not_recovered(at(1_000), &silence), None);
        assert_eq!(monitor.findings()[0].excuse, excuse);
    }
}

#[test]
fn digests_that_never_change_compare_nothing() {
    let cases = [
        ("empty", false, true),
        ("same", false, false),
        ("empty", true, false),
    ];
    for (first, is_position, is_compared) in cases {
        let mut monitor = usual();
        let all = |digest: &str| {
            let position = is_position.then(|| digest.to_owned());
            let state = ReplicaState::of_digest(digest.to_owned(), position);
            BTreeMap::from([(n(1), state.clone()), (n(2), state)])
        };
        monitor.compare(at(1), all(first));
        let promises = [1, 2].map(|node| (n(node), Convergence::Eventually));
        assert!(monitor.settle(at(9), promises.into(), all("same")));
        let end = monitor.end_record(at(9));
        assert_eq!(
            end.seen.contains(&crate::proof::Proof::Replicas),
            is_compared
        );
        assert_eq!(end.observations.has_constant_digest, !is_compared);
    }
}

#[test]
fn a_declared_fault_explains_no_panic_long_after_its_heal() {
    let test = "faults.trap = { exits = true, exit_log = 'trap', inject = 'true', heal = 'true' }";
    let test = toml::from_str(test).unwrap();
    for (time, expected) in [(3, Some(Excuse::ExitingFault)), (600, None)] {
        let mut monitor = usual().with_faults(DeclaredFaults::new(&test, None));
        let name = "trap".to_owned();
        inject(&mut monitor, &Action::Command { name, node: n(1) });
        monitor.healing(at(3), 1);
        monitor.healed(at(3), 1);
        for line in ["thread 'a' panicked at a.rs:1:1:", "trap", "serving"] {
            monitor.logged(at(time), &n(1), Stream::Stdout, line, line);
        }
        assert_eq!(monitor.findings()[0].is_violation(), expected.is_none());
        assert_eq!(monitor.findings()[0].excuse, expected);
    }
}

/// Each answer is a node and the term in which it leads, or 0 as a follower.
fn has_two_leaders(answers: &[(u32, u64)]) -> bool {
    let mut monitor = usual();
    for (time, (node, term)) in (1..).zip(answers) {
        let status = NodeStatus {
            alive: true,
            role: Some([Role::Follower, Role::Leader][usize::from(*term > 0)]),
            term: Some(*term),
            ..NodeStatus::default()
        };
        monitor.answered(at(time), &n(*node), &status);
    }
    monitor.finish();
    severities(&monitor) == [Violation]
}

#[test]
fn two_leaders_need_repeated_claims_to_one_term() {
    assert!(has_two_leaders(&[(1, 2), (2, 2), (1, 2), (2, 2)]));
    assert!(has_two_leaders(&[(1, 2), (1, 2), (1, 0), (2, 2), (2, 2)]));
    let deposed = [(1, 2), (2, 3), (1, 2), (2, 3), (1, 2)];
    let torn = [(1, 2), (1, 2), (2, 3), (2, 3), (1, 3), (1, 0)];
    let lagging = [(1, 2), (1, 2), (2, 2), (2, 2), (2, 3), (2, 3)];
    assert!(!has_two_leaders(&deposed) && !has_two_leaders(&torn) && !has_two_leaders(&lagging));
}

/// Waits for n2 as the conductor does. Returns the second at which the monitor gave up.
fn wait_for_n2(monitor: &mut Monitor, answers: bool, how: impl Fn(u64) -> Scheduling) -> u64 {
    let silence = Silence {
        nodes: vec![n(2)],
        unanswering: Vec::from_iter((!answers).then(|| n(2))),
        recovery: SECOND,
        is_interrupted: false,
        may_be_overload: false,
    };
    monitor.await_recovery(at(100));
    let is_over = |second: &u64| {
        monitor.scheduled(SECOND, &[(n(2), how(*second))].into());
        monitor.not_recovered(at(100 + second), &silence).is_none()
    };
    (1..10_000).find(is_over).unwrap()
}

#[test]
fn a_stall_says_how_the_latest_status_request_failed() {
    for (latest, expected) in [
        (Some("answers with 503"), "n2 answers with 503"),
        (None, "n2 answered no status request"),
    ] {
        let mut monitor = usual();
        for trouble in [Some("is starting"), latest] {
            let mut status = ClusterStatus::default();
            status.nodes.entry(n(2)).or_default().trouble = trouble.map(str::to_owned);
            monitor.status(at(100), &status);
        }
        wait_for_n2(&mut monitor, false, |_| Scheduling::Unhindered);
        assert_eq!(monitor.findings()[0].lines, [expected]);
    }
}

#[test]
fn patience_follows_the_slowest_restart_up_to_a_bound_and_skips_starved_time() {
    let mut monitor = usual();
    assert_eq!(
        wait_for_n2(&mut monitor, true, |_| Scheduling::Unhindered),
        60
    );
    assert_eq!(severities(&monitor), [Violation]);

    let mut monitor = usual();
    inject(&mut monitor, &isolate(2));
    monitor.healing(at(3), 1);
    monitor.healed(at(23), 1);
    let at_first = |second| [Scheduling::Unhindered, Scheduling::Starved][usize::from(second <= 7)];
    assert_eq!(wait_for_n2(&mut monitor, true, at_first), 127);

    let mut monitor = usual();
    inject(&mut monitor, &isolate(2));
    monitor.healing(at(92), 1);
    monitor.healed(at(92), 1);
    assert_eq!(
        wait_for_n2(&mut monitor, true, |_| Scheduling::Unhindered),
        180
    );

    let mut monitor = usual();
    wait_for_n2(&mut monitor, true, |_| Scheduling::Starved);
    assert_eq!(severities(&monitor), [Broken]);
}

#[test]
fn a_simulated_node_that_is_still_removed_stalls_only_with_all_others() {
    for (silent, expected) in [(vec![n(2)], [Broken]), (vec![n(1), n(2)], [Violation])] {
        let mut monitor = Monitor::new(
            vec![n(1), n(2)],
            FindingRules::default(),
            Required::default(),
        );
        inject(&mut monitor, &Action::Remove { node: n(2) });
        monitor.await_recovery(at(100));
        let silence = Silence {
            nodes: silent,
            unanswering: Vec::new(),
            recovery: SECOND,
            is_interrupted: false,
            may_be_overload: false,
        };
        assert_eq!(monitor.not_recovered(at(200), &silence), Some(SECOND));
        assert_eq!(monitor.take_member_requests(at(200)), [n(2)]);
        assert_eq!(monitor.not_recovered(at(201), &silence), None);
        assert_eq!(severities(&monitor), expected);
    }
}

#[test]
fn silence_that_something_else_explains_is_no_stall() {
    let fresh = || {
        let nodes = vec![n(1), n(2), n(3)];
        let mut monitor = Monitor::new(nodes, FindingRules::default(), Required::default());
        monitor.in_real_time(SECOND);
        monitor
    };
    let mut unhealed = usual();
    let mut killed = usual();
    let mut only_leaders_serve = fresh();
    inject(&mut unhealed, &isolate(2));
    exit(&mut killed, 3, 1, -9, "");
    for node in 1..=3 {
        inject(&mut only_leaders_serve, &isolate(node));
        only_leaders_serve.healed(at(3), 1);
        only_leaders_serve.served(at(3), &n(node));
    }
    let off = cluster("stall = false", Required::default());
    for mut monitor in [unhealed, killed, only_leaders_serve, fresh(), off] {
        assert_eq!(
            wait_for_n2(&mut monitor, true, |_| Scheduling::Unhindered),
            1
        );
        assert!(!severities(&monitor).contains(&Violation));
    }
    let mut never_started = usual();
    wait_for_n2(&mut never_started, false, |_| Scheduling::Absent);
    assert_eq!(severities(&never_started), [Broken]);

    let mut hangs = fresh();
    let nodes = [n(2)].into();
    inject(&mut hangs, &Action::Kill { nodes });
    wait_for_n2(&mut hangs, false, |_| Scheduling::Unhindered);
    assert_eq!(severities(&hangs), [Violation]);
}

#[test]
fn a_harness_that_did_not_run_accuses_no_slow_recovery() {
    let recovery = Some(SECOND);
    for (step, severity) in [(100, Violation), (5_000, Broken)] {
        let progress = None;
        let mut monitor = cluster("", Required { recovery, progress });
        monitor.await_recovery(at(0));
        for millis in (0..=5_000).step_by(step) {
            monitor.tick(Nanos::from_millis(millis));
        }
        monitor.recovered(at(5));
        assert_eq!(severities(&monitor), [severity]);
    }
}

#[test]
fn only_a_connected_majority_has_to_make_progress() {
    let nodes = [n(1), n(2)].into();
    for (action, through, expected) in [
        (isolate(1), 2, &[Violation][..]),
        (isolate(1), 1, &[]),
        (Action::Pause { nodes }, 3, &[]),
    ] {
        let required = Required {
            recovery: None,
            progress: Some(5 * SECOND),
        };
        let mut monitor = cluster("", required);
        inject(&mut monitor, &action);
        for second in 3..9 {
            let node = n(through);
            monitor.refused(at(second), at(second + 1), &node, &node, "timeout");
        }
        assert_eq!(severities(&monitor), expected, "{action}");
    }
}

#[test]
fn a_fault_that_waits_for_progress_makes_up_for_starved_time() {
    let required = Required {
        recovery: None,
        progress: Some(5 * SECOND),
    };
    let mut monitor = cluster("", required);
    inject(&mut monitor, &isolate(1));
    monitor.scheduled(2 * SECOND, &[(n(2), Scheduling::Starved)].into());
    for (seconds, severity, waits) in [(3..8, Broken, true), (8..10, Violation, false)] {
        let end = at(seconds.end);
        for second in seconds {
            monitor.refused(at(second), at(second + 1), &n(2), &n(2), "timeout");
        }
        assert_eq!(severities(&monitor), [severity]);
        assert_eq!(monitor.stalled_since(end).is_some(), waits);
    }
}

type ReportedStates = [(u64, u64); 3];

/// Each node's position, if it is not 0, and its digest.
fn states(reported: ReportedStates) -> BTreeMap<NodeName, ReplicaState> {
    let state = |(position, digest): (u64, u64)| {
        let position = (position > 0).then(|| position.to_string());
        ReplicaState::of_digest(digest.to_string(), position)
    };
    (1..).map(n).zip(reported.map(state)).collect()
}

/// The second at which the comparison ends, and what it finds.
fn settle(promise: Convergence, reported: impl Fn(u64) -> ReportedStates) -> (u64, Vec<Severity>) {
    let mut monitor = usual();
    let nodes = [1, 2, 3].map(|number| (n(number), promise));
    let is_over =
        |second: &u64| monitor.settle(at(*second), nodes.clone().into(), states(reported(*second)));
    ((0..10_000).find(is_over).unwrap(), severities(&monitor))
}

#[test]
fn replicas_diverge_at_equal_positions_or_once_they_stand_still() {
    use Convergence::{AtEqualPositions, Eventually};
    let unequal = |_| [(5, 1), (5, 1), (5, 2)];
    assert_eq!(settle(AtEqualPositions, unequal), (2, vec![Violation]));
    let behind = |_| [(5, 1), (5, 1), (4, 2)];
    assert_eq!(settle(AtEqualPositions, behind), (0, vec![]));
    assert_eq!(settle(Eventually, behind), (60, vec![Violation]));
    let catching_up = |second: u64| [(0, 100), (0, 100), (0, second.min(100))];
    assert_eq!(settle(Eventually, catching_up), (100, vec![]));
    let restless = |second| [(0, second), (0, second), (0, second + 1)];
    let (_, found) = settle(Eventually, restless);
    assert_eq!(found, [Broken]);
}

#[test]
fn replicas_that_lag_or_tear_single_answers_never_diverge() {
    for seed in 0..200 {
        let mut monitor = usual();
        let mut chance = Chance::new(seed, "replicas");
        for second in 1..100 {
            let level = second * 10;
            // Two answers in a row of one node are torn at most, and then all nodes agree.
            let must_agree = second % 3 == 0;
            let reported = [(); 3].map(|()| {
                let position = level - u64::from(!must_agree && chance.percent(30));
                let torn = u64::from(!must_agree && chance.percent(30));
                (position, position + torn)
            });
            monitor.compare(at(second), states(reported));
        }
        assert_eq!(severities(&monitor), [], "seed {seed}");
    }
}

#[test]
fn a_panic_after_which_a_node_never_serves_is_a_crash_however_busy_the_machine_is() {
    let place = format!(
        "thread 'raft' panicked at /{}/index.rs:1:1:",
        "library".repeat(20)
    );
    for (serves_again, kind) in [(false, FindingKind::Crash), (true, FindingKind::Stall)] {
        let mut monitor = cluster("panic = 'warning'", Required::default());
        for line in [&place, "range end out of bounds"] {
            monitor.logged(at(2), &n(2), Stream::Stderr, line, line);
        }
        if serves_again {
            monitor.served(at(3), &n(2));
        }
        monitor.await_recovery(at(10));
        let starved = BTreeMap::from([(n(2), Scheduling::Starved)]);
        monitor.scheduled(200 * SECOND, &starved);
        let silence = silence_of_n2();
        assert!(monitor.not_recovered(at(30), &silence).is_some());
        assert_eq!(monitor.not_recovered(at(210), &silence), None);
        let found = monitor.findings();
        assert_eq!(
            (found[0].kind, found[0].is_violation()),
            (kind, !serves_again)
        );
        assert!(found.last().unwrap().text.contains("out of bounds"));
    }
}
