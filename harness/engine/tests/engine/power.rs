//! Which plans have power losses.

use std::collections::BTreeSet;

use testimony_engine::{Fault, FaultKind, Plan, PlanError, Scenario, TargetInfo};

use crate::fixture::{draft, target};

/// A target of the first release, whose users may also ask for power losses.
fn offering(faults: impl IntoIterator<Item = FaultKind>) -> TargetInfo {
    TargetInfo {
        labs: vec!["process".into(), "netns".into()],
        faults: faults.into_iter().collect(),
        beyond: FaultKind::on_request().collect(),
        ..target()
    }
}

fn planned(scenario: &str) -> Result<Plan, PlanError> {
    let draft = draft(1).overlay(Scenario::from_toml(scenario)?);
    Plan::resolve(draft, &offering(FaultKind::of_crashes()))
}

struct Loss {
    node_count: usize,
    written_back: u32,
}

fn losses(plan: &Plan) -> Vec<Loss> {
    let losses = plan
        .injections
        .iter()
        .filter_map(|injection| match &injection.fault {
            Fault::PowerLoss {
                nodes,
                written_back,
            } => Some(Loss {
                node_count: nodes.len(),
                written_back: *written_back,
            }),
            _ => None,
        });
    losses.collect()
}

#[test]
fn the_nemesis_all_draws_none() {
    let all =
        Scenario::from_toml("seed = 1\nlab = 'netns'\ntime = '20m'\nnemesis = 'all'").unwrap();
    for target in [
        offering(crate::fixture::basic_faults()),
        offering(FaultKind::of_crashes()),
    ] {
        let plan = Plan::resolve(all.clone(), &target).unwrap();
        assert!(plan.injections.len() > 500 && losses(&plan).is_empty());
    }
}

#[test]
fn the_seed_chooses_all_nodes_a_majority_or_one_and_the_write_back() {
    let plan = planned("time = '3m'\nnemesis = 'power-loss'").unwrap();
    let drawn = losses(&plan);
    let sizes = BTreeSet::from_iter(drawn.iter().map(|loss| loss.node_count));
    let shares = BTreeSet::from_iter(drawn.iter().map(|loss| loss.written_back));
    assert_eq!((sizes, shares), ([1, 3, 5].into(), [0, 10, 50, 90].into()));
    assert_eq!((plan.lab.as_str(), drawn[0].written_back), ("netns", 0));
    assert_eq!(Plan::from_toml(&plan.to_toml()).unwrap(), plan);
}

#[test]
fn a_loss_of_all_has_the_schedule_of_a_kill_of_all() {
    let [kills, losses] = ["kill-all", "power-loss-all"].map(|kind| {
        let plan = planned(&format!("nemesis = '{kind}'")).unwrap();
        Vec::from_iter(
            plan.injections
                .iter()
                .map(|injection| (injection.at, injection.duration)),
        )
    });
    assert_eq!(kills, losses);
}

#[test]
fn a_weight_adds_losses_to_the_usual_faults() {
    let plan = planned("time = '3m'\nnemesis.weights.power-loss = 9").unwrap();
    assert!((1..plan.injections.len()).contains(&losses(&plan).len()));
}

#[test]
fn an_impossible_loss_is_refused() {
    let listed = |kind: &str, fault: &str| {
        format!(
            "[[injections]]\nat = '1s'\nduration = '1s'\nkind = '{kind}'\nfault = {{ {fault} }}"
        )
    };
    for (scenario, reason) in [
        (
            "lab = 'process'\nnemesis = 'power-loss'".to_owned(),
            "power-loss",
        ),
        (
            listed("power-loss", "do = 'kill', nodes = ['n1']"),
            "only in part",
        ),
        (
            listed(
                "power-loss",
                "do = 'power-loss', nodes = ['n1'], written_back = 101",
            ),
            "above 100",
        ),
    ] {
        let error = planned(&scenario).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}
