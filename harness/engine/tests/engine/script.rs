//! A plan that lists its operations calls these and no others.

use std::time::Duration;

use testimony_engine::{
    Command, Plan, PlannedCall, Recovery, Scenario, Script, WorkloadKind, WorkloadParams,
};
use testimony_history::{Function, Value};

use crate::fixture::{resolve, short_plan, target};
use crate::lab;

fn call(at: u64, client: u32, node: &str, f: &str, value: Option<&str>) -> PlannedCall {
    PlannedCall {
        at: Duration::from_millis(at),
        client,
        node: node.into(),
        f: f.to_owned(),
        key: Some("k".to_owned()),
        value: value.map(str::to_owned),
    }
}

fn listed(calls: Vec<PlannedCall>) -> Plan {
    let probes = false;
    let script = Some(Script { probes, calls });
    Plan {
        script,
        ..short_plan(1, 5)
    }
}

/// The calls, each with its client and its node.
fn called(plan: &Plan) -> Vec<String> {
    let outcome = lab::run(plan, &lab::options(1));
    assert!(outcome.summary.finished);
    assert_eq!(outcome.summary.recovery, Recovery::NotAsked);
    let commands = outcome.commands.iter();
    let said = commands.filter_map(|(_, command)| match command {
        Command::Invoke {
            process,
            node,
            call,
        } => Some(format!("{process} {} at {node}", call.f.name())),
        _ => None,
    });
    said.collect()
}

#[test]
fn exactly_the_listed_operations_are_called() {
    let calls = vec![
        call(0, 0, "n1", "write", Some("1")),
        call(50, 3, "n2", "read", None),
        call(20, 1, "n1", "cas", Some("[null,2]")),
        // It is due when everything is healed already.
        call(9_000, 0, "n3", "read", None),
    ];
    let all = called(&listed(calls.clone()));
    let expected = [
        "p0 write at n1",
        "p1 cas at n1",
        "p3 read at n2",
        "p0 read at n3",
    ];
    assert_eq!(all, expected);
    let fewer = called(&listed([&calls[..1], &calls[2..]].concat()));
    assert_eq!(fewer, [expected[0], expected[1], expected[3]]);
}

#[test]
fn calls_of_one_client_wait_for_each_other() {
    let calls = (0..5).map(|_| call(0, 0, "n1", "read", None)).collect();
    assert_eq!(called(&listed(calls)).len(), 5);
}

fn shrunk(plan: &Plan) -> Plan {
    let mut spec = plan.clone();
    spec.keys.shrunk = true;
    spec
}

#[test]
fn a_shrunk_plan_probes_the_nodes_unless_a_listed_update_has_completed() {
    let write = listed(vec![call(0, 0, "n1", "write", Some("1"))]);
    assert_eq!(called(&shrunk(&write)), ["p0 write at n1"]);
    let read = listed(vec![call(0, 0, "n1", "read", None)]);
    let recovery = |plan: &Plan, dies_after| {
        let mut options = lab::options(1);
        options.dies_after = dies_after;
        options.reads_on = true;
        lab::run(&shrunk(plan), &options).summary.recovery
    };
    for plan in [&read, &listed(Vec::new())] {
        assert!(matches!(recovery(plan, None), Recovery::Recovered { .. }));
    }
    for plan in [&read, &write] {
        let silent = recovery(plan, Some(0));
        assert!(
            matches!(silent, Recovery::NotRecovered { .. }),
            "{silent:?}"
        );
    }
}

#[test]
fn a_run_records_the_probes_that_its_plan_does_not_ask_for() {
    let has_unlisted_probes = |plan: &Plan| lab::run(plan, &lab::options(1)).has_unlisted_probes;
    let write = listed(vec![call(0, 0, "n1", "write", Some("1"))]);
    assert!(!has_unlisted_probes(&shrunk(&write)));

    let mut read = listed(vec![call(0, 0, "n1", "read", None)]);
    assert!(!has_unlisted_probes(&read));
    assert!(has_unlisted_probes(&shrunk(&read)));

    read.script.as_mut().unwrap().probes = true;
    assert!(!has_unlisted_probes(&shrunk(&read)));
}

#[test]
fn the_probes_of_a_shrunk_plan_write_no_value_that_it_lists() {
    let mut plan = listed(vec![call(0, 0, "n1", "write", Some("70"))]);
    plan.script.as_mut().unwrap().probes = true;
    let seen = lab::run(&shrunk(&plan), &lab::options(1)).seen;
    let writes = seen.iter().filter(|seen| seen.call.f == Function::Write);
    let values = Vec::from_iter(writes.map(|write| write.call.value.clone()));
    assert!(values.len() > 1);
    assert!(
        values[1..]
            .iter()
            .all(|value| *value > Some(Value::Int(70)))
    );
}

#[test]
fn a_client_of_a_shrunk_plan_releases_only_the_lock_that_it_holds() {
    let mut plan = listed(vec![
        call(0, 0, "n1", "acquire", None),
        call(100, 1, "n1", "release", None),
        call(200, 0, "n1", "acquire", None),
        call(300, 0, "n1", "release", None),
    ]);
    plan.workload = WorkloadParams::of(WorkloadKind::Lock);
    assert_eq!(called(&plan).len(), 4);
    let expected = ["p0 acquire at n1", "p0 release at n1"];
    assert_eq!(called(&shrunk(&plan)), expected);
}

#[test]
fn a_listed_plan_is_read_as_it_is_written() {
    let plan = listed(vec![call(7, 2, "n2", "cas", Some("[null,\"a\"]"))]);
    let text = plan.to_toml();
    assert_eq!(Plan::from_toml(&text), Ok(plan.clone()));
    let draft = Scenario::from_toml(&text).unwrap();
    assert_eq!(Plan::resolve(draft, &target()), Ok(plan.clone()));
    let faultless = Plan {
        injections: Vec::new(),
        ..plan
    };
    let draft = Scenario::from_toml(&faultless.to_toml()).unwrap();
    assert_eq!(resolve(draft), faultless);
}

#[test]
fn calls_that_cannot_be_made_are_refused() {
    let wrong = [
        call(0, 10, "n1", "read", None),
        call(0, 0, "n9", "read", None),
        call(0, 0, "n1", "enqueue", None),
        call(0, 0, "n1", "write", Some("not json")),
    ];
    for call in wrong {
        let text = listed(vec![call]).to_toml();
        let error = Plan::from_toml(&text).unwrap_err().to_string();
        assert!(
            error.starts_with("call 1 of the script is invalid"),
            "{error}"
        );
    }
}
