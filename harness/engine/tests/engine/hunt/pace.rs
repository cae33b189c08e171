//! What a hunt of real servers spends its calls and its seconds on.

use std::collections::BTreeSet;
use std::time::Duration;

use testimony_engine::hunt::{Hunt, Promises};
use testimony_engine::plan::Choices;
use testimony_engine::{FaultKind, Nanos, Plan, Scenario};
use testimony_history::{Function, Model};

use super::plan;
use crate::fixture::target;
use crate::lab::{self, Options, Outcome, Real};

fn virtual_hunt(scenario: &str) -> Hunt {
    let mut target = target();
    target.labs = vec!["virtual".into(), "process".into()];
    target.models.extend([Model::Txn, Model::Watch]);
    target.settings.insert("election".into(), "500".into());
    Hunt::new(
        Scenario::from_toml(scenario).unwrap(),
        target,
        Choices::new(),
    )
    .unwrap()
}

fn run_plan(plan: &Plan) -> Outcome {
    let real = Some(Real::default());
    lab::run(
        plan,
        &Options {
            real,
            ..lab::options(plan.seed)
        },
    )
}

fn run(scenario: &str) -> Outcome {
    run_plan(&Plan::resolve(Scenario::from_toml(scenario).unwrap(), &target()).unwrap())
}

fn calls_in(outcome: &Outcome, from: Nanos, to: Nanos) -> usize {
    let calls = outcome.seen.iter();
    calls
        .filter(|seen| (from..to).contains(&seen.invoked))
        .count()
}

#[test]
fn a_calm_rate_saves_most_calls_and_keeps_those_around_each_fault_and_heal() {
    let scenario =
        "seed = 1\nclients = 30\ntime = '15s'\nnemesis = { kinds = ['kill-one'], overlap = 0 }";
    let steady = run(scenario);
    let calm = run(&format!("{scenario}\ncalm_rate = 10"));
    assert_eq!(calm.summary.shortcomings(), []);
    assert!(calm.seen.len() * 5 < steady.seen.len());

    // At ten calls a second, such a window would have two at most.
    let window = Duration::from_millis(90);
    assert!(calm.began.len() >= 3);
    for &began in calm.began.values() {
        assert!(calls_in(&calm, began - window, began) >= 1, "{began:?}");
        assert!(calls_in(&calm, began, began + window) >= 3, "{began:?}");
    }
    for &ended in calm.ended.values() {
        assert!(calls_in(&calm, ended, ended + window) >= 5, "{ended:?}");
    }
}

#[test]
fn most_runs_have_a_calm_rate_unless_the_lab_or_the_scenario_needs_an_even_load() {
    let calm_runs = |scenario| {
        let hunt = virtual_hunt(scenario);
        (0..20)
            .filter(|seed| plan(&hunt, *seed).keys.calm_rate.is_some())
            .count()
    };
    // Two runs are dealt an even load. Those with the rate of `run`, a backlog or the least share
    // of updates have one too.
    assert!((15..=17).contains(&calm_runs("")), "{}", calm_runs(""));
    for scenario in [
        "lab = 'process'",
        "nemesis = 'none'",
        "require_availability = 0.5",
        "workload.name = 'lock'",
        "workload.name = 'txn'",
        "workload.keys = 100",
        "workload.name = 'queue'\nrate = 100",
    ] {
        assert_eq!(calm_runs(scenario), 0, "{scenario}");
    }
}

#[test]
fn the_first_seed_of_a_round_kills_all_nodes_and_then_cuts_the_leader_off() {
    for scenario in ["", "time = '5s'", "lab = 'process'\nhunt.failover = '10s'"] {
        let hunt = virtual_hunt(scenario);
        for round in 0..5 {
            let plan = plan(&hunt, round * Hunt::ROUND);
            assert_eq!(plan.injections[0].kind, FaultKind::KillAll);
            assert_eq!(plan.injections[1].kind, FaultKind::IsolateLeader);
        }
    }
}

