//! In real time, faults can last as long as the system needs to react to them.

use std::time::Duration;

use testimony_engine::{Command, Nanos, Plan, Scenario};

use crate::fixture::{resolve, target};
use crate::lab::{self, Options, Outcome, Real};

const SECOND: Duration = Duration::from_secs(1);
const MEASURED: &str = "[tempo]\nmeasured = true";
const KILL_LEADER: &str = "kind = 'kill-leader'\nfault = { do = 'kill', nodes = ['leader'] }";
const KILL_N5: &str = "kind = 'kill-one'\nfault = { do = 'kill', nodes = ['n5'] }";
const CUT_OFF_N4: &str =
    "kind = 'halves'\nfault = { do = 'partition', groups = [['n4'], ['n1', 'n2', 'n3', 'n5']] }";

/// A plan whose faults begin at these seconds, and are planned to last one second each.
fn listed(tempo: &str, faults: &[(f64, &str)]) -> Plan {
    let table = |(at, fault): &(f64, &str)| {
        format!("[[injections]]\nat = '{at}s'\nduration = '1s'\n{fault}\n")
    };
    let tables = String::from_iter(faults.iter().map(table));
    let text = format!("seed = 3\nrate = 10\ntime = '8s'\n{tempo}\n{tables}");
    resolve(Scenario::from_toml(&text).unwrap())
}

/// Runs the plan on a cluster whose elections and heals take so many seconds longer than usual.
fn run(plan: &Plan, election: u32, heal: u32) -> Outcome {
    let real = Some(Real {
        election: SECOND * election,
        heal: SECOND * heal,
        ..Real::default()
    });
    let usual = lab::options(plan.seed);
    lab::run(plan, &Options { real, ..usual })
}

fn heal_asked(outcome: &Outcome, injection: u64) -> Nanos {
    let mut commands = outcome.commands.iter();
    let heal = commands.find(|(_, command)| *command == Command::Heal { injection });
    let (time, _) = heal.unwrap();
    *time
}

fn lasted(outcome: &Outcome, injection: u64) -> Duration {
    heal_asked(outcome, injection).since(outcome.began[&injection])
}

#[test]
fn a_fault_on_the_leader_lasts_until_another_leads_and_later_faults_follow() {
    let faults = [(0.0, KILL_N5), (2.0, KILL_LEADER), (4.0, CUT_OFF_N4)];
    let outcome = run(&listed(MEASURED, &faults), 10, 0);
    let failover = outcome.stretch.as_ref().unwrap().first_failover.unwrap();
    assert_eq!(
        (failover.as_secs(), outcome.summary.leader_changes),
        (10, 1)
    );
    assert_eq!(lasted(&outcome, 1), SECOND);
    assert_eq!(lasted(&outcome, 2).as_secs(), 11);
    assert_eq!(lasted(&outcome, 3), failover);

    let as_stored = run(&listed("", &faults), 10, 0);
    assert_eq!([1, 2, 3].map(|id| lasted(&as_stored, id)), [SECOND; 3]);
}

#[test]
fn a_system_that_never_fails_over_is_waited_for_once_unless_the_plan_insists() {
    let faults = [(0.0, KILL_LEADER), (2.0, KILL_LEADER)];
    let seconds = |tempo| {
        // The election comes only after the first heal, so it is no failover. The second kill
        // comes at once, since this plan does not wait for nodes that have stopped serving.
        let outcome = run(
            &listed(
                &format!("recovery = '9s'\nfindings.stall = false\n{tempo}"),
                &faults,
            ),
            12,
            0,
        );
        assert_eq!(outcome.stretch.as_ref().unwrap().first_failover, None);
        [1, 2].map(|id| lasted(&outcome, id).as_secs_f64().round())
    };
    assert!(matches!(seconds(MEASURED), [9.0, 1.0]));
    let insists = "[tempo.until]\nkill-leader = 'new-leader'";
    assert!(matches!(seconds(insists), [9.0, 9.0]));
}

#[test]
fn a_run_that_owes_a_failover_waits_for_the_first_only() {
    let faults = [(0.0, KILL_LEADER), (4.0, KILL_LEADER)];
    let owed = listed("require_failover = true\nawaits_failover = true", &faults);
    let outcome = run(&owed, 3, 0);
    assert_eq!([1, 2].map(|id| lasted(&outcome, id).as_secs()), [4, 1]);
}

