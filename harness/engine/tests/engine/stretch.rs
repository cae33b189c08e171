//! On real processes a slow machine makes a run longer, never weaker.

use std::time::Duration;

use testimony_engine::{
    Command, Nanos, NodeName, Phase, Plan, Recovery, Scenario, Shortcoming, Trouble,
};

use crate::fixture::{resolve, short_plan};
use crate::lab::{self, Options, Outcome, Real};

const SECOND: Duration = Duration::from_secs(1);

fn run(plan: &Plan, real: Real) -> Outcome {
    let real = Some(real);
    let usual = lab::options(plan.seed);
    lab::run(plan, &Options { real, ..usual })
}

fn healing_in(heal: Duration) -> Real {
    Real {
        heal,
        ..Real::default()
    }
}

/// A plan of six seconds with these keys, and with a kill for each start, duration and list of
/// nodes.
fn listed(keys: &str, injections: &[(&str, &str, &str)]) -> Plan {
    let tables = injections.iter().map(|(at, duration, node)| {
        format!(
            "[[injections]]\nat = '{at}'\nduration = '{duration}'\nkind = 'kill-one'\n\
             fault = {{ do = 'kill', nodes = [{node}] }}\n"
        )
    });
    let text = format!(
        "seed = 3\ntime = '6s'\n{keys}\n{}",
        String::from_iter(tables)
    );
    resolve(Scenario::from_toml(&text).unwrap())
}

fn three_kills(keys: &str) -> Plan {
    listed(keys, &["0s", "2s", "5s"].map(|at| (at, "1s", "'n2'")))
}

fn asked(outcome: &Outcome, id: u64, to_heal: bool) -> Nanos {
    let is_wanted = |(_, command): &&(Nanos, Command)| match command {
        Command::Inject { injection, .. } => !to_heal && *injection == id,
        Command::Heal { injection } => to_heal && *injection == id,
        _ => false,
    };
    let (time, _) = outcome.commands.iter().find(is_wanted).unwrap();
    *time
}

#[test]
fn every_fault_keeps_its_duration_and_its_gaps_however_slow_the_heals_are() {
    for seed in 0..24 {
        let plan = Plan {
            rate: 40,
            ..short_plan(seed, 10)
        };
        let outcome = run(&plan, healing_in(SECOND * u32::try_from(seed % 5).unwrap()));
        assert_eq!(outcome.summary.shortcomings(), [], "seed {seed}");
        for trouble in &outcome.summary.troubles {
            assert_eq!(trouble.reason, "its nodes turned out to be the same");
        }
        let lasting = plan.injections.iter();
        for first in lasting.filter(|injection| outcome.ended.contains_key(&injection.id)) {
            let lasted = asked(&outcome, first.id, true).since(outcome.began[&first.id]);
            assert_eq!(lasted, first.duration, "seed {seed}");
            let later = plan.injections.iter();
            for next in later.filter(|injection| outcome.began.contains_key(&injection.id)) {
                let Some(gap) = next.at.checked_sub(first.at + first.duration) else {
                    continue;
                };
                let earliest = outcome.ended[&first.id] + gap;
                assert!(asked(&outcome, next.id, false) >= earliest, "seed {seed}");
            }
        }
        let stretched_by = outcome.stretch.unwrap().stretched_by;
        let planned = plan.warm_up + plan.time;
        assert_eq!(outcome.summary.worked, planned + stretched_by);
    }
}

#[test]
fn the_limits_follow_the_first_start() {
    let slow_starter = Real {
        first_start: SECOND * 40,
        ..healing_in(SECOND * 90)
    };
    let outcome = run(&three_kills("rate = 20"), slow_starter);
    assert_eq!(outcome.summary.shortcomings(), []);
    assert_eq!(outcome.summary.all_injections().healed, 3);
    let stretch = outcome.stretch.unwrap();
    assert_eq!(stretch.verify_timeout, SECOND * 120);
    assert_eq!(stretch.limit, SECOND * (6 + 120 + 3 * 120));
}

#[test]
fn a_fault_that_does_not_begin_within_the_limit_breaks_the_run() {
    // Each heal is seen only while it is asked for the second time.
    let kills = ["0s", "1s", "2s", "3s", "4s", "5s"].map(|at| (at, "500ms", "'n2'"));
    let keys = "verify_timeout = '5s'\nrecovery = '2s'\nfindings.stall = false";
    let plan = listed(keys, &kills);
    let summary = run(&plan, healing_in(SECOND * 9)).summary;
    assert_eq!(summary.all_injections().verified, 5);
    let reason = "the schedule fell behind by more than its limit of 38s".to_owned();
    let late = Shortcoming::FaultsOutOfTime { count: 1, reason };
    assert_eq!(summary.shortcomings()[0], late);
}

#[test]
fn restarts_of_a_minute_cost_no_fault_although_the_first_start_was_quick() {
    let summary = run(&three_kills("rate = 20"), healing_in(SECOND * 62)).summary;
    assert_eq!(summary.shortcomings(), []);
    assert_eq!(summary.all_injections().healed, 3);
}