#[test]
fn no_schedule_ends_after_two_faults() {
    for scenario in [
        "",
        "hunt.failover = '3s'",
        "lab = 'process'\nnemesis = 'halves,kill-one'",
        "lab = 'process'\nhunt.failover = '6s'",
        "lab = 'process'\nhunt.failover = '10s'",
    ] {
        let hunt = virtual_hunt(scenario);
        for seed in 0..Hunt::ROUND {
            let plan = plan(&hunt, seed);
            let is_thin = plan.keys.triggers.is_empty() && matches!(plan.injections.len(), 1 | 2);
            assert!(!is_thin, "{scenario}: {}", hunt.describe(seed));
        }
    }
}

#[test]
fn triggers_inject_more_than_two_faults_although_elections_are_slow() {
    let hunt = virtual_hunt(
        "lab = 'process'\nhunt.failover = '10s'\nrate = 10\nworkload.name = 'register'",
    );
    for seed in 0..20 {
        let plan = plan(&hunt, seed);
        if plan.keys.triggers.is_empty() {
            continue;
        }
        let faults = run_plan(&plan).summary.all_injections().verified;
        assert!(faults > 2, "{faults} in {}", hunt.describe(seed));
    }
}

#[test]
fn a_calm_run_without_a_leader_takes_every_chance_to_begin_an_episode() {
    let mut target = target();
    target.labs = vec!["virtual".into()];
    target.leaderless = true;
    let draft = Scenario::from_toml("nemesis = 'pause-one'").unwrap();
    let hunt = Hunt::new(draft, target, Choices::new()).unwrap();

    let mut percents = BTreeSet::new();
    for seed in 0..Hunt::ROUND {
        let plan = plan(&hunt, seed);
        for trigger in &plan.keys.triggers {
            let begins_episodes = trigger.awaits.is_some();
            if begins_episodes && plan.keys.calm_rate.is_some() {
                percents.insert(trigger.percent);
            }
        }
    }
    assert_eq!(percents, [100].into());
}

#[test]
fn slow_elections_lengthen_the_long_cuts_but_not_the_run_without_faults() {
    let hunt = virtual_hunt("hunt.failover = '6s'\nnemesis = 'halves,isolate-leader'");
    let long_cuts: Vec<_> = (0..20)
        .filter(|seed| hunt.describe(*seed) == "long cuts")
        .map(|seed| plan(&hunt, seed))
        .filter(|plan| plan.keys.calm_rate.is_some())
        .collect();
    assert!(!long_cuts.is_empty());
    assert!(long_cuts.iter().all(|plan| plan.injections.len() >= 3));

    let hunt = virtual_hunt("hunt.failover = '6s'");
    let seed = (0..20).find(|seed| hunt.describe(*seed) == "no faults");
    assert_eq!(plan(&hunt, seed.unwrap()).time, Duration::from_secs(6));
}

#[test]
fn the_runs_that_measure_the_failover_have_a_calm_rate_in_virtual_time() {
    for (scenario, is_calm) in [("", true), ("lab = 'process'", false)] {
        let hunt = virtual_hunt(scenario);
        let drafts = hunt.first_runs(0);
        assert_eq!(drafts.len(), 2);
        for draft in drafts {
            let plan = Plan::resolve(draft, hunt.target()).unwrap();
            assert_eq!(plan.keys.calm_rate.is_some(), is_calm, "{scenario}");
        }
    }
}

#[test]
fn an_early_run_repeats_one_fault_dozens_of_times() {
    let hunt = virtual_hunt("workload.name = 'register'\nhunt.failover = '500ms'");
    let is_repeated = |seed| {
        let counts = run_plan(&plan(&hunt, seed)).summary.injections;
        counts.len() == 1 && counts.values().all(|counts| counts.verified >= 24)
    };
    assert!((1..5).any(is_repeated));
}

#[test]
fn a_backlog_is_filled_by_writes() {
    let outcome = run(
        "seed = 1\ntime = '2s'\nnemesis = 'none'\ntriggers = [{ on = 'answer', \
        strike = 'kill', times = 1, duration = '30s', until.updates = 500 }]",
    );
    let away = outcome.began[&1]..outcome.ended[&1];
    let during = outcome
        .seen
        .iter()
        .filter(|seen| away.contains(&seen.invoked));
    let writes = during.filter(|seen| seen.call.f == Function::Write).count();
    assert!(writes > 450 && calls_in(&outcome, away.start, away.end) < 650);
}

