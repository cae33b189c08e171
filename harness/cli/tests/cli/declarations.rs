//! Faults, invariants, workloads and checks that a scenario declares.

use std::path::Path;

use crate::example::{change, workplace};
use crate::program::{Answer, file, text_of, typed};

const SYSTEM: &str = "nodes = 2
    seed = 1
    rate = 20
    clients = 2
    warm_up = '500ms'
    time = '2s'
    nemesis.duration = '100ms'
    nemesis.gap = '50ms'
    findings.patience = '2s'
    variables.MISTAKE = 'none'
    system.start.command = ['/usr/bin/python3', 'server.py', '{node}', '{ip}', '{port}', '{data}']
    system.ready.path = '/status'
    system.leader = { path = '/status', role = '/leads', leads = true }
    system.faults.jam.inject = { path = '/jam/on' }
    system.faults.jam.verify = { path = '/status', contains = '\"jammed\": true' }
    system.faults.jam.heal = { path = '/jam/off' }";
const CLIENTS: &str = "workload = { keys = 1, operations_per_key = 9999 }
    system.http.read = { path = '/read/{key}', ok = 200, value = '/v' }
    system.http.write = { path = '/write/{key}/{value}', ok = 200 }";

/// Writes the server and a scenario with these further lines into `at`, and runs the command there.
fn run_with(at: &Path, lines: &[&str], command: &str) -> Answer {
    file(at, "server.py", include_str!("declarations/server.py"));
    file(at, "workload.py", include_str!("declarations/workload.py"));
    file(
        at,
        "scenario.toml",
        format!("{SYSTEM}\n{}", lines.join("\n")),
    );
    typed(at, command)
}

#[test]
fn a_mistake_in_a_declaration_is_refused_with_its_remedy() {
    let folder = tempfile::tempdir().unwrap();
    for (line, remedy) in [
        (
            "system.faults.a = { inject = 'x', heal = 'y' }",
            "add `verify`",
        ),
        ("system.faults.a.injekt = 'x'", "injekt"),
        (
            "system.faults.a.inject = 'x {nod}'",
            "{nod} is not a placeholder",
        ),
        ("system.faults.a.inject = '{var.X}'", "X"),
        ("system.faults.a.inject = '{service}'", "has no value"),
        ("system.faults.a.inject.path = 'x'", "begins with a slash"),
        (
            "system.faults.kill.inject = 'x'",
            "a built-in fault has this name",
        ),
        ("system.workload.repeat = true", "give a `command`"),
        (
            "system.workload = { command = 'x', model = 'kvv' }",
            "a bundled model",
        ),
        (
            "system.workload.operations.a = {}",
            "need a `model_program`",
        ),
        (
            "system.check = { command = 'x', finding_codes = [0] }",
            "0 means success",
        ),
        ("findings.log = ['(']", "not a regular expression"),
        ("findings.log = ['a|']", "even an empty line"),
        ("findings.agree = ['members']", "JSON pointers"),
    ] {
        run_with(folder.path(), &[CLIENTS, line], "run --dry-run")
            .exits_with(2)
            .complains(&[remedy]);
    }
}

#[test]
fn the_nemesis_and_triggers_take_the_name_of_a_declared_fault() {
    let folder = tempfile::tempdir().unwrap();
    let lines = [
        CLIENTS,
        "system.faults.flush.inject = 'true'",
        "triggers = [{ on = 'answer', strike = 'jam' }]",
    ];
    let planned = run_with(
        folder.path(),
        &lines,
        "run --dry-run --nemesis flush --time 20s",
    )
    .exits_with(0)
    .says(&["on answer: jam"]);
    let faults = Vec::from_iter(
        planned
            .stdout
            .lines()
            .filter(|line| line.starts_with("  at ")),
    );
    assert!(
        faults.len() > 2 && faults.iter().all(|line| line.ends_with("flush")),
        "{faults:?}"
    );
}

