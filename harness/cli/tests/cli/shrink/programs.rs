//! The law of shrinking for small programs in the virtual lab.

use std::path::Path;

use crate::example::workplace;
use crate::program::{file, text_of, typed};

const SYSTEM: &str = "lab = 'virtual'
    nodes = 1
    clients = 2
    rate = 10
    warm_up = '200ms'
    time = '3s'
    recovery = '2s'
    findings = { patience = '2s', log = ['torn'] }
    variables.MISTAKE = 'none'
    system.start.command = ['/usr/bin/python3', '-S', 'server.py', '{ip}', '{port}', '{data}']
    system.ready.path = '/status'";
const KEYS: &str = "workload = { name = 'register', keys = 1 }
    system.http.read = { path = '/read/{key}', ok = 200, value = '/v' }
    system.http.write = { path = '/write/{key}/{value}', ok = 200, failed = 503 }";

/// Shrinks a red run by one step, and returns the plan, which is in `shrunk.toml` too. Fails unless
/// that passes without the mistake, and only if the server serves.
fn shrunk(at: &Path, lines: &str) -> String {
    file(at, "server.py", include_str!("server.py"));
    file(at, "work.py", include_str!("work.py"));
    file(at, "scenario.toml", format!("{SYSTEM}\n{lines}"));
    typed(at, "run --seed 1 --set MISTAKE=tears").exits_with(1);
    typed(at, "shrink runs/latest --jobs 1 --tries 1").exits_with(1);
    let plan = text_of(at, "runs/latest/plan.toml");
    assert!(plan.contains("shrunk = true"), "{plan}");
    file(at, "shrunk.toml", &plan);
    typed(at, "run shrunk.toml --set MISTAKE=none").exits_with(0);
    let refusing = typed(at, "run shrunk.toml --set MISTAKE=refuses");
    assert!([1, 4].contains(&refusing.code), "{}", refusing.stdout);
    plan
}

#[test]
fn the_law_holds_for_every_way_in_which_a_workload_program_shows_its_work() {
    for (way, keys) in [
        ("history", ", model = 'kv'"),
        ("lines", ", completed = '^written'"),
        ("assertions", ""),
    ] {
        let Some(at) = workplace() else { return };
        let command = format!("/usr/bin/python3 -S work.py {way}");
        let workload = format!("system.workload = {{ command = '{command}'{keys} }}");
        shrunk(at.path(), &format!("nemesis = 'none'\n{workload}"));
    }
}

#[test]
fn the_law_holds_for_drawn_calls_and_a_fault_of_the_users_that_fails() {
    let Some(at) = workplace() else { return };
    let lines = "system.faults.jam.inject.path = '/jam'
        verify_timeout = '200ms'
        injections = [
            { at = '0s', duration = '0s', kind = 'command', \
                fault = { do = 'once', name = 'jam', node = 'n1' } },
        ]";
    let plan = shrunk(at.path(), &format!("{KEYS}\n{lines}"));
    assert!(!plan.contains("[[injections]]"), "{plan}");
}

#[test]
fn writes_that_were_missing_and_then_overwritten_may_shrink_to_lost_writes() {
    let Some(at) = workplace() else { return };
    let at = at.path();
    let run = "run --target single:volatile --nodes 1 --lab virtual --nemesis kill-all --rate 30 \
               --time 6s --seed";
    let mut losses = 0;
    for seed in 1..=8 {
        let red = typed(at, &format!("{run} {seed}"));
        if !red.stdout.contains("writes were missing") {
            continue;
        }
        typed(at, "shrink runs/latest --jobs 1 --tries 1").exits_with(1);
        let shrunk = typed(at, "report runs/latest --verbose");
        losses += usize::from(shrunk.stdout.contains("writes were lost"));
    }
    assert!(losses > 0, "no run shrank to one with lost writes");
}
