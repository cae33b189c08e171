//! Tests the faults that a user's commands inject, verify and heal.

use std::fs;
use std::time::Duration;

use testimony_engine::Plan;
use testimony_engine::scenario::{External, UserFault};

use super::*;
use crate::recording::folder::Folder;
use crate::run::injections::Injections;
use crate::run::own_test::context::TestContext;
use crate::testing::{DEADLINE, Fake, launcher};

fn fault(inject: &str, heal: &str, verify: &str) -> UserFault {
    let text = serde_json::json!({ "inject": inject, "heal": heal, "verify": verify });
    serde_json::from_value(text).unwrap()
}

/// A cluster of one node, in a folder in which faults leave traces.
fn external_injections(
    folder: &tempfile::TempDir,
    fault: UserFault,
    patience: Duration,
) -> Injections {
    let external = serde_json::json!({ "nodes": { "n1": "http://127.0.0.1:9" } });
    let mut external: External = serde_json::from_value(external).unwrap();
    external.faults.insert("break".to_owned(), fault);
    let target = Fake::default();
    let (fatal_errors, _) = tokio::sync::mpsc::unbounded_channel();
    let folder = Folder::create(folder.path(), &[]).unwrap();
    let draft = testimony_engine::Scenario::from_toml("seed = 1").unwrap();
    let mut plan = Plan::resolve(draft, &testimony_systems::bundled::raft::info()).unwrap();
    plan.external = Some(external);
    let host = LabHost::attach(&plan, &target, launcher(), &folder, fatal_errors).unwrap();
    let shell = Some(Arc::clone(&host.shell));
    let lab: Arc<dyn Lab> = Arc::new(ExternalCluster::new(&plan, Arc::new(target), host).unwrap());
    let context = TestContext::from_plan(&plan, &lab, &folder, shell, launcher()).unwrap();
    Injections::new(lab, patience).with_user_faults(context)
}

fn action() -> Action {
    Action::Command {
        name: "break".to_owned(),
        node: "n1".into(),
    }
}

#[test]
fn an_unreachable_cluster_points_to_the_scenario_and_not_to_node_output() {
    let error = without_output_hint(LabError::NotServing {
        waited: DEADLINE,
        seen: "n1 does not answer".to_owned(),
        nodes: "runs/1/nodes".into(),
    });
    let text = error.to_string();
    assert!(
        text.contains("(n1 does not answer); check the addresses in [external.nodes]"),
        "{text}"
    );
    assert!(!text.contains("runs/1"), "{text}");
}

#[tokio::test]
async fn a_fault_is_in_effect_when_verify_says_so_and_healed_when_it_no_longer_does() {
    let folder = tempfile::tempdir().unwrap();
    let trace = folder.path().join("trace-n1-9").display().to_string();
    let template = trace.replace("n1-9", "{node}-{port}");
    let fault = fault(
        &format!("touch {template}"),
        &format!("rm {template}"),
        &format!("test -e {template}"),
    );
    let injections = external_injections(&folder, fault, DEADLINE);
    injections.inject(1, &action()).await.unwrap();
    assert!(fs::exists(&trace).unwrap());
    injections.heal(1).await.unwrap();
    assert!(!fs::exists(&trace).unwrap());
    assert!(injections.finish().await.is_empty());
}

#[tokio::test]
async fn a_command_that_fails_is_a_fault_that_did_not_take_effect() {
    let folder = tempfile::tempdir().unwrap();
    let fault = fault("echo no route; exit 3", "true", "true");
    let injections = external_injections(&folder, fault, DEADLINE);
    let error = injections.inject(1, &action()).await.unwrap_err();
    assert!(
        error.contains("exit code 3") && error.contains("no route"),
        "{error}"
    );
}

#[tokio::test]
async fn a_fault_that_verify_does_not_confirm_did_not_take_effect() {
    let folder = tempfile::tempdir().unwrap();
    let fault = fault("true", "true", "false");
    let injections = external_injections(&folder, fault, Duration::from_millis(500));
    let error = injections.inject(1, &action()).await.unwrap_err();
    assert!(error.contains("475 ms to verify the fault"), "{error}");
    // Parts of it may have been done, so it is healed all the same.
    assert_eq!(injections.heal(1).await, Ok(None));
}

#[tokio::test]
async fn a_fault_that_does_not_go_away_is_not_healed() {
    let folder = tempfile::tempdir().unwrap();
    let fault = fault("true", "mend {node}; true", "true");
    let injections = external_injections(&folder, fault, Duration::from_millis(500));
    injections.inject(1, &action()).await.unwrap();
    assert!(injections.heal(1).await.is_err());
    let remarks = injections.finish().await;
    assert!(
        remarks[0].contains("run `mend n1; true` by hand"),
        "{remarks:?}"
    );
}

#[tokio::test]
async fn what_a_run_that_broke_off_has_left_broken_is_healed() {
    let folder = tempfile::tempdir().unwrap();
    let trace = folder.path().join("trace").display().to_string();
    let fault = fault(
        &format!("touch {trace}"),
        &format!("rm {trace}"),
        &format!("test -e {trace}"),
    );
    let injections = external_injections(&folder, fault, DEADLINE);
    injections.inject(1, &action()).await.unwrap();
    assert!(injections.finish().await.is_empty());
    assert!(!fs::exists(&trace).unwrap());
}