#[cfg(slow_tests)]
#[test]
fn a_line_that_a_virtual_node_never_flushes_is_found_whatever_its_plan_says() {
    let Some(folder) = workplace() else { return };
    let at = folder.path();
    let lines = [CLIENTS, "findings.log = ['bad sum']"];
    run_with(at, &lines, "run --dry-run").exits_with(0);
    let server = text_of(at, "server.py");
    file(at, "server.py", format!("print('bad sum')\n{server}"));
    typed(
        at,
        "run --lab virtual --nemesis none --nodes 1 --time 200ms",
    )
    .exits_with(1)
    .says(&["| bad sum"]);
    let plan = text_of(at, "runs/latest/plan.toml");
    file(
        at,
        "older.toml",
        plan.replace("lean = ", "unbuffered = false\nlean = "),
    );
    typed(at, "run older.toml")
        .exits_with(1)
        .says(&["| bad sum"]);
}

#[test]
fn a_line_in_the_buffer_of_the_c_library_is_found_in_the_virtual_lab_without_its_colours() {
    let Some(folder) = workplace() else { return };
    let at = folder.path();
    let lines = [CLIENTS, "findings.log = ['^bad sum$']"];
    run_with(at, &lines, "run --dry-run").exits_with(0);
    // With this variable, Python would turn the buffer of the C library off too.
    change(at, "scenario.toml", "'server.py'", "'-E', 'server.py'");
    let start = r"import ctypes, os
assert os.isatty(1) and not os.isatty(2)
ctypes.CDLL(None).puts(b'\x1b[31mbad sum\x1b[0m')";
    let server = text_of(at, "server.py");
    file(at, "server.py", format!("{start}\n{server}"));
    typed(
        at,
        "run --lab virtual --nemesis none --nodes 1 --time 200ms",
    )
    .exits_with(1)
    .says(&["| bad sum"]);
}

