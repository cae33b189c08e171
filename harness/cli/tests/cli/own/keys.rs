//! The keys of a scenario: the page that lists them, and errors about them.

use std::os::unix::fs::PermissionsExt;

use testimony_engine::scenario::Setup;
use testimony_engine::{Plan, Scenario};

use crate::program::{file, typed};

const PAGE: &str = include_str!("../../../../../docs/reference/scenario-keys.md");

/// The keys that the error about an unknown one lists; none if `table` is no table of fixed keys.
fn keys_of(table: &str) -> Vec<String> {
    let text = format!("{table}no-such-key = 1");
    let error = Scenario::from_toml(&text)
        .err()
        .map(|error| error.to_string());
    let error = error.unwrap_or_default();
    let (_, expected) = error
        .split_once("field `no-such-key`, expected")
        .unwrap_or_default();
    let keys = expected.split('`').skip(1).step_by(2);
    keys.map(str::to_owned).collect()
}

/// The text under the heading of a key or a table.
fn entry_of(name: &str) -> Option<&'static str> {
    let (_, rest) = PAGE.split_once(&format!("## `{name}`\n"))?;
    rest.split("\n##").next()
}

/// The parts of the page about the top-level key that `path` begins with, and about all below it.
fn section_of(path: &str) -> String {
    let top = path.split('.').next();
    let entries = PAGE.split("## `");
    entries
        .filter(|entry| entry.split(['.', '`']).next() == top)
        .collect()
}

/// The default that the page gives for a key.
fn default_of(name: &str) -> Option<&'static str> {
    let (_, default) = entry_of(name)?.split_once("Default: ")?;
    default.trim_end().strip_suffix('.')
}

#[test]
fn the_manual_lists_every_key() {
    let tops = "system virtual server system.roles.NAME external.faults.NAME".split(' ');
    let mut tables = Vec::from_iter(tops.map(|table| format!("{table}.")).chain([String::new()]));
    let mut seen = Vec::new();
    while let Some(table) = tables.pop() {
        for key in keys_of(&table) {
            // A key has a heading, or the text about a table above it names it.
            let name = format!("{table}{key}");
            let section = section_of(&table);
            let spellings = [
                format!("`{key}`"),
                format!(".{key}`"),
                format!(".{key}.NAME`"),
            ];
            let is_named = spellings.iter().any(|spelling| section.contains(spelling));
            assert!(entry_of(&name).is_some() || is_named, "{name} is missing");
            // A run writes `ran` itself.
            tables.extend((key != "ran").then(|| format!("{table}{key}.")));
            seen.push(name);
        }
    }
    for deep in [
        "nemesis.duration",
        "workload.mix.cas",
        "system.start.peer.each",
    ] {
        assert!(seen.iter().any(|key| key == deep), "{deep} was not reached");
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
fn writing_a_default_from_the_manual_changes_no_plan() {
    let plan = |text: &str| {
        let draft = Scenario::from_toml(&format!("seed = 1\n{text}")).expect(text);
        Plan::resolve(draft, &testimony_systems::bundled::raft::info()).expect(text)
    };
    let mut compared = 0;
    for (table, start) in [
        ("", ""),
        ("nemesis.", "[nemesis]\n"),
        ("workload.", "[workload]\n"),
        ("findings.", "[findings]\n"),
        ("tempo.", "[tempo]\n"),
        ("sim.", "lab = 'sim'\n[sim]\n"),
        ("virtual.", "lab = 'virtual'\n[virtual]\n"),
        ("triggers.", "[[triggers]]\non = 'send'\nstrike = 'kill'\n"),
    ] {
        let usual = plan(start);
        for key in keys_of(start) {
            // Naming the kinds, even as `all`, turns `swarm` off, and faults with a named duration
            // wait for no failover. A plan has no default patience.
            if ["kinds", "duration", "patience"].contains(&key.as_str()) {
                continue;
            }
            let Some(value) = default_of(&format!("{table}{key}")).and_then(as_toml) else {
                continue;
            };
            let text = format!("{start}{key} = {value}");
            assert!(plan(&text) == usual, "{table}{key} is not {value}");
            compared += 1;
        }
    }
    assert!(compared > 35, "{compared}");
    let timeout = humantime::format_duration(Setup::USUAL_LIMIT);
    let default = default_of("system.setup.timeout").unwrap();
    assert!(default.starts_with(&format!("{timeout};")), "{default}");
}

/// The value of a default, unless the page describes it in words.
fn as_toml(default: &str) -> Option<String> {
    if default.parse::<u64>().is_ok() || default.parse::<bool>().is_ok() {
        return Some(default.to_owned());
    }
    let is_value =
        default.starts_with(|c: char| c == '`' || c.is_numeric()) && !default.contains(' ');
    is_value.then(|| format!("'{}'", default.trim_matches('`')))
}

#[test]
fn an_error_in_a_long_line_shows_only_its_surroundings() {
    let long = "é".repeat(200_000);
    for line in [
        format!("bug = '{long}' oops {long}"),
        format!("nodes = 'oops{long}'"),
    ] {
        let error = Scenario::from_toml(&line).unwrap_err().to_string();
        assert!(
            error.contains("oops") && error.chars().count() < 1_500,
            "{error}"
        );
    }
    let error = Scenario::from_toml("secrets = ['KEY']\n[variables]\nKEY = sesame").unwrap_err();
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