#[test]
fn the_writes_of_a_backlog_hide_no_other_and_are_read_at_the_end() {
    let last_writes = |keys: &str| {
        let outcome = run(&format!(
            "seed = 1\ntime = '2s'\nnemesis = 'none'\n{keys}\ntriggers = [{{ on = 'answer', \
            strike = 'kill', times = 1, duration = '30s', until.updates = 500 }}]"
        ));
        let mut unread = BTreeSet::new();
        let mut written = BTreeSet::new();
        for seen in &outcome.seen {
            if seen.call.f == Function::Write {
                written.insert(seen.call.key.clone());
                unread.insert(seen.call.key.clone());
            } else if seen.call.f == Function::Read {
                unread.remove(&seen.call.key);
            }
        }
        assert_eq!(unread, BTreeSet::new());
        written.len()
    };
    assert!(last_writes("") > 450);
    assert!(last_writes("workload.operations_per_key = 9999") < 10);
}

#[cfg(slow_tests)]
#[test]
fn watches_and_transactions_meet_a_backlog() {
    let hunt = virtual_hunt("hunt.backlog = 100");
    let has_backlog = |plan: &Plan| {
        plan.keys
            .triggers
            .iter()
            .any(|trigger| trigger.until.is_some())
    };
    let plans = (0..200).map(|seed| plan(&hunt, seed)).filter(has_backlog);
    let workloads: BTreeSet<_> = plans.map(|plan| plan.workload.name.name()).collect();
    assert!(
        workloads.is_superset(&["kv", "txn", "watch"].into()),
        "{workloads:?}"
    );
}

#[test]
fn some_runs_keep_the_servers_own_timeouts_and_have_longer_faults() {
    let mut hunt = virtual_hunt("");
    let promises = Promises {
        quick_failover: [("election".into(), "250".into())].into(),
        own_timeouts: [("election".into(), "1000".into())].into(),
        own_failover_excess: Duration::from_secs(5),
        ..Promises::default()
    };
    hunt.set_promises(promises);

    let mut own = 0;
    for seed in 0..Hunt::ROUND {
        let plan = Plan::resolve(hunt.draft(seed).unwrap(), hunt.target()).unwrap();
        if plan.settings["election"] == "1000" {
            own += 1;
            let has_faults = plan.fault_kinds().next().is_some();
            assert!(seed >= 4, "the first seeds are quick");
            assert!(!has_faults || plan.longest_fault().as_secs() >= 2, "{seed}");
        }
    }
    assert!((3..=6).contains(&own), "{own}");
}

#[test]
fn a_run_of_watches_has_subscribers_on_every_node() {
    let hunt = virtual_hunt("");
    let mut with_watches = 0;
    for seed in 0..2 * Hunt::ROUND {
        let plan = Plan::resolve(hunt.draft(seed).unwrap(), hunt.target()).unwrap();
        let subscribers = plan.keys.subscribers;
        match plan.workload.name.name() {
            "watch" => with_watches += 1,
            "stream" => {}
            _ => {
                assert_eq!(subscribers, None, "{seed}");
                continue;
            }
        }
        assert_eq!(subscribers, Some(2 * plan.nodes), "{seed}");
        assert!(plan.clients > 2 * plan.nodes, "{seed}");
    }
    assert!(with_watches >= 5, "{with_watches}");
}

#[test]
fn a_target_elects_quickly_unless_the_scenario_has_times_of_its_own() {
    for (scenario, election) in [
        ("", "250"),
        ("settings.election = '900'", "900"),
        ("hunt.failover = '700ms'", "500"),
        ("nemesis.duration = '1s'", "500"),
    ] {
        let mut hunt = virtual_hunt(scenario);
        let mut promises = Promises::default();
        promises
            .quick_failover
            .insert("election".into(), "250".into());
        hunt.set_promises(promises);

        for draft in hunt.first_runs(0).into_iter().chain(hunt.draft(0)) {
            let plan = Plan::resolve(draft, hunt.target()).unwrap();
            assert_eq!(plan.settings["election"], election, "{scenario}");
        }
    }
}
