//! Set-up commands, nodes that differ, members, upgrades and dry runs.

use std::path::Path;

use super::clients::{SCENARIO, try_cases};
use crate::example::change;
use crate::program::{file, text_of, typed};

fn add(folder: &Path, tables: &str) {
    file(folder, SCENARIO, text_of(folder, SCENARIO) + tables);
}

#[test]
fn a_table_that_would_be_ignored_is_refused() {
    let cases = [
        ("[system.roles.x]\nnodes = ['n4']", "lists n4"),
        ("[system.roles.x]", "only one role"),
        ("[system.upgrade]", "changes nothing"),
        ("[system.first]\nclients = false", "belong in"),
        ("[system.connection]\nhttps = true", "connects by itself"),
        ("[system.setup]\njoin = '{vai-ip}'", "line 23"),
        ("[system.setpu]", "`setup`"),
    ];
    try_cases(&cases, |folder, tables, words| {
        add(folder, tables);
        typed(folder, "run").exits_with(2).complains(&[words]);
    });
}

#[cfg(slow_tests)]
#[test]
fn a_run_that_cannot_begin_says_why() {
    let cases = [
        (
            "[system.setup]\njoin = 'false'\ntimeout = '1s'",
            "`join` in [system.setup]",
        ),
        ("[workload]\nname = 'queue'", "invokes `enqueue`"),
        (
            "[system.setup]\njoin = 'false'\n[system.first]\nargs = ['x']",
            "n1 ended by itself",
        ),
    ];
    try_cases(&cases, |folder, tables, words| {
        add(folder, tables);
        typed(folder, "run").exits_with(4).complains(&[words]);
    });
}

#[test]
fn a_dead_node_is_shown_before_the_contradiction() {
    let role = "[system.roles.arbiter]\nnodes = ['n3']\nclients = false\ncommand = ['sh', '-c', \
                'until grep -q invoke runs/latest/history.jsonl; do sleep 0.1; done; \
                echo alas >&2']\n\
                [system.roles.rival]\nnodes = ['n2']\n\
                command = ['python3', 'node.py', 'leader', '{ip}', '{port}', '{extra-port-3}', '', '', '{data}']";
    try_cases(
        &[(role, "(seed 1) n3 ended by itself: alas")],
        |folder, role, words| {
            change(folder, SCENARIO, "leader = true\n", role);
            let run = "run --time 2s --nemesis none --seed 1 --to-the-end --verbose";
            let answer = typed(folder, run).exits_with(1).says(&[words]);
            assert!(
                !answer
                    .stdout
                    .contains("every node answered and the cluster served")
            );
        },
    );
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::program::testimony;

    #[test]
    fn an_upgrade_reaches_every_node_and_a_faulty_version_is_found() {
        try_cases(
            &[("NEW", "PASS"), ("MISTAKE", "VIOLATION")],
            |folder, variable, verdict| {
                let nemesis = "[nemesis]\nkinds = ['rolling-upgrade']\nduration = '500ms..600ms'";
                add(
                    folder,
                    &format!("[system.upgrade]\nenv.{variable} = '1'\n{nemesis}"),
                );
                change(folder, SCENARIO, "nodes = 3", "nodes = 2");
                typed(folder, "run --time 5s --seed 1 --to-the-end --verbose")
                    .says(&[verdict, "2 planned, 2 verified"]);
                for node in ["n1", "n2"] {
                    let commands = text_of(folder, &format!("runs/latest/nodes/{node}/commands"));
                    let is_new = commands.lines().map(|line| line.starts_with(variable));
                    assert_eq!(Vec::from_iter(is_new), [false, true]);
                }
            },
        );
    }

    #[test]
    fn commands_run_in_order_and_only_the_first_start_differs() {
        let steps =
            "prepare 1,prepare 2,prepare 3,bootstrap leader,join n2,join n3,schema n1,left,joined,";
        try_cases(&[(TABLES, steps)], |folder, tables, steps| {
            add(folder, tables);
            let shown = [
                "n1 start FIRST=yes python3",
                "n1 restart python3",
                "rm n3",
                r#""f":"write""#,
            ];
            typed(folder, "run --dry-run").exits_with(0).says(&shown);
            assert!(!folder.join("steps").exists() && !folder.join("runs").exists());
            testimony(folder, &["run", "--time", "3s", "--out", "it's $my runs"]).exits_with(0);
            assert_eq!(text_of(folder, "steps").replace('\n', ","), steps);
            let commands = text_of(folder, "it's $my runs/latest/nodes/n1/commands");
            let programs = commands.lines().filter_map(|line| line.split(' ').next());
            assert_eq!(Vec::from_iter(programs), ["sh", "FIRST=yes", "python3"]);
        });
    }

    const TABLES: &str = r#"
[system.setup]
prepare = 'test -d {data} && test -d "{data}" && echo prepare {id} >> steps'
bootstrap = "touch {node}; echo bootstrap {role} >> steps"
join = "test -e {node} && echo join {node} >> steps || ! touch {node}"
command = "echo schema {node} >> steps"
[system.first]
env.FIRST = "yes"
[system.members]
leave = "rm {node} && echo left >> steps"
join = "touch {node} && echo joined >> steps"
verify = "test -e {node}"
[[injections]]
at = "200ms"
duration = "100ms"
kind = "membership"
fault = { do = "remove", node = "n3" }
[[injections]]
at = "2s"
duration = "100ms"
kind = "kill-one"
fault = { do = "kill", nodes = ["n1"] }
"#;
}
