//! Pairs of a symptom and a circumstance, with a real server. The report's own tests cross all of
//! them on evidence alone, and these show that the symptoms reach the evidence.

use std::path::Path;

use crate::example::workplace;
use crate::program::{Answer, file, has_lab, text_of, typed};

const SCENARIO: &str = "nodes = 1
    rate = 20
    clients = 5
    warm_up = '500ms'
    time = '5s'
    recovery = '2s'
    verify_timeout = '5s'
    findings.patience = '10s'
    findings.log = ['bad checksum']
    variables.SYMPTOM = 'none'
    workload = { name = 'kv', keys = 2 }
    system.start.command = ['/usr/bin/python3', '-S', 'server.py', '{ip}', '{port}', '{data}']
    system.ready.path = '/status'
    system.http.read = { path = '/read/{key}', ok = 200, absent = 404, value = 'body' }
    system.http.write = { path = '/write/{key}/{value}', ok = 200, failed = 503 }";
const SYMPTOMS: [&str; 6] = ["exit", "SIGKILL", "SIGSEGV", "line", "hang", "forget"];

fn fault(at: &str, duration: &str, kind: &str, action: &str) -> String {
    format!(
        "injections = [{{ at = '{at}', duration = '{duration}', kind = '{kind}', \
         fault = {{ do = '{action}', nodes = ['n1'] }} }}]\n"
    )
}

fn early_kill() -> String {
    fault("0s", "100ms", "kill-one", "kill")
}

fn failing_disk() -> String {
    fault("0s", "2s", "disk-failure", "fail-disk")
}

fn excused_kill(findings: &str, length: &str) -> String {
    let excuse = format!("faults = ['kill-one'], findings = [{findings}], for = '{length}'");
    format!("{}findings.excuses = [{{ {excuse} }}]", early_kill())
}

fn call(at: &Path, lines: &str, command: &str) -> Answer {
    file(at, "server.py", include_str!("symptoms.py"));
    file(at, "scenario.toml", format!("{SCENARIO}\n{lines}"));
    typed(at, command)
}

/// Runs in virtual time, where the symptom and the faults meet as planned on every machine.
fn run(at: &Path, symptom: &str, lines: &str) -> Answer {
    call(
        at,
        lines,
        &format!("run --lab virtual --seed 1 --set SYMPTOM={symptom}"),
    )
}

/// Compares the exit code under each of the `SYMPTOMS`. A pass has to mention its symptom.
#[track_caller]
fn expect_codes(lines: &str, codes: [i32; 6]) {
    let Some(at) = workplace() else { return };
    for (symptom, code) in SYMPTOMS.into_iter().zip(codes) {
        let answer = run(at.path(), symptom, lines).exits_with(code);
        if code == 0 {
            answer.says(&["Warning:"]);
        }
    }
}

#[test]
fn a_later_kill_hides_nothing() {
    expect_codes(
        &fault("2s", "100ms", "kill-one", "kill"),
        [1, 4, 1, 1, 1, 1],
    );
}

#[test]
fn a_later_kill_does_not_hide_that_only_the_reads_have_stopped() {
    let Some(at) = workplace() else { return };
    run(
        at.path(),
        "no-reads",
        &fault("3s", "100ms", "kill-one", "kill"),
    )
    .exits_with(4)
    .says(&["of `read` failed under no fault"]);
}

#[test]
fn a_long_value_counts_as_refused_only_without_another_symptom() {
    let Some(at) = workplace() else { return };
    let lines = early_kill() + "value_size = 100";
    run(at.path(), "long-line", &lines)
        .exits_with(1)
        .says(&["bad checksum"]);
    run(at.path(), "long-unread", &lines)
        .exits_with(4)
        .complains(&["acknowledged a text of 100 bytes, but the read returned an error"]);
    run(at.path(), "long-slow", &lines)
        .exits_with(4)
        .complains(&["longer than `call_timeout`"]);
}

#[test]
fn an_expected_exit_covers_only_itself() {
    expect_codes(
        &(early_kill() + "findings.expected_exits = [{ code = 3 }]"),
        [0, 4, 1, 1, 1, 1],
    );
}

#[test]
fn a_pause_ends_with_its_process_and_hides_no_later_stall() {
    let Some(at) = workplace() else { return };
    let lines = fault("0s", "1500ms", "pause-one", "pause")
        + "findings.expected_exits = [{ code = 3 }]\nrequire_progress = '2s'";
    let command = "run --lab virtual --seed 1 --time 10s --set SYMPTOM=lease";
    call(at.path(), &lines, command)
        .exits_with(1)
        .says(&["completed no update within 2s"]);
}

#[test]
fn an_excuse_covers_only_its_kinds() {
    expect_codes(&excused_kill("'crash', 'log'", "2s"), [0, 0, 0, 0, 1, 1]);
}

