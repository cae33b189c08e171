//! The keys of a scenario: the page that lists them, and errors about them.

use std::os::unix::fs::PermissionsExt;

use testimony_engine::{Draft, Plan};

use crate::program::{file, typed};

const PAGE: &str = include_str!("../../../../../docs/reference/scenario-keys.md");

/// The keys that the error about an unknown one lists; none if `table` is no table of fixed keys.
fn keys_of(table: &str) -> Vec<String> {
    let text = format!("{table}no-such-key = 1");
    let error = Draft::from_toml(&text).err().map(|it| it.to_string());
    let error = error.unwrap_or_default();
    let (_, expected) = error
        .split_once("field `no-such-key`, expected")
        .unwrap_or_default();
    let keys = expected.split('`').skip(1).step_by(2);
    keys.map(str::to_owned).collect()
}

/// The section of the page that describes a table such as `system.start.`.
fn section_of(table: &str) -> &'static str {
    let own = format!("`{}`\n", table.split('.').next().unwrap_or_default());
    let section = |heading: &str| PAGE.split("\n## ").find(|it| it.starts_with(heading));
    section(&own).or(section("Top level")).expect("a section")
}

#[test]
fn the_page_of_keys_lists_every_key() {
    let tops = "system virtual server system.roles.NAME external.faults.NAME".split(' ');
    let mut tables = Vec::from_iter(tops.map(|it| format!("{it}.")).chain([String::new()]));
    let mut seen = Vec::new();
    while let Some(table) = tables.pop() {
        for key in keys_of(&table) {
            // A table at the top may have a section instead of a row.
            let has_section = table.is_empty() && PAGE.contains(&format!("## `{key}`"));
            let has_row = section_of(&table).contains(&format!("`{key}`"));
            assert!(has_row || has_section, "{table}{key} is missing");
            // A run writes `ran` itself.
            tables.extend((key != "ran").then(|| format!("{table}{key}.")));
            seen.push(format!("{table}{key}"));
        }
    }
    for deep in [
        "nemesis.duration",
        "workload.mix.cas",
        "system.start.peer.each",
    ] {
        assert!(seen.iter().any(|it| it == deep), "{deep} was not reached");
    }
    for key in [
        "name",
        "promise",
        "secrets",
        "variables",
        "server",
        "virtual",
    ] {
        assert!(PAGE.contains(&format!("`{key}`")), "{key} is missing");
    }
}

#[test]
fn writing_a_default_from_the_page_of_keys_changes_no_plan() {
    let plan = |text: &str| {
        let draft = Draft::from_toml(&format!("seed = 1\n{text}")).expect(text);
        Plan::resolve(draft, &testimony_systems::bundled::raft::info()).expect(text)
    };
    let mut compared = 0;
    for table in ["", "nemesis.", "workload."] {
        for row in section_of(table).lines() {
            let cells = Vec::from_iter(row.split('|').map(|it| it.trim_matches([' ', '`'])));
            let ["", key, default, ..] = cells[..] else {
                continue;
            };
            let line = match default.parse::<u64>() {
                Ok(number) => format!("{table}{key} = {number}"),
                Err(_) if default.starts_with(char::is_numeric) => {
                    format!("{table}{key} = '{default}'")
                }
                Err(_) => continue,
            };
            assert!(plan(&line) == plan(""), "{line} is not the default");
            compared += 1;
        }
    }
    assert!(compared > 20, "{compared}");
}

#[test]
fn an_error_in_a_long_line_shows_only_its_surroundings() {
    let long = "é".repeat(200_000);
    for line in [
        format!("bug = '{long}' oops {long}"),
        format!("nodes = 'oops{long}'"),
    ] {
        let error = Draft::from_toml(&line).unwrap_err().to_string();
        assert!(
            error.contains("oops") && error.chars().count() < 1_500,
            "{error}"
        );
    }
    let error = Draft::from_toml("secrets = ['KEY']\n[variables]\nKEY = sesame").unwrap_err();
    assert!(!error.to_string().contains("sesame"), "{error}");
}

#[test]
fn a_third_party_target_runs_the_chosen_program_and_no_other_target_takes_one() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let program = file(folder, "my-build", "#!/bin/sh\necho etcd Version: 3.9.1");
    std::fs::set_permissions(program, PermissionsExt::from_mode(0o755)).expect("it is ours");
    let answer = typed(folder, "run --dry-run --target etcd --program my-build").exits_with(0);
    answer.says(&["/my-build (version 3.9.1)", "/my-build --"]);
    let answer = typed(folder, "run --dry-run --target etcd --program absent").exits_with(2);
    answer.complains(&["absent is neither"]);
    let answer = typed(folder, "run --target raft --program my-build").exits_with(2);
    answer.complains(&["only for etcd"]);
}
