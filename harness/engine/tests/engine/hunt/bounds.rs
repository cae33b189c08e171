//! No run of a hunt goes beyond what its scenario says of faults: neither as it is drawn, nor as
//! the conductor carries it out.

use std::collections::BTreeMap;
use std::time::Duration;

use testimony_engine::hunt::Hunt;
use testimony_engine::plan::Choices;
use testimony_engine::{
    Chance, Command, FaultKind, LabKind, Nanos, NemesisDraft, Plan, Scenario, SpanRange,
};

use crate::fixture::target;
use crate::lab::{self, Options, Outcome, Real};

const OWN_SYSTEM: &str = "system.start.command = ['x']\n\
                          system.client = { command = ['y'], leader = true }";
const LISTED: &str = "injections = [{ at = '1s', duration = '200ms', kind = 'pause-one', \
                      fault = { do = 'pause', nodes = ['n1'] } }]";
const TRIGGER: &str =
    "triggers = [{ on = 'answer', strike = 'pause', duration = '150ms', times = 2 }]";

/// A scenario has one line of each of these lists.
const LINES: [&[&str]; 10] = [
    &[
        "lab = 'sim'",
        "lab = 'process'",
        "lab = 'netns'",
        "lab = 'virtual'",
    ],
    &["", "", "nodes = 1", "nodes = 5"],
    &["", "time = '5s'", "time = '12s'"],
    &["", "hunt.failover = '100ms'", "hunt.failover = '1s'"],
    &["", "require_progress = '5s'", "hunt.backlog = 50"],
    &[
        "",
        "",
        "nemesis.kinds = []",
        "nemesis.kinds = ['pause-one']",
        "nemesis.kinds = ['rolling-restart']",
        "nemesis.kinds = ['pause-leader', 'kill-leader']",
        "nemesis.kinds = ['halves', 'kill-one', 'kill-all', 'drop-connections']",
        "nemesis.weights = { kill-one = 0, isolate-leader = 0 }",
    ],
    &[
        "",
        "nemesis.duration = '100ms..300ms'",
        "nemesis.duration = '2s..3s'",
        "nemesis.duration = '400ms'",
    ],
    &[
        "",
        "",
        "nemesis.durations = { pause-one = '50ms', halves = '1s..2s' }",
        "nemesis.durations = { pause-leader = '80ms..90ms' }",
    ],
    &["", "nemesis.gap = '600ms..900ms'", "nemesis.gap = '2s'"],
    &["", "nemesis.overlap = 0", "nemesis.overlap = 40"],
];

/// The kinds that a strike or a first run is counted as, each with a kind that does as much.
const ALIKE: [(FaultKind, FaultKind); 7] = [
    (FaultKind::KillOne, FaultKind::KillLeader),
    (FaultKind::KillLeader, FaultKind::KillOne),
    (FaultKind::PauseOne, FaultKind::PauseLeader),
    (FaultKind::PauseLeader, FaultKind::PauseOne),
    (FaultKind::IsolateLeader, FaultKind::Halves),
    (FaultKind::PowerLossOne, FaultKind::PowerLoss),
    (FaultKind::PowerLossAll, FaultKind::PowerLoss),
];

/// A fault as it was planned, or as it took place.
#[derive(Debug)]
struct Occurrence {
    kind: FaultKind,
    start: Duration,
    /// How long the fault was in effect; `None` for an instant one.
    length: Option<Duration>,
    /// When it was healed.
    end: Duration,
}

fn scenario(chance: &mut Chance) -> String {
    let mut lines = Vec::from_iter(LINES.map(|choices| chance.one_of(choices)));
    if lines[0] != "lab = 'sim'" && chance.percent(50) {
        lines.push(OWN_SYSTEM);
    }
    // A single node has no links to cut.
    if lines.iter().any(|line| line.contains("'halves'")) {
        lines.retain(|line| *line != "nodes = 1");
    }
    lines.push("rate = 20");
    lines.join("\n")
}

fn hunt(scenario: &str) -> Hunt {
    let draft = Scenario::from_toml(scenario).expect(scenario);
    let mut target = target();
    if draft.system.is_some() {
        target.name = "own".into();
    }
    target.labs = Vec::from(["process", "sim", "netns", "virtual"].map(String::from));
    target.beyond.extend(FaultKind::of_power());
    Hunt::new(draft, target, Choices::new()).expect(scenario)
}

/// The first runs, and those of these seeds.
fn plans(hunt: &Hunt, seeds: impl Iterator<Item = u64>) -> Vec<Plan> {
    let mut drafts = hunt.first_runs(0);
    drafts.extend(seeds.map(|seed| hunt.draft(seed).unwrap()));
    let resolve = |draft| Plan::resolve(draft, hunt.target()).unwrap();
    drafts.into_iter().map(resolve).collect()
}

fn carry_out(plan: &Plan) -> Outcome {
    let is_real = !LabKind::of(&plan.lab).is_simulated();
    let options = Options {
        real: is_real.then(Real::default),
        ..lab::options(plan.seed)
    };
    lab::run(plan, &options)
}

