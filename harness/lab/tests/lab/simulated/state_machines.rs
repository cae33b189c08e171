//! Other state machines than the map under every replicated protocol, new nodes, and how long logs
//! get.

use std::time::Duration;

use testimony_engine::{
    Fault, FaultKind, PlannedInjection, Site, SiteDelays, StatusSample, WorkloadDraft, WorkloadKind,
};

use super::protocols::plan_for;
use super::*;

/// The protocols that replicate a log of commands.
const REPLICATED: [&str; 3] = ["raft", "multi-paxos", "paxos"];

fn with(kind: WorkloadKind) -> impl Fn(&mut Scenario) {
    move |draft| {
        draft.workload = Some(WorkloadDraft {
            name: Some(kind),
            ..WorkloadDraft::default()
        });
    }
}

fn is_linearizable(target: &str, change: impl Fn(&mut Scenario)) -> SimRun {
    let plan = plan_for(target, 3, change);
    let run = run(&plan);
    assert_eq!(run.breach, None, "{target}");
    assert_eq!(run.summary.shortcomings(), [], "{target}");
    let verdict = judge(&plan, &run);
    let fine = matches!(verdict, Verdict::Linearizable(_));
    assert!(fine, "{target}: {verdict:?}");
    run
}

/// Judged as a mutex: no process acquires a lock that another has not released.
#[cfg(slow_tests)]
#[test]
fn locks_on_a_replicated_map_are_held_by_one_process_at_a_time() {
    for target in REPLICATED {
        let run = is_linearizable(target, with(WorkloadKind::Lock));
        let released = run.summary.operations["release"].completed;
        assert!(released > 100, "{target}: {released}");
    }
}

#[test]
fn locks_on_a_map_that_two_leaders_serve_are_held_twice() {
    let violated = (0..6).any(|seed| {
        let plan = plan_for("primary-backup", seed, |draft| {
            with(WorkloadKind::Lock)(draft);
            draft.nemesis = Some(NemesisDraft::only([FaultKind::IsolateLeader]));
        });
        matches!(judge(&plan, &run(&plan)), Verdict::Illegal(_))
    });
    assert!(violated);
}

/// A leader stays for a while, and is the only one during that time.
#[cfg(slow_tests)]
#[test]
fn an_office_has_one_holder_at_a_time() {
    for target in REPLICATED {
        let run = is_linearizable(target, with(WorkloadKind::Election));
        let resigned = run.summary.operations["release"].completed;
        assert!(resigned > 30, "{target}: {resigned}");
    }
}

#[cfg(slow_tests)]
#[test]
fn barriers_on_a_replicated_map_are_passed() {
    for target in REPLICATED {
        let run = is_linearizable(target, with(WorkloadKind::Barrier));
        let barriers = run.summary.final_reads.keys;
        assert!(barriers > 50, "{target}: {barriers}");
    }
}

/// After an arrival was answered, another process still waits for it.
#[test]
fn barriers_on_copies_that_come_later_are_violated() {
    let plan = plan_for("broadcast", 1, |draft| {
        with(WorkloadKind::Barrier)(draft);
        draft.nemesis = Some(NemesisDraft::only([]));
    });
    assert!(matches!(judge(&plan, &run(&plan)), Verdict::Illegal(_)));
}

#[cfg(slow_tests)]
#[test]
fn members_come_and_go_and_logs_stay_short_if_there_are_snapshots() {
    for target in ["raft", "multi-paxos"] {
        let log_max = |every: &str| {
            let run = is_linearizable(target, |draft| {
                draft.nemesis = Some(NemesisDraft::only([FaultKind::Membership]));
                draft.settings = [("snapshot-every".to_owned(), every.to_owned())].into();
            });
            run.costs.log_max
        };
        let replayed = log_max("0");
        let compacted = log_max("50");
        // Multi-Paxos takes a snapshot at each change of the members in any case.
        assert!(replayed > 250, "{target}: {replayed}");
        assert!(compacted < replayed, "{target}: {compacted}, {replayed}");
    }
}

/// A run in which a new node takes the place of `n5`.
fn with_a_new_node(target: &str, snapshot_every: &str) -> SimRun {
    is_linearizable(target, |draft| {
        draft.settings = [("snapshot-every".to_owned(), snapshot_every.to_owned())].into();
        draft.injections = Some(vec![PlannedInjection {
            id: 1,
            at: Duration::from_secs(1),
            duration: Duration::from_secs(4),
            kind: FaultKind::ReplaceNode,
            fault: Fault::Replace { node: "n5".into() },
        }]);
    })
}

/// How far the new node `n5` has come at the end of a run.
struct CatchUp {
    /// Whether it was given a snapshot.
    snapshot: bool,
    applied: u64,
    /// The most entries that any other node has applied.
    most: u64,
}

