//! Crosses each symptom with each excuse, each adjustment of a run and each way in which it ends.
//! The lists below say once more what may pass, so a new excuse passes nothing until it is here.

use testimony_engine::finding::Symptom;

use super::*;

/// The pairs of an excuse and a symptom with which a run can pass.
const DECLARED: &str = "
    expected-exit: crash killed abort segfault
    run-over: crash killed abort segfault
    exiting-fault: crash killed abort segfault panic
    damaged-data: crash killed abort segfault panic
    failed-disk: crash killed abort panic
    removed: crash killed
    restarted-with-disk: stall
    forgotten-vote: two-leaders
    excusing-fault: crash killed abort segfault panic log stall divergence two-leaders history";
/// The pairs that blame the machine, so that a hunt forgives them after a clean repeat.
const OF_THE_MACHINE: &str = "
    out-of-memory: crash killed abort
    disk-full: crash abort
    starved: stall divergence workload check";
/// The pairs that do so if the machine was starved at the end of the run.
const OF_A_STARVED_MACHINE: &str = "
    never-served: stall
    not-awaited: stall
    lower-load: stall
    restless: divergence
    unread: divergence
    timeout: workload check";

/// The symptoms that are no findings, as lines of `cases.txt`. Nothing lets them pass.
const UNEXCUSABLE: [&str; 4] = [
    "history violated",
    r#"ending observations.calm_calls.cas {"failed": 50, "failed_at_end": 50}"#,
    r#"summary recovery {"not-recovered": {"silent": ["n1"]}}"#,
    "summary final_reads.missing [\"k1\"]; ending observations.is_read_refused true",
];
const STARVED: &str = "ending starved true";
const ADJUSTMENTS: [&str; 7] = [
    "",
    STARVED,
    r#"ending observations.lowered_load {"since": 1, "calls_at_once": 1}"#,
    "ending observations.spaced_out 3",
    "ending observations.has_silent_service true",
    "scenario value_size = 0",
    "box differed",
];
/// Only the first is a whole run.
const ENDINGS: [&str; 5] = [
    "",
    "summary operations.write.completed 1",
    r#"summary interrupted true; summary left_out "5s"; unseen replicas"#,
    "summary interrupted true; summary finished false; unseen all",
    "broke-off virtual-lab; summary finished false; unseen all",
];

/// The names of all variants of an enum, which serde lists when it meets another.
fn variants<T: DeserializeOwned>() -> Vec<String> {
    let error = from_value::<T>("?".into()).err().unwrap().to_string();
    error
        .split('`')
        .skip(3)
        .step_by(2)
        .map(str::to_owned)
        .collect()
}

fn symptoms() -> BTreeMap<String, Finding> {
    let of_kind = |kind| Finding::new(kind, Nanos::ZERO, Vec::new(), String::new());
    let mut all = BTreeMap::new();
    for kind in variants::<FindingKind>() {
        all.insert(kind.clone(), of_kind(named(&kind)));
    }
    for signal in [Symptom::Killed, Symptom::Abort, Symptom::Segfault] {
        all.insert(
            name_of(&signal),
            of_kind(FindingKind::Crash).showing(signal),
        );
    }
    all
}

fn has_pair(list: &str, excuse: &str, symptom: &str) -> bool {
    let mut rows = list.lines().filter_map(|line| line.trim().split_once(": "));
    rows.any(|(name, symptoms)| name == excuse && symptoms.split(' ').any(|one| one == symptom))
}

fn case_of(parts: &[&str]) -> Case {
    let mut case = Case::passing();
    for line in parts.iter().flat_map(|part| part.split("; ")) {
        if let Some((word, rest)) = line.split_once(' ') {
            case.read(word, rest);
        }
    }
    case
}

/// Whether a hunt with this run can still exit with 0.
fn is_forgivable(decision: &Decision) -> bool {
    decision.outcome <= RunOutcome::Broken
        && decision
            .first_open()
            .is_none_or(|(_, blame)| blame == Blame::Machine)
}

#[test]
fn only_declared_pairs_pass_and_only_measured_ones_are_forgiven() {
    let excuses = variants::<Excuse>();
    let symptoms = symptoms();
    assert!(excuses.len() > 30 && symptoms.len() > 12);

    for adjustment in ADJUSTMENTS {
        for ending in ENDINGS {
            let mut case = case_of(&[adjustment, ending]);
            let plan = case.plan();
            for (symptom, finding) in &symptoms {
                case.findings = vec![finding.clone()];
                assert!(
                    !is_forgivable(&case.decide_with(&plan)),
                    "{symptom}, {adjustment}, {ending}"
                );

                for excuse in &excuses {
                    case.findings = vec![finding.clone().with_excuse(named(excuse))];
                    let decision = case.decide_with(&plan);
                    let is_in = |list| has_pair(list, excuse, symptom);
                    let is_measured = is_in(OF_THE_MACHINE)
                        || (adjustment == STARVED && is_in(OF_A_STARVED_MACHINE));

                    let what = format!("{symptom}, {excuse}, {adjustment}, {ending}");
                    assert_eq!(
                        decision.outcome == RunOutcome::Pass,
                        is_in(DECLARED) && ending.is_empty(),
                        "{what}"
                    );
                    assert!(
                        is_in(DECLARED) || is_measured || !is_forgivable(&decision),
                        "{what}"
                    );
                    assert_eq!(decision.findings.len(), 1, "{what} is not reported");
                }
            }
        }
    }
}

#[test]
fn the_excuse_of_one_symptom_covers_no_other() {
    let mut excused = Vec::new();
    for excuse in variants::<Excuse>() {
        for (symptom, finding) in symptoms() {
            if has_pair(DECLARED, &excuse, &symptom) {
                excused.push(finding.with_excuse(named(&excuse)));
            }
        }
    }

    for symptom in UNEXCUSABLE {
        for adjustment in ADJUSTMENTS {
            for ending in ENDINGS {
                let mut case = case_of(&[symptom, adjustment, ending]);
                case.findings.clone_from(&excused);
                assert!(
                    !is_forgivable(&case.decide()),
                    "{symptom}, {adjustment}, {ending}"
                );
            }
        }
    }
}

#[test]
fn no_adjustment_or_ending_accuses_a_system_without_a_symptom() {
    for adjustment in ADJUSTMENTS {
        for ending in ENDINGS {
            let decision = case_of(&[adjustment, ending]).decide();
            let expected = if ending.is_empty() {
                RunOutcome::Pass
            } else {
                RunOutcome::Broken
            };
            assert_eq!(decision.outcome, expected, "{adjustment}, {ending}");
            assert_eq!(
                is_forgivable(&decision),
                !ending.starts_with("broke-off"),
                "{adjustment}, {ending}"
            );
        }
    }
}
