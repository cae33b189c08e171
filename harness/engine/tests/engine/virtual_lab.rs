//! A plan's `[virtual]`, and the story of a recorded run.

use std::time::Duration;

use testimony_engine::plan::virtual_lab::{Fingerprint, Virtual};
use testimony_engine::{Happening, InjectionRecord, Plan, Scenario, StatusSample, story};
use testimony_history::{ReadOptions, read};

use crate::fixture::target;

const SCENARIO: &str = r#"
seed = 3
[virtual]
interleaving = "18446744073709551615"
inherit = ["MISTAKE"]
environment = { ODD = "a\"b\n[c]" }
"#;

fn resolved(text: &str, lab: &str) -> Plan {
    let mut target = target();
    target.labs = vec![lab.to_owned()];
    let mut draft = Scenario::from_toml(text).expect("it is a scenario");
    draft.lab = None;
    Plan::resolve(draft, &target).expect("it can be run")
}

#[test]
fn a_stamped_plan_is_read_as_it_is_written_both_as_plan_and_as_draft() {
    let mut stamp = Fingerprint::default();
    stamp
        .files
        .insert("/a \"b\".so".to_owned(), "00".to_owned());
    let plan =
        resolved(SCENARIO, "virtual").with_virtual_lab(|virtual_lab| virtual_lab.ran = Some(stamp));
    assert_eq!(plan.virtual_lab.interleaving, u64::MAX);
    let text = plan.to_toml();
    assert!(text.contains("\n[virtual.ran.files]\n"), "{text}");
    assert_eq!(Plan::from_toml(&text).unwrap(), plan);
    assert_eq!(resolved(&text, "virtual"), plan);
    assert_eq!(plan.interleaved(u64::MAX), plan);
    assert_eq!(plan.interleaved(1).virtual_lab.ran, None);
}

#[test]
fn other_labs_keep_only_the_variables_that_a_search_would_need() {
    let mut kept = Virtual::default();
    kept.inherit.insert("MISTAKE".to_owned());
    assert_eq!(resolved(SCENARIO, "process").virtual_lab, kept);
    assert!(!resolved(SCENARIO, "sim").to_toml().contains("[virtual"));
    assert!(
        !resolved("seed = 3", "process")
            .to_toml()
            .contains("[virtual")
    );
}

#[test]
fn a_misspelt_key_of_the_table_is_refused_with_its_line() {
    let error = Scenario::from_toml("seed = 1\n[virtual]\ninherits = []").unwrap_err();
    let error = error.to_string();
    assert!(
        error.contains("line 3") && error.contains("`inherit`"),
        "{error}"
    );
}

#[test]
fn a_plan_that_ends_early_is_valid_and_begins_as_it_did() {
    let plan = resolved(SCENARIO, "virtual");
    for seconds in 0..40 {
        let cut = plan.until(Duration::from_secs(seconds));
        assert_eq!(Plan::from_toml(&cut.to_toml()).unwrap(), cut);
        assert!(cut.time <= plan.time);
        let begins = plan
            .injections
            .iter()
            .filter(|injection| injection.at < cut.time)
            .map(|injection| (injection.at, &injection.fault));
        assert!(begins.eq(cut.injections.iter().map(|kept| (kept.at, &kept.fault))));
    }
}

#[test]
fn a_recording_tells_its_calls_faults_and_leaders_in_the_order_of_time() {
    let history = r#"{"time":10,"process":0,"type":"invoke","f":"write","value":1,"node":"n1"}
{"time":50,"process":0,"type":"info","f":"write","value":1,"error":"timeout"}"#;
    let events = read(history.as_bytes(), &ReadOptions::default())
        .unwrap()
        .events;
    let kill: InjectionRecord = serde_json::from_str(
        r#"{"injection":1,"kind":"kill-one","action":{"do":"kill","nodes":["n1"]},
            "requested_at":19,"started_at":20,"verified":true,"healed":false}"#,
    )
    .unwrap();
    let sample = |time: u64| -> StatusSample {
        let nodes = r#"{"n2":{"alive":true,"role":"leader","term":2}}"#;
        serde_json::from_str(&format!(r#"{{"time":{time},"nodes":{nodes}}}"#)).unwrap()
    };
    let story = story::of_recording(&events, &[kill], &[sample(30), sample(40)], Vec::new());
    let told = story.iter().map(|moment| match &moment.what {
        Happening::Called { call, .. } => call,
        Happening::Injected { action, .. } => action,
        Happening::Crashed { node, .. } | Happening::Leads { node, .. } => node,
        Happening::Ended { ending, .. } => ending,
        other => panic!("{other:?}"),
    });
    assert_eq!(
        Vec::from_iter(told),
        ["write 1", "kill n1", "n1", "n2", "info: timeout"]
    );
}

#[test]
fn a_plan_keeps_every_scenario_key_as_plain_toml() {
    let keys = "name = \"store\"\nsecrets = [\"TOKEN\"]\n";
    let tables = "\n[variables]\nw = \"1\"\n\n[server]\nprogram = \"/bin/x\"\n";
    let plain = resolved("seed = 1", "process").to_toml();
    let (head, body) = plain.split_once('\n').unwrap();
    for (keys, tables) in [(keys, tables), (keys, ""), ("", tables)] {
        let plan = resolved(&format!("seed = 1\n{keys}{tables}"), "process");
        assert_eq!(plan.to_toml(), format!("{head}\n{keys}{body}{tables}"));
        assert_eq!(Plan::from_toml(&plan.to_toml()).unwrap(), plan);
    }
}