#[test]
fn a_plan_says_whether_its_run_owes_a_failover_and_waits_for_it() {
    let keys_of = |text: &str| {
        let plan = resolve(Scenario::from_toml(text).unwrap());
        let stored = resolve(Scenario::from_toml(&plan.to_toml()).unwrap());
        assert_eq!(stored, plan);
        let keys = &plan.keys;
        (keys.require_failover.is_some(), keys.awaits_failover)
    };
    let listed = format!("[[injections]]\nat = '0s'\nduration = '1s'\n{KILL_LEADER}");
    for (keys, expected) in [
        ("", (true, true)),
        ("nemesis.duration = '1s..2s'", (true, false)),
        ("nemesis = 'none'", (false, false)),
        ("tempo.measured = false", (false, false)),
        ("require_failover = false", (false, false)),
        (&listed, (false, false)),
        (&format!("require_failover = true\n{listed}"), (true, false)),
    ] {
        assert_eq!(keys_of(&format!("seed = 1\n{keys}")), expected, "{keys}");
    }
}

#[test]
fn a_fault_can_last_until_a_killed_node_is_back() {
    let faults = [(0.0, CUT_OFF_N4), (0.5, KILL_N5)];
    let outcome = run(
        &listed("[tempo.until]\nhalves = 'node-back'", &faults),
        0,
        3,
    );
    assert!(heal_asked(&outcome, 1) >= outcome.ended[&2]);
    assert_eq!(lasted(&outcome, 1).as_secs(), 4);
}

#[test]
fn a_fault_can_last_until_a_majority_makes_progress_or_has_stalled() {
    let tempo = "require_progress = '6s'\ntempo.until.kill-leader = 'progress'";
    let plan = listed(tempo, &[(0.0, KILL_LEADER)]);
    let seconds = |election| lasted(&run(&plan, election, 0), 1).as_secs();
    assert!(matches!(seconds(3), 3 | 4), "{}", seconds(3));
    assert!(matches!(seconds(12), 6..=8), "{}", seconds(12));
}

#[test]
fn drawn_faults_that_follow_a_slow_failover_all_begin_and_are_healed() {
    for seed in 0..12 {
        let text = format!("seed = {seed}\nrate = 5\ntime = '8s'\nnemesis = 'all'\n{MEASURED}");
        let plan = resolve(Scenario::from_toml(&text).unwrap());
        let outcome = run(&plan, seed, 0);
        for trouble in &outcome.summary.troubles {
            assert_eq!(trouble.reason, "its nodes turned out to be the same");
        }
        assert!(outcome.still_broken.is_empty(), "seed {seed}");
        let lasting = plan.injections.iter();
        for injection in lasting.filter(|injection| outcome.ended.contains_key(&injection.id)) {
            assert!(lasted(&outcome, injection.id) >= injection.duration);
        }
    }
}

#[test]
fn only_drawn_faults_of_the_default_lengths_get_a_measured_tempo() {
    let system = "[system.start]\ncommand = ['x']\n[system.client]\ncommand = ['y']\nleader = true";
    let mut own = target();
    own.name = "own".into();
    let resolved = |text: &str| Plan::resolve(Scenario::from_toml(text).unwrap(), &own).unwrap();
    let is_measured = |plan: &Plan| {
        let tempo = plan.keys.tempo.clone();
        tempo.is_some_and(|tempo| tempo.measured)
    };
    let with = |keys: &str| resolved(&format!("seed = 1\n{keys}\n{system}"));
    let drawn = with("nemesis = 'kill-leader'");
    let stored = drawn.to_toml();
    assert!(is_measured(&drawn) && is_measured(&resolved(&stored)));
    let older = stored.replace("\n[tempo]\nmeasured = true\n", "");
    assert!(!is_measured(&resolved(&older)));
    assert_eq!(resolved(&older).to_toml(), older);
    for keys in [
        "nemesis = 'none'",
        "nemesis = { kinds = ['kill-leader'], duration = '1s..2s' }",
        "nemesis = 'kill-leader'\ntempo.measured = false",
    ] {
        assert!(!is_measured(&with(keys)), "{keys}");
    }
}

#[test]
fn a_tempo_that_could_have_no_effect_is_refused() {
    let draft = Scenario::from_toml(&format!("seed = 1\n{MEASURED}")).unwrap();
    let mut leaderless = target();
    let mut simulated = target();
    leaderless.leaderless = true;
    simulated.labs = vec!["sim".into()];
    for (target, why) in [(leaderless, "no node says"), (simulated, "a simulation")] {
        let error = Plan::resolve(draft.clone(), &target).unwrap_err();
        assert!(error.to_string().contains(why), "{error}");
    }
}
