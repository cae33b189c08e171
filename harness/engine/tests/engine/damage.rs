//! Which plans damage data, and on which nodes.

use std::collections::BTreeSet;

use testimony_engine::{Fault, FaultKind, Plan, PlanError, Scenario, Selector, TargetInfo};

use crate::fixture::{basic_faults, draft, target};

fn planned(seed: u64, scenario: &str) -> Result<Plan, PlanError> {
    let target = TargetInfo {
        faults: BTreeSet::from_iter(basic_faults()),
        beyond: FaultKind::on_request().collect(),
        ..target()
    };
    Plan::resolve(draft(seed).overlay(Scenario::from_toml(scenario)?), &target)
}

fn damaged(plan: &Plan) -> BTreeSet<Selector> {
    let nodes = plan
        .injections
        .iter()
        .filter_map(|injection| match &injection.fault {
            Fault::Damage { node, .. } => Some(node.clone()),
            _ => None,
        });
    nodes.collect()
}

#[test]
fn data_are_damaged_only_on_request() {
    let all = planned(1, "time = '10m'\nnemesis = 'all'").unwrap();
    assert_eq!(damaged(&all), [].into());
    let weighted = planned(1, "time = '10m'\n[nemesis.weights]\nflip-bit = 9").unwrap();
    assert!(!damaged(&weighted).is_empty());
}

#[test]
fn all_damage_of_a_run_hits_one_minority_which_the_seed_chooses() {
    for nodes in 3..=7 {
        let kinds = "delete-data,truncate-file,flip-bit";
        let scenario = format!("nodes = {nodes}\ntime = '2m'\nnemesis = '{kinds}'");
        let mut ever = BTreeSet::new();
        for seed in 0..30 {
            let plan = planned(seed, &scenario).unwrap();
            assert_eq!(damaged(&plan).len(), (nodes - 1) / 2);
            ever.extend(damaged(&plan));
        }
        assert_eq!(ever.len(), nodes);
    }
}

#[test]
fn a_plan_that_could_damage_a_majority_is_refused() {
    let listed = |nodes: &[&str]| {
        let injection = |node: &&str| {
            let fault = format!("{{ do = 'damage', node = '{node}', how = 'flip-bit' }}");
            format!(
                "[[injections]]\nat = '1s'\nduration = '1s'\nkind = 'flip-bit'\nfault = {fault}\n"
            )
        };
        planned(
            1,
            &format!(
                "nodes = 4\n{}",
                String::from_iter(nodes.iter().map(injection))
            ),
        )
    };
    let plan = listed(&["n2", "n2"]).unwrap();
    assert_eq!(Plan::from_toml(&plan.to_toml()).unwrap(), plan);
    let refusal = |nodes| listed(nodes).unwrap_err().to_string();
    assert!(refusal(&["n1", "n2"]).contains("only a minority"));
    assert!(refusal(&["leader"]).contains("by its role"));
}
