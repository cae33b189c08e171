//! `--json`: every command has it, its fields are in the reference, and its `next` can be run.

use std::path::Path;

use serde_json::Value;

use crate::program::{file, text_of, typed};

const REFERENCE: &str = include_str!("../../manual/reference/json.md");

/// The object of a command, which must have what every object has, and only documented fields.
#[track_caller]
fn object_of(at: &Path, line: &str) -> Value {
    let answer = typed(at, line.trim_start_matches("testimony "));
    let object: Value = serde_json::from_str(&answer.stdout).expect(&answer.stderr);
    assert_eq!(object["exit_code"], answer.code, "{line}");
    assert!(
        object["outcome"].is_string() && object.get("next").is_some(),
        "{line}"
    );
    assert!(object["warnings"].is_array(), "{line}");
    assert!(
        object["outcome"] == "pass" || object["what"].is_string(),
        "{line}"
    );
    for field in object.as_object().expect("it is an object").keys() {
        assert!(
            REFERENCE.contains(&format!("\n| `{field}` |")),
            "{line}: {field}"
        );
    }
    object
}

#[track_caller]
fn follow(at: &Path, object: &Value) -> Value {
    object_of(at, object["next"].as_str().expect("it names a command"))
}

#[test]
fn every_command_of_the_help_takes_the_option() {
    let folder = tempfile::tempdir().unwrap();
    let help = typed(folder.path(), "--help").stdout;
    let (groups, rest) = help.split_once("More: ").unwrap();
    let grouped = groups
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let names = Vec::from_iter(grouped.chain(rest.lines().next().unwrap().split(", ")));
    assert!(names.len() >= 20, "{names:?}");
    for name in names {
        let words = name.replace("maelstrom", "maelstrom test");
        typed(folder.path(), &format!("{words} --help")).says(&["--json Print"]);
    }
}

#[cfg(slow_tests)]
#[test]
fn each_object_is_documented_and_its_next_command_runs() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let red = "--lab sim --bug local-reads --seed 1 --time 1s --nodes 3 --nemesis none --json";
    let run = object_of(at, &format!("run {red}"));
    let path = run["path"].as_str().unwrap();
    for line in [
        format!("check {path}"),
        format!("pack {path}"),
        format!("convert {path} history.edn"),
        "shrink history.edn --output small.jsonl".to_owned(),
    ] {
        let object = object_of(at, &format!("{line} --json --json"));
        assert_eq!(follow(at, &object)["outcome"], "violation", "{line}");
    }
    for line in ["shrink history.edn", "convert small.jsonl - --to edn"] {
        assert!(object_of(at, &format!("{line} --json"))["history"].is_string());
    }
    let stored = serde_json::from_str(&text_of(&at.join(path), "verdict.json")).unwrap();
    assert!(follow(&at.join(path), &stored)["operations"].as_u64() < Some(10));
    let hunt = object_of(at, &format!("hunt {red} --no-shrink"));
    assert_eq!(
        object_of(at, "merge runs/results.json --out merged --json")["next"],
        hunt["next"]
    );
    for line in ["init", "doctor", "manual hunt", "man", "completions bash"] {
        assert_eq!(object_of(at, &format!("{line} --json"))["outcome"], "pass");
    }
}

#[cfg(slow_tests)]
#[test]
fn an_error_is_one_object_and_hides_no_finding_of_another_shard() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    for line in [
        "check absent",
        "confirm absent",
        "hunt absent",
        "run --absent",
    ] {
        let object = object_of(at, &format!("{line} --json"));
        assert!(object["error"].as_str().unwrap().contains("absent"));
        assert!(object["what"].as_str().unwrap().contains("absent"));
        assert!(typed(at, line).exits_with(2).stdout.is_empty());
        file(at, "failed.json", object.to_string());
    }
    let shard = "run --lab sim --time 1s --nodes 3 --nemesis none --seeds 1..3 --shard 1/2 --json";
    file(at, "green.json", typed(at, shard).stdout);
    let incomplete = typed(at, "merge green.json failed.json --json").exits_with(2);
    serde_json::from_str::<Value>(&incomplete.stdout).expect("one object");
    file(
        at,
        "red.json",
        typed(at, &format!("{shard} --bug local-reads")).stdout,
    );
    typed(at, "merge red.json failed.json").exits_with(1);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::hunt_results::slow::store_with;

    #[test]
    fn a_program_gets_from_a_hunt_to_a_fix_by_json_alone() {
        let Some(folder) = store_with("stale") else {
            return;
        };
        let at = folder.path();
        let mut object = object_of(at, "hunt --seed 0 --no-shrink --json");
        let mut commands = Vec::new();
        while object["result"] != "fixed" && commands.len() < 10 {
            if object["before_next"].is_string() {
                assert_eq!(follow(at, &object)["result"], "not-fixed");
                file(at, "bugs", "");
            }
            let next = object["next"].as_str().unwrap();
            commands.extend(next.split(' ').nth(1).map(str::to_owned));
            object = follow(at, &object);
        }
        assert_eq!(commands, ["shrink", "confirm", "keep", "confirm"]);
        let last = follow(at, &object);
        assert_eq!(last["outcome"], "pass");
        assert_eq!(last["next"], "testimony hunt scenario.toml --json");
    }
}