fn planned(plan: &Plan) -> Vec<Occurrence> {
    let mut occurrences = Vec::new();
    for injection in &plan.injections {
        occurrences.push(Occurrence {
            kind: injection.kind,
            start: injection.at,
            length: (!injection.fault.is_instant()).then_some(injection.duration),
            end: injection.at + injection.duration,
        });
    }
    occurrences
}

fn carried_out(outcome: &Outcome) -> Vec<Occurrence> {
    let mut heals = BTreeMap::new();
    for (time, command) in &outcome.commands {
        if let Command::Heal { injection } = command {
            heals.entry(injection).or_insert(*time);
        }
    }
    let mut occurrences = Vec::new();
    for (time, command) in &outcome.commands {
        if let Command::Inject {
            injection, kind, ..
        } = command
            && !outcome.absences.contains(injection)
        {
            let began = outcome.began[injection];
            let ended = outcome.ended.get(injection).unwrap_or(&began);
            occurrences.push(Occurrence {
                kind: *kind,
                start: time.since(Nanos::ZERO),
                length: heals.get(injection).map(|heal| heal.since(began)),
                end: ended.since(Nanos::ZERO),
            });
        }
    }

    // The restarts that follow failed writes at the end of a run are a part of those faults.
    let of_writes = [FaultKind::WriteFailure, FaultKind::FullDisk];
    let has_failed_writes = occurrences.iter().any(|one| of_writes.contains(&one.kind));
    let is_restart =
        |one: &Occurrence| one.kind == FaultKind::KillOne && one.length == Some(Duration::ZERO);
    while has_failed_writes && occurrences.last().is_some_and(is_restart) {
        occurrences.pop();
    }
    occurrences
}

/// The kind in the scenario by which it allows this one.
fn allowed_as(nemesis: &NemesisDraft, kind: FaultKind) -> Option<FaultKind> {
    if nemesis.weights.get(&kind) == Some(&0) {
        return None;
    }
    let is_named = |kind: &FaultKind| nemesis.kinds.as_ref().is_none_or(|all| all.contains(kind));
    let alike = ALIKE.iter().filter(|(counted_as, _)| *counted_as == kind);
    let mut candidates = [kind].into_iter().chain(alike.map(|(_, similar)| *similar));
    candidates.find(is_named)
}

/// The lengths that the scenario allows for this kind, which it has to allow at all.
fn lengths(nemesis: &NemesisDraft, kind: FaultKind, context: &str) -> SpanRange {
    let Some(named) = allowed_as(nemesis, kind) else {
        panic!("{kind} is not allowed in {context}");
    };
    let any = SpanRange {
        min: Duration::ZERO,
        max: Duration::MAX,
    };
    let own = nemesis.durations.get(&named).copied();
    own.or(nemesis.duration).unwrap_or(any)
}

fn is_series(kind: FaultKind) -> bool {
    [FaultKind::Flapping, FaultKind::RollingRestart].contains(&kind)
}

fn assert_within(nemesis: &NemesisDraft, faults: &[Occurrence], context: &str) {
    let gap = nemesis.gap.map(|gap| gap.min).unwrap_or_default();
    let mut crowded = 0;
    for (place, fault) in faults.iter().enumerate() {
        let allowed = lengths(nemesis, fault.kind, context);
        if let Some(length) = fault.length {
            assert!(length <= allowed.max, "{fault:?} is too long in {context}");
            // The end of the run may cut the last faults short.
            let is_last = faults.iter().all(|other| other.start < fault.end);
            let may_be_brief = is_last || is_series(fault.kind);
            assert!(
                length >= allowed.min || may_be_brief,
                "{fault:?} is too brief in {context}"
            );
        }
        let earlier = &faults[..place];
        let follows_its_kind = earlier.last().is_some_and(|last| last.kind == fault.kind);
        let is_near = earlier.iter().any(|other| fault.start < other.end + gap);
        if is_near && !(is_series(fault.kind) && follows_its_kind) {
            crowded += 1;
        }
    }
    let unless_named = if gap.is_zero() { 100 } else { 30 };
    let percent = nemesis.overlap.unwrap_or(unless_named) as usize;
    assert!(
        crowded * 100 <= faults.len() * percent,
        "{crowded} faults overlap or lack their gap in {context}\n{faults:#?}"
    );
}