fn caught_up(run: &SimRun) -> CatchUp {
    let story = String::from_utf8_lossy(&run.story);
    let snapshot = |line: &str| line.contains("\"n5\"") && line.contains("takes over a snapshot");
    let last = run.status.trim_ascii_end().rsplit(|byte| *byte == b'\n');
    let last = last.into_iter().next().expect("the nodes were looked at");
    let last: StatusSample = serde_json::from_slice(last).expect("a sample");
    let applied = |name: &str| last.nodes[&name.into()].applied.unwrap_or(0);
    let most = ["n1", "n2", "n3", "n4"].map(applied).into_iter().max();
    CatchUp {
        snapshot: story.lines().any(snapshot),
        applied: applied("n5"),
        most: most.unwrap_or(0),
    }
}

#[cfg(slow_tests)]
#[test]
fn a_new_node_replays_the_whole_log_or_begins_with_a_snapshot() {
    // Multi-Paxos takes a snapshot at each change of the members, so no node replays the whole log.
    for (target, every, by_snapshot) in [
        ("raft", "0", false),
        ("raft", "50", true),
        ("multi-paxos", "50", true),
    ] {
        let CatchUp {
            snapshot,
            applied,
            most,
        } = caught_up(&with_a_new_node(target, every));
        assert_eq!(snapshot, by_snapshot, "{target}, {every}");
        assert!(
            most > 500 && applied + 20 > most,
            "{target}: {applied}, {most}"
        );
    }
}

/// New nodes start empty, at random times among other faults, and serve at the end.
#[cfg(slow_tests)]
#[test]
fn random_schedules_replace_nodes_by_new_ones() {
    let kinds = [
        FaultKind::ReplaceNode,
        FaultKind::IsolateLeader,
        FaultKind::KillOne,
        FaultKind::SlowLinks,
    ];
    for target in ["raft", "multi-paxos"] {
        let mut replaced = 0;
        for seed in seeds(2) {
            let plan = plan_for(target, seed, |draft| {
                draft.nemesis = Some(NemesisDraft::only(kinds));
            });
            let run = run(&plan);
            assert_eq!(run.breach, None, "{target} {seed}");
            assert_eq!(run.summary.shortcomings(), [], "{target} {seed}");
            let verdict = judge(&plan, &run);
            let fine = matches!(verdict, Verdict::Linearizable(_));
            assert!(fine, "{target} {seed}: {verdict:?}");
            let counts = run.summary.injections.get(&FaultKind::ReplaceNode);
            replaced += counts.map_or(0, |counts| counts.verified);
        }
        assert!(replaced >= seeds(2).end / 2, "{target}: {replaced}");
    }
}

#[test]
fn what_an_operation_takes_is_counted() {
    let run = is_linearizable("raft", |draft| draft.nemesis = Some(NemesisDraft::only([])));
    let median = run.costs.latency_median;
    let most = run.costs.latency_p99;
    assert!(median > testimony_engine::Nanos::ZERO && median < most);
}

/// Two sites are near each other and one is far. Only clients far from the leader wait for the
/// distance, since the near sites are a majority.
#[test]
fn distant_clients_wait_for_the_way_to_the_leader() {
    let far = Duration::from_millis(40);
    let run = is_linearizable("raft", |draft| {
        draft.injections = Some(vec![PlannedInjection {
            id: 1,
            at: Duration::ZERO,
            duration: Duration::ZERO,
            kind: FaultKind::TransferLeader,
            fault: Fault::Transfer { to: "n1".into() },
        }]);
        draft.site_delays = Some(SiteDelays {
            a_b: Duration::from_millis(1),
            a_c: far,
            b_c: far,
        });
    });
    let median = |site| Duration::from(run.costs.sites[&site].median);
    assert!(median(Site::A) < far && median(Site::B) < far);
    assert!(median(Site::C) > far * 2);
}

/// One round trip for a command instead of two.
#[cfg(slow_tests)]
#[test]
fn a_leader_that_prepares_once_halves_the_messages() {
    let messages = |target| {
        let run = is_linearizable(target, |draft| draft.nemesis = Some(NemesisDraft::only([])));
        run.costs.all_messages() / run.summary.completed().max(1)
    };
    let paxos = messages("paxos");
    let multi_paxos = messages("multi-paxos");
    assert!(multi_paxos * 2 <= paxos, "{multi_paxos} and {paxos}");
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn counters_and_registers_are_linearizable_under_every_replicated_protocol() {
        for target in REPLICATED {
            for kind in [
                WorkloadKind::Counter,
                WorkloadKind::Register,
                WorkloadKind::CasRegister,
            ] {
                is_linearizable(target, with(kind));
            }
        }
        is_linearizable("two-phase-commit", with(WorkloadKind::Counter));
        is_linearizable("quorum", with(WorkloadKind::Register));
    }

    /// Ten times as many commands as the longest log has entries.
    #[test]
    fn however_long_a_run_is_logs_stay_short() {
        for target in REPLICATED {
            let run = is_linearizable(target, |draft| {
                draft.time = Some(Duration::from_secs(60));
                draft.settings = [("snapshot-every".to_owned(), "100".to_owned())].into();
            });
            let longest = run.costs.log_max;
            let commands = run.summary.completed();
            assert!(longest * 10 < commands, "{target}: {longest}, {commands}");
        }
    }
}
