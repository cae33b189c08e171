//! What the links of the labs that run programs hold back.

use crate::example::workplace;
use crate::program::{Answer, file, has_lab, typed};

/// The first cut parts two nodes that never talk, and the second parts n2 from the primary.
const SCENARIO: &str = r#"
    nodes = 3
    seed = 1
    rate = 60
    warm_up = "300ms"
    time = "2s"
    variables.HABIT = "none"
    system.start.command = [
        "/usr/bin/python3", "server.py", "{node}", "{ip}", "{port}", "{peer-port}", "{peers}",
        "{var.HABIT}",
    ]
    system.ready.path = "/status"
    system.http.read = { path = "/{key}", value = "body", ok = 200, absent = 404 }
    system.http.write = { method = "PUT", path = "/{key}", body = "{value}", ok = 200 }

    [[injections]]
    id = 1
    kind = "bridge"
    at = "0s"
    duration = "600ms"
    fault = { do = "partition", groups = [["n2"], ["n3"]] }

    [[injections]]
    id = 2
    kind = "bridge"
    at = "700ms"
    duration = "700ms"
    fault = { do = "partition", groups = [["n1"], ["n2"]] }"#;

fn run(options: &str) -> Option<Answer> {
    let folder = workplace()?;
    file(folder.path(), "server.py", include_str!("links/server.py"));
    file(folder.path(), "scenario.toml", SCENARIO);
    Some(typed(folder.path(), &format!("run {options}")))
}

fn only_the_cut_of_a_used_link_counts(lab: &str) {
    let Some(answer) = run(&format!("--lab {lab}")) else {
        return;
    };
    answer.exits_with(0).says(&[
        "2 planned, 1 verified, 1 healed, 1 idle",
        "Injection 1 (bridge) was idle",
    ]);
}

#[test]
fn a_cut_of_proxies_counts_only_if_it_has_held_something_back() {
    only_the_cut_of_a_used_link_counts("process");
}

#[test]
fn a_cut_of_packets_counts_only_if_it_has_dropped_more_than_probes() {
    if has_lab("netns") {
        only_the_cut_of_a_used_link_counts("netns");
    }
}

#[test]
fn a_cut_in_the_box_counts_only_if_it_has_held_something_back() {
    if has_lab("virtual") {
        only_the_cut_of_a_used_link_counts("virtual");
    }
}

#[test]
fn nodes_that_bypass_the_proxies_do_not_pass() {
    let Some(answer) = run("--lab process --set HABIT=bypass") else {
        return;
    };
    answer
        .exits_with(4)
        .says(&["2 planned, 2 idle", "--lab netns"]);
}
