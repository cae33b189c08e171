//! What the links of the labs that run programs hold back, and how they carry TCP.

use crate::example::{PYTHON, workplace};
use crate::program::{Answer, file, has_lab, in_shell, text_of, typed};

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

/// Each node tries its sockets before it serves. The fault gives the netns lab its packet switch.
const SOCKETS: &str = r#"
    nodes = 2
    seed = 1
    rate = 60
    warm_up = "200ms"
    time = "1s"
    system.start.command = ["sh", "-ec", """
        /usr/bin/python3 sockets.py {node} {ip} {peer-port} {peers}
        exec /usr/bin/python3 server.py {node} {ip} {port} {peer-port} {peers} none"""]
    system.ready.path = "/status"
    system.http.read = { path = "/{key}", value = "body", ok = 200, absent = 404 }
    system.http.write = { method = "PUT", path = "/{key}", body = "{value}", ok = 200 }

    [[injections]]
    kind = "slow-links"
    at = "0s"
    duration = "100ms"
    fault = { do = "slow", nodes = ["n1"], delay = "10ms", jitter = "0s" }"#;

#[test]
fn every_lab_carries_tcp_as_linux_does() {
    let Some(folder) = workplace() else { return };
    let at = folder.path();
    file(at, "server.py", include_str!("links/server.py"));
    file(at, "sockets.py", include_str!("links/sockets.py"));
    file(at, "scenario.toml", SOCKETS);

    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    drop(listener);
    let side = |node| format!("{PYTHON} sockets.py {node} 127.0.0.1 {port} n1=127.0.0.1:{port}");
    let both = format!("{} >/dev/null & {} && wait $!", side("n1"), side("n2"));
    let on_linux = in_shell(at, &both).exits_with(0).stdout;
    assert_eq!(on_linux.lines().count(), 7, "{on_linux}");

    for lab in ["process", "netns", "virtual"] {
        if lab != "process" && !has_lab(lab) {
            continue;
        }
        typed(at, &format!("run --lab {lab}")).exits_with(0);
        for node in ["n1", "n2"] {
            let printed = text_of(at, &format!("runs/latest/nodes/{node}/stdout"));
            assert_eq!(printed, on_linux, "{node} in the {lab} lab");
        }
    }
}