#[cfg(slow_tests)]
#[test]
fn no_run_of_a_hunt_goes_beyond_what_its_scenario_says_of_faults() {
    let mut strikes = 0;
    for case in prerequisites::seeds(48) {
        let chance = &mut Chance::new(case, "scenarios");
        let scenario = scenario(chance);
        let nemesis = Scenario::from_toml(&scenario).unwrap().nemesis;
        let nemesis = nemesis.unwrap_or_default();
        let first_seed = chance.below(1_000);
        let plans = plans(&hunt(&scenario), first_seed..first_seed + 10);
        let tried = chance.index(plans.len());
        for (place, plan) in plans.iter().enumerate() {
            let context = format!("seed {} of\n{scenario}", plan.seed);
            assert_within(&nemesis, &planned(plan), &context);
            for trigger in &plan.keys.triggers {
                for strike in &trigger.strike {
                    let allowed = lengths(&nemesis, strike.kind(), &context);
                    let is_instant = strike.kind().asks_an_operator();
                    let is_within = trigger.duration.max <= allowed.max;
                    assert!(is_within || is_instant, "{trigger:?} in {context}");
                }
            }
            let mut prolonged = plan.keys.tempo.iter().flat_map(|tempo| &tempo.until);
            let is_free = |kind| lengths(&nemesis, kind, &context).max == Duration::MAX;
            assert!(prolonged.all(|(kind, _)| is_free(*kind)), "{context}");
            if place == tried {
                let outcome = carry_out(plan);
                let faults = carried_out(&outcome);
                assert_within(&nemesis, &faults, &context);
                let has_faults = plan.fault_kinds().next().is_some();
                assert_eq!(faults.is_empty(), !has_faults, "{context}");
                strikes += faults.len().saturating_sub(plan.injections.len());
            }
            let may_be_calm = nemesis.is_none() || nemesis == NemesisDraft::default();
            assert!(plan.fault_kinds().count() > 0 || may_be_calm, "{context}");
        }
    }
    assert!(strikes > 30, "{strikes}");
}

#[test]
fn a_scenario_that_lists_its_injections_gets_no_other_faults() {
    for keys in ["lab = 'sim'", "lab = 'netns'", "lab = 'virtual'\nnodes = 1"] {
        let hunt = hunt(&format!("{keys}\n{LISTED}"));
        assert_eq!(hunt.fault_kinds(), [FaultKind::PauseOne]);
        let usual = Scenario::from_toml(&format!("seed = 0\n{keys}\n{LISTED}")).unwrap();
        let usual = Plan::resolve(usual, hunt.target()).unwrap();
        for plan in plans(&hunt, 0..20) {
            assert_eq!(plan.injections, usual.injections, "{keys}");
            assert_eq!(plan.keys.triggers, [], "{keys}");
            assert_eq!(plan.nodes, usual.nodes, "{keys}");
        }
    }
}

#[test]
fn the_triggers_of_a_scenario_strike_as_they_were_written_beside_the_chains() {
    // The second one would open episodes for the chains, if it shared them.
    let on_calm = TRIGGER.replace("'answer'", "{ calm = '1ms' }, episode = '1ms'");
    for trigger in [TRIGGER, &on_calm] {
        let hunt = hunt(&format!(
            "rate = 20\ntime = '4s'\nnemesis = 'halves'\nhunt.failover = '200ms'\n{trigger}"
        ));
        let mut chained_strikes = 0;
        for plan in plans(&hunt, 0..10) {
            let (own, added) = plan.keys.triggers.split_first().unwrap();
            assert!(!own.chain && added.iter().all(|trigger| trigger.chain));
            let faults = carried_out(&carry_out(&plan));
            let is_pause = |fault: &&Occurrence| fault.kind == FaultKind::PauseOne;
            let pauses = Vec::from_iter(faults.iter().filter(is_pause));
            assert!((1..=2).contains(&pauses.len()), "{faults:?}");
            if plan.injections.is_empty() {
                let is_whole = |pause: &&Occurrence| pause.length >= Some(own.duration.min);
                assert!(pauses.iter().all(is_whole), "{faults:?}");
                chained_strikes += faults.len() - pauses.len();
            }
        }
        assert!(chained_strikes > 5, "{chained_strikes}");
    }
}

#[test]
fn a_backlog_lasts_as_long_as_a_fault_may_and_is_left_out_if_that_is_too_brief() {
    let backlogs = |keys: &str| {
        let plans = plans(
            &hunt(&format!("nemesis.kinds = ['kill-one']\n{keys}")),
            0..20,
        );
        let has_backlog = |plan: &Plan| {
            let mut triggers = plan.keys.triggers.iter();
            triggers.any(|trigger| trigger.until.is_some())
        };
        Vec::from_iter(plans.into_iter().filter(has_backlog))
    };
    assert_eq!(backlogs("nemesis.duration = '100ms..300ms'"), []);
    let keys = "nemesis.duration = '300ms..2s'\nhunt.backlog = 20\nrate = 20\ntime = '3s'";
    let absence = &carried_out(&carry_out(&backlogs(keys)[0]))[0];
    let millis = absence.length.unwrap().as_millis();
    assert!((300..=2_000).contains(&millis), "{absence:?}");
}

#[test]
fn the_failover_is_measured_with_the_fault_that_may_last_the_longest() {
    let measuring = |nemesis: &str| {
        let plans = plans(&hunt(nemesis), 0..0);
        let firsts = plans.iter().map(|plan| &plan.injections[0]);
        Vec::from_iter(firsts.map(|first| (first.kind, first.duration.as_millis())))
    };
    assert_eq!(
        measuring("nemesis.duration = '100ms..300ms'"),
        [(FaultKind::IsolateLeader, 300)]
    );
    assert_eq!(
        measuring("nemesis = { duration = '1s', durations.pause-leader = '1s..9s' }"),
        [
            (FaultKind::PauseLeader, 2_000),
            (FaultKind::PauseLeader, 9_000)
        ]
    );
}