#[test]
fn a_fault_that_waits_for_a_heal_beyond_its_limit_breaks_the_run() {
    let kills = [("0s", "1s", "'n2'"), ("2s", "1s", "'n2'")];
    let plan = listed("findings.patience = '1s'", &kills);
    let summary = run(&plan, healing_in(SECOND * 17)).summary;
    let all = summary.all_injections();
    assert_eq!((all.healed, all.skipped), (1, 1));
    assert_eq!(
        Vec::from_iter(summary.shortcomings().iter().map(ToString::to_string)),
        [
            "1 planned fault was never injected, because injection 1 (kill-one) was not healed \
          within 5s: increase `verify_timeout` if the nodes or the machine are slow, or check the \
          nodes' output"
        ]
    );
}

#[test]
fn a_fault_waits_for_the_election_that_another_fault_prevents() {
    let all = "'n1', 'n2', 'n3', 'n4', 'n5'";
    let plan = listed("", &[("0s", "5s", all), ("1s", "1s", "'leader'")]);
    let summary = run(&plan, Real::default()).summary;
    assert_eq!(summary.troubles, []);
    assert_eq!(summary.all_injections().healed, 2);
}

#[test]
fn a_cluster_that_never_elects_is_waited_for_once() {
    let mut plan = listed("", &["0s", "2s", "4s"].map(|at| (at, "1s", "'leader'")));
    plan.nodes = 2;
    plan.injections[0].kind = testimony_engine::FaultKind::LoseLeader;
    let troubles = run(&plan, Real::default()).summary.troubles;
    assert!(
        troubles
            .iter()
            .all(|skipped| skipped.trouble == Trouble::Skipped)
    );
    let waits = troubles
        .iter()
        .filter_map(|skipped| skipped.reason.split(' ').nth(5));
    assert_eq!(Vec::from_iter(waits), ["15s", "1s"], "{troubles:?}");
}

#[test]
fn slow_answers_do_not_keep_a_fault_waiting_for_an_election_that_never_comes() {
    let keys = "rate = 20\n[[injections]]\nat = '1s'\nduration = '1s'\nkind = 'kill-voter'\n\
                fault = { do = 'ambush', nodes = ['n1', 'n2', 'n3'], turn = 'votes' }";
    let plan = listed(keys, &[("3s", "1s", "'n2'")]);
    let real = Real {
        slow_call: SECOND / 5,
        ..Real::default()
    };

    let outcome = run(&plan, real);

    let all = outcome.summary.all_injections();
    assert_eq!((all.skipped, all.healed), (1, 1));
    let stretched_by = outcome.stretch.unwrap().stretched_by;
    assert!(stretched_by < SECOND * 3, "{stretched_by:?}");
}

#[test]
fn an_interrupt_after_the_planned_time_of_a_stretched_run_is_no_pass() {
    for seconds in [9, 16] {
        let options = Options {
            real: Some(healing_in(SECOND * 4)),
            interrupts: vec![SECOND * seconds],
            ..lab::options(1)
        };
        let found = lab::run(&three_kills(""), &options).summary.shortcomings();
        let is_interrupted = matches!(found[..], [Shortcoming::Interrupted { .. }]);
        assert!(is_interrupted, "{found:?}");
    }
}

#[test]
fn the_final_reads_go_on_while_they_make_progress() {
    let plan = listed("final_reads = '2s'\nclients = 1\nnemesis.kinds = []", &[]);
    let slow = Real {
        last_read: SECOND / 2,
        ..Real::default()
    };
    let reads = run(&plan, slow).summary.final_reads;
    assert!(reads.keys > 2 && reads.keys_read == reads.keys, "{reads:?}");
}

#[test]
fn a_node_that_has_stopped_answering_reads_is_named_unless_it_never_answered_them() {
    // Each key is read at one node of five, so it is mostly an earlier failure that asks n2.
    let plan = listed("workload.final_reads = 1\nnemesis.kinds = []", &[]);
    let reads_if_unreadable = |from| {
        let real = Real {
            unreadable: Some((NodeName::numbered(2), from)),
            ..Real::default()
        };
        run(&plan, real).summary.final_reads
    };
    let reads = reads_if_unreadable(Phase::Faults);
    assert!(reads.keys_read * 2 < reads.keys, "{reads:?}");
    assert!(reads.missing.iter().all(|key| key.ends_with(" at n2")));
    let reads = reads_if_unreadable(Phase::WarmUp);
    assert_eq!(reads.keys_read, reads.keys);
}

#[test]
fn clients_go_on_updating_if_a_node_has_never_answered_a_read() {
    let plan = listed("updates_until = '4s'\nnemesis.kinds = []", &[]);
    let recovers_if_unreadable = |from| {
        let real = Real {
            unreadable: Some((NodeName::numbered(2), from)),
            ..Real::default()
        };
        let recovery = run(&plan, real).summary.recovery;
        matches!(recovery, Recovery::Recovered { .. })
    };
    assert!(recovers_if_unreadable(Phase::WarmUp));
    assert!(!recovers_if_unreadable(Phase::Faults));
}

#[test]
fn an_unread_key_breaks_the_run_only_if_a_call_had_completed_on_it() {
    let plan = listed("nemesis.kinds = []", &[]);
    let key = run(&plan, Real::default()).seen[0]
        .call
        .key
        .clone()
        .unwrap();
    for (from, is_missing) in [(Phase::WarmUp, false), (Phase::FinalReads, true)] {
        let stuck = Some((key.clone(), from));
        let real = Real {
            stuck,
            ..Real::default()
        };
        let summary = run(&plan, real).summary;
        assert_eq!(summary.final_reads.keys_read + 1, summary.final_reads.keys);
        assert_eq!(summary.shortcomings().len(), usize::from(is_missing));
    }
}