#[cfg(slow_tests)]
#[test]
fn a_run_with_a_model_program_is_checked_at_home_and_replayed_from_its_pack() {
    let Some(folder) = workplace() else { return };
    let at = folder.path();
    let history = r#"{"testimony":1,"model":"own"}
        {"time":1,"process":0,"type":"invoke","f":"add","value":1}
        {"time":2,"process":0,"type":"ok","f":"add","result":7}"#;
    let answers = r#"echo '{"initial":0}'
        while IFS=':,' read -r _ id _; do echo "{\"id\":$id,\"outcomes\":[[1,1]]}"; done"#;
    file(at, "made.jsonl", history);
    file(at, "model.sh", ". ./answers.sh");
    file(at, "answers.sh", answers);
    let lines = [
        "system.workload.command = 'cat made.jsonl >$TESTIMONY_HISTORY'",
        "system.workload.model_program = 'sh model.sh'",
    ];
    run_with(
        at,
        &lines,
        "run --lab virtual --nemesis none --nodes 1 --time 200ms",
    )
    .exits_with(1);
    typed(at, "check runs/latest").exits_with(1);
    typed(at, "pack runs/latest --output red.tar.gz").exits_with(0);

    let elsewhere = tempfile::tempdir().unwrap();
    let there = elsewhere.path();
    std::fs::copy(at.join("red.tar.gz"), there.join("red.tar.gz")).unwrap();
    typed(there, "check red.tar.gz")
        .exits_with(2)
        .complains(&["if you trust"]);
    typed(there, "replay red.tar.gz").exits_with(1);
    // The scenario vouches for the command, and not for the files of the pack.
    file(there, "scenario.toml", text_of(at, "scenario.toml"));
    for command in ["check red.tar.gz", "report red.tar.gz"] {
        typed(there, command)
            .exits_with(2)
            .complains(&["`sh model.sh` failed"]);
    }
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::example::example;

    const RUN: &str = "run --lab virtual --nemesis jam";

    /// A shell command that writes an assertion as an SDK does.
    fn asserting(kind: &str, condition: bool) -> String {
        let line =
            format!(r#""assert_type":"{kind}","condition":{condition},"message":"$(odd) <b>""#);
        let line = format!(r#"{{"antithesis_assert":{{{line},"hit":true,"must_hit":true}}}}"#);
        format!("echo '{line}' >>$ANTITHESIS_SDK_LOCAL_OUTPUT")
    }

    #[test]
    fn a_fault_counts_only_if_it_takes_effect() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let handing =
            "system.faults.hand = { as = 'transfer-leader', inject.path = '/lead/{node}' }";
        run_with(
            at,
            &[CLIENTS, handing, "nemesis.kinds = ['jam', 'hand']"],
            "run --lab virtual",
        )
        .exits_with(0);
        let injections = text_of(at, "runs/latest/injections.jsonl");
        assert!(
            injections.contains("transfer-leader") && injections.contains("jam"),
            "{injections}"
        );
        for (fault, why) in [
            (
                "inject = 'true', verify = 'echo no; false'",
                "exit code 1: no",
            ),
            ("inject = './absent'", "not found"),
            ("inject = 'sleep 99'", "`inject` did not end"),
            ("inject = 'yes'", "more than 16 MiB"),
            (
                "inject = 'true', as = 'transfer-leader'",
                "n2 does not lead",
            ),
        ] {
            let fault = format!("system.faults.dud = {{ {fault} }}");
            run_with(
                at,
                &[
                    CLIENTS,
                    &fault,
                    "nemesis.kinds = ['jam', 'dud']",
                    "verify_timeout = '1s'",
                ],
                "run --lab virtual",
            )
            .exits_with(4)
            .says(&["The fault `dud` never took effect", why]);
        }
    }

    #[test]
    fn an_expected_exit_does_not_excuse_a_node_that_cannot_start_again() {
        let Some(folder) = workplace() else { return };
        let lines = [
            CLIENTS,
            "system.faults.die = { inject.path = '/die', exits = true }",
            "nemesis.kinds = ['die', 'pause-one']",
        ];
        let run = "run --lab virtual";
        run_with(folder.path(), &lines, run)
            .exits_with(0)
            .says(&["That is no crash"]);
        run_with(folder.path(), &lines, &format!("{run} --set MISTAKE=rots"))
            .exits_with(1)
            .says(&["crashed", "rotten"]);
        let narrower = lines[1].replace("exits = true", "exits = true, exit_log = 'goodbye'");
        run_with(folder.path(), &[lines[0], &narrower, lines[2]], run)
            .exits_with(1)
            .says(&["crashed"]);
    }

    #[test]
    fn log_lines_and_fields_of_the_status_are_invariants() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let drifting = &format!("{RUN} --set MISTAKE=drifts");
        let log = "findings.log = ['at [3-9]']";
        let agree = "findings.agree = ['/members']";
        run_with(at, &[CLIENTS, log, agree], RUN).exits_with(0);
        run_with(at, &[CLIENTS, log], drifting)
            .exits_with(1)
            .says(&["| jammed at 3"]);
        run_with(at, &[CLIENTS, agree], drifting)
            .exits_with(1)
            .says(&["n2 has /members = 2"]);
        run_with(at, &[CLIENTS, "findings.agree = ['/typo']"], RUN)
            .exits_with(4)
            .says(&["lacks a field"]);
    }

    #[test]
    fn the_history_of_a_workload_program_is_judged_and_repeats() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let lines = [
            "system.workload.command = '/usr/bin/python3 workload.py'",
            "system.workload.model = 'register'",
        ];
        run_with(at, &lines, RUN)
            .exits_with(0)
            .says(&["answered linearizably"]);
        run_with(at, &lines, &format!("{RUN} --set MISTAKE=stale --verbose"))
            .exits_with(1)
            .says(&["(jam, injection", "two runs gave the same bytes"]);
        let late = "system.workload.command = '/usr/bin/python3 workload.py late'";
        run_with(at, &[late, lines[1]], RUN)
            .exits_with(4)
            .says(&["No operation completed while faults"]);
        run_with(at, &lines[..1], RUN)
            .exits_with(4)
            .says(&["which nothing judges"]);
    }

    #[test]
    fn exit_codes_and_assertions_tell_a_finding_from_a_broken_run() {
        let Some(folder) = workplace() else { return };
        let repeat = "system.workload.repeat = true";
        let fine = "echo fine; sleep 1";
        let check = |command: &str| format!("{repeat}\nsystem.check.command = '{command}'");
        for (command, more, code, said) in [
            (fine, check("true").as_str(), 0, "passed its workload"),
            (fine, &check("echo sum 99; exit 10"), 1, "| sum 99"),
            (
                fine,
                &check("./absent"),
                4,
                "check program could not be started",
            ),
            ("sleep 1", repeat, 4, "No line in workload/output matches"),
            ("echo fine", "", 4, "before half of the time"),
            ("exit 1", "", 4, "add the code to its `finding_codes`"),
            ("exit 10", "", 4, "may never have worked"),
            ("echo fine; sleep 4", "", 4, "since the faults began"),
            (
                "echo fine; exit 1",
                "system.workload.finding_codes = [1]",
                1,
                "failed its workload",
            ),
            (
                "sleep 99",
                "system.workload.timeout = '1s'",
                4,
                "still ran 1s after",
            ),
            (
                &asserting("always", false),
                repeat,
                1,
                "assertion \"$(odd) <b>\"",
            ),
            (&asserting("never", true), repeat, 4, "cannot be read"),
        ] {
            let command = format!("system.workload.command = {command:?}");
            run_with(
                folder.path(),
                &[&command, "system.workload.completed = 'fine'", more],
                RUN,
            )
            .exits_with(code)
            .says(&[said]);
        }
    }

    #[test]
    fn a_program_that_writes_no_assertions_has_neither_tested_nor_fixed_anything() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let workload = "system.workload.command = 'sleep 3; sh asserts.sh'";
        file(at, "asserts.sh", asserting("always", true));
        run_with(at, &[workload], RUN)
            .exits_with(0)
            .says(&["1 of 1 were met"]);
        file(at, "asserts.sh", "");
        run_with(at, &[workload], RUN)
            .exits_with(4)
            .says(&["met no assertion"]);
        file(at, "asserts.sh", asserting("always", false));
        run_with(
            at,
            &[CLIENTS, "system.check.command = 'sh asserts.sh'"],
            RUN,
        )
        .exits_with(1);
        typed(at, "confirm runs/latest").exits_with(1);
        file(at, "asserts.sh", "");
        typed(at, "confirm runs/latest --fixed")
            .exits_with(4)
            .complains(&["build with the SDK"]);
    }

    #[test]
    fn a_hunt_lists_the_assertions_that_it_never_met_and_can_require_them() {
        let Some(folder) = workplace() else { return };
        let check = format!("system.check.command = {:?}", asserting("sometimes", false));
        for (more, code) in [("", 0), ("findings.require_assertions = true", 4)] {
            run_with(
                folder.path(),
                &[CLIENTS, &check, more],
                "hunt --seeds 1 --nemesis jam",
            )
            .exits_with(code)
            .says(&["never met \"$(odd) <b>\""]);
        }
    }

    #[test]
    fn a_maelstrom_node_has_declared_faults_and_assertions() {
        let Some(folder) = example("maelstrom") else {
            return;
        };
        let at = folder.path();
        let node = format!(
            "echo 'Assertion output will be sent to: \"a\"\n'
            (until test -e $TESTIMONY_DATA/struck; do sleep 0.1; done; {}) &
            exec python3 alone.py",
            asserting("always", false)
        );
        file(at, "node.sh", node);
        file(
            at,
            "own.toml",
            "nodes = 1\nsystem.faults.mark.inject = 'touch {data}/struck'",
        );
        typed(
            at,
            "run own.toml --lab maelstrom --nemesis mark --workload echo -- sh node.sh",
        )
        .exits_with(1)
        .says(&["n1 failed the assertion"]);
    }
}