#[test]
fn an_excuse_that_never_ends_proves_nothing() {
    expect_codes(
        &excused_kill("'crash', 'log', 'stale-reads'", "1m"),
        [4, 4, 4, 4, 1, 4],
    );
}

#[test]
fn a_failing_disk_explains_no_segfault_and_no_deadlock() {
    expect_codes(&failing_disk(), [0, 0, 1, 1, 1, 1]);
}

#[test]
fn the_excuse_of_a_fault_that_failed_ends() {
    let Some(at) = workplace() else { return };
    let once =
        "duration = '0s', kind = 'command', fault = { do = 'once', name = 'a', node = 'n1' }";
    let lines = format!(
        "injections = [{{ at = '0s', {once} }}, {{ at = '1s', {once} }}]
        system.faults.a.inject = 'mkdir {{data}}/a'
        findings.excuses = [{{ faults = ['command'], findings = ['stale-reads'], for = '100ms' }}]"
    );
    run(at.path(), "forget", &lines).exits_with(1);
}

#[test]
fn a_node_may_not_crash_when_it_stops_or_when_it_starts_on_a_healed_disk() {
    let Some(at) = workplace() else { return };
    let stop = fault("1s", "100ms", "stop-gracefully", "stop");
    run(at.path(), "none", &stop).exits_with(0);
    run(at.path(), "bad-stop", &stop)
        .exits_with(1)
        .says(&["after SIGTERM"]);
    run(at.path(), "no-start", &failing_disk())
        .exits_with(1)
        .says(&["healed disk", "a record is torn"]);
}

#[test]
fn a_scenario_can_say_that_a_fault_needs_a_restart() {
    let Some(at) = workplace() else { return };
    run(at.path(), "read-only", &failing_disk())
        .exits_with(1)
        .says(&["findings.needs_restart"]);
    let lines = failing_disk() + "findings.needs_restart = ['disk-failure']";
    run(at.path(), "read-only", &lines).exits_with(0);
}

#[test]
fn a_lower_load_is_reported_and_proves_nothing_of_a_server_that_had_kept_up() {
    let Some(at) = workplace() else { return };
    let kill = fault("1s", "100ms", "kill-one", "kill");
    let slow = "run --lab virtual --seed 1 --time 30s --set SYMPTOM=slow";
    call(at.path(), &kill, slow)
        .exits_with(0)
        .says(&["lowered its load", "`call_timeout`"]);
    run(at.path(), "slowdown", &kill)
        .exits_with(4)
        .says(&["only under less load"]);
}

#[test]
fn a_hunt_repeats_a_run_whose_calls_failed_and_records_the_repeat() {
    let Some(at) = workplace() else { return };
    let cas = "system.http.cas = { path = '/cas/{key}/{old}/{new}', ok = 200, no_match = 409 }";
    let hunt = "hunt --lab virtual --seeds 1..2 --rate 60";
    call(at.path(), &(early_kill() + cas), hunt)
        .exits_with(4)
        .says(&[
            "of `cas` failed under no fault",
            "to see whether a symptom recurs",
        ]);
    assert!(text_of(at.path(), "runs/results.json").contains("\"trials\""));
}

#[test]
fn a_create_that_always_fails_does_not_hide_among_the_other_swaps() {
    let Some(at) = workplace() else { return };
    let lines = "nemesis = 'none'
        system.http.cas = { path = '/swap/{key}/{old}/{new}', ok = 200, no_match = 409 }
        system.http.create = { path = '/cas/{key}/{new}', ok = 200, no_match = 409 }
        system.http.remove = { path = '/remove/{key}', ok = 200 }";
    call(
        at.path(),
        lines,
        "run --lab virtual --seed 1 --rate 200 --time 10s",
    )
    .exits_with(4)
    .says(&["of `create` failed under no fault"]);
}

#[test]
fn a_silent_service_keeps_the_nodes_from_being_accused_and_an_unused_one_tests_nothing() {
    let Some(at) = workplace() else { return };
    let service = "system.start.env.DB = '{service.db.ip}:{service.db.port}'
        system.services.db.command = \
            ['/usr/bin/python3', '-S', 'server.py', '{ip}', '{port}', '{data}']\n";
    let with_ready = |command| {
        format!(
            "{}{service}system.services.db.ready = '{command}'",
            early_kill()
        )
    };
    run(at.path(), "hang", &with_ready("true")).exits_with(1);
    run(at.path(), "hang", &with_ready("mkdir {data}/once"))
        .exits_with(4)
        .says(&["A service did not answer"]);
    run(at.path(), "hang", &(early_kill() + service))
        .exits_with(4)
        .says(&["has no `ready`"]);

    if has_lab("netns") {
        call(
            at.path(),
            service,
            "run --lab netns --seed 1 --nemesis cut-service",
        )
        .exits_with(4)
        .says(&["no partition was tested: let the nodes reach the service"]);
    }
}
