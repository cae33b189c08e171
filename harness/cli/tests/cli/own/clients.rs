//! Client programs: honest ones, lying ones, and ones that break the protocol.

use std::path::Path;
use std::thread;

use crate::example::{change, example};
use crate::program::{file, text_of, typed};

pub(super) const SCENARIO: &str = "scenario.toml";

/// Tries the cases side by side, since they mostly wait. Each gets a copy of `examples/tcp`.
pub(super) fn try_cases(cases: &[(&str, &str)], test: fn(&Path, &str, &str)) {
    thread::scope(|scope| {
        for (case, expected) in cases {
            let Some(folder) = example("tcp") else { return };
            file(folder.path(), "liar.py", include_str!("liar.py"));
            file(folder.path(), "objects.py", include_str!("objects.py"));
            change(
                folder.path(),
                SCENARIO,
                "rate =",
                "warm_up = '100ms'\nrate =",
            );
            scope.spawn(move || test(folder.path(), case, expected));
        }
    });
}

#[cfg(slow_tests)]
#[test]
fn the_tcp_recipe_passes_and_its_mistake_is_found_again_from_its_plan() {
    try_cases(
        &[("", "PASS"), ("1", "VIOLATION")],
        |folder, mistake, verdict| {
            let env = format!("env.MISTAKE = '{mistake}'\ncommand = [");
            change(folder, SCENARIO, "command = [", &env);
            typed(folder, "run --time 2s --nemesis pause-leader --seed 1")
                .says(&[verdict, "(seed 1)"]);
            if !mistake.is_empty() {
                assert!(text_of(folder, "runs/latest/plan.toml").contains("\n[system.client]\n"));
                typed(folder, "replay runs/latest --until-violation 3").exits_with(1);
            }
        },
    );
}

#[cfg(slow_tests)]
#[test]
fn the_check_names_each_usual_lie_and_passes_an_honest_program() {
    let cases = [
        ("none", "PASS"),
        ("early", "success was reported too early"),
        ("fail", "NO neither fails nor repeats an update"),
        ("retry", "a second time"),
        ("absent", "made one up in line"),
        ("reuse", "the answer to another call in line"),
    ];
    try_cases(&cases, |folder, flaw, words| {
        std::fs::remove_file(folder.join(SCENARIO)).unwrap();
        typed(folder, &format!("client --check -- python3 liar.py {flaw}"))
            .exits_with(if flaw == "none" { 0 } else { 4 })
            .says(&[words]);
    });
}

#[test]
fn a_dequeue_that_is_answered_after_its_timeout_has_delivered_its_element() {
    try_cases(
        &[("at-least-once-acked", "PASS")],
        |folder, promise, verdict| {
            file(folder, "slow_queue.py", include_str!("slow_queue.py"));
            let scenario = format!(
                "promise = '{promise}'\nnodes = 1\nwarm_up = '100ms'\ntime = '1s'\nrate = 60\n\
             call_timeout = '300ms'\nworkload = {{ name = 'queue', keys = 1 }}\n\
             nemesis = {{ kinds = [] }}\n[system]\n\
             start.command = ['python3', 'objects.py', '{{port}}']\n\
             client.command = 'python3 slow_queue.py'"
            );
            file(folder, SCENARIO, scenario);
            typed(folder, "run --seed 1").exits_with(0).says(&[verdict]);
        },
    );
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    /// The requests that `objects.py` answers.
    fn requests(workload: &str) -> String {
        let key = "[{key}]";
        let both = "[{key}, {value}]";
        let of_watches = [
            ("write", both, "value = '/revision'"),
            ("remove", key, "value = '/revision'\nabsent = 409"),
            ("batch", "[{value}]", "value = '/revision'"),
            ("watch", both, "value = 'body'"),
        ];
        let of_others = [
            ("read", key, "value = 'body'"),
            ("dequeue", key, "value = 'body'"),
            ("read_at", both, "value = 'body'"),
            ("append", both, "value = '/offset'"),
            ("contains", both, "absent = 409"),
            ("remove", both, "absent = 409"),
            ("acquire", both, "no_match = 409"),
            ("release", both, ""),
            ("add", both, ""),
            ("enqueue", both, ""),
            ("txn", "[{value}]", "value = 'body'"),
        ];
        let requests: &[_] = if workload == "watch" {
            &of_watches
        } else {
            &of_others
        };
        let tables = requests.iter().map(|(f, body, more)| {
            format!(
                "[system.http.{f}]\nmethod = 'POST'\npath = '/{f}'\nbody = '{body}'\nok = 200\n{more}\n"
            )
        });
        format!(
            "connection.headers.workload = '{workload}'\n{}",
            String::from_iter(tables)
        )
    }

    #[test]
    fn every_kind_of_object_is_called_by_a_program_and_over_http() {
        let workloads = ["counter", "set", "queue", "log", "lock", "txn", "watch"];
        // Two nodes share no objects, which only HTTP calls can show.
        let ways = ["program", "http", "split"];
        let cases = workloads.map(|workload| ways.map(|way| (workload, way)));
        try_cases(cases.as_flattened(), |folder, workload, way| {
            let calls = match way {
                "program" => "client.command = 'python3 objects.py'".to_owned(),
                _ => requests(workload),
            };
            let start = "start.command = ['python3', 'objects.py', '{port}']";
            let times = "warm_up = '1s'\ntime = '2s'\nrate = 50\ncall_timeout = '5s'";
            file(
                folder,
                SCENARIO,
                format!("{times}\n[system]\n{start}\n{calls}"),
            );
            let code = i32::from(way == "split");
            let run = format!(
                "run --verbose --nemesis none --seed 1 --workload {workload} --nodes {}",
                code + 1
            );
            typed(folder, &run).exits_with(code).says(&[if code == 0 {
                "errors none"
            } else {
                "VIOLATION"
            }]);
        });
    }

    #[test]
    fn a_program_that_dies_hangs_or_breaks_the_protocol_gets_no_verdict() {
        let cases = [
            ("die", "exit code 1; the end of its stderr: out of luck"),
            ("chatter", "broke the protocol in line 13 of"),
            ("twice", "id 1 already has an answer"),
            ("hang", "the client program hangs"),
        ];
        try_cases(&cases, |folder, flaw, words| {
            change(
                folder,
                SCENARIO,
                "client.py\"\nleader = true",
                &format!("liar.py {flaw}\""),
            );
            change(
                folder,
                SCENARIO,
                "nodes = 3",
                "nodes = 1\nrecovery = '1s'\nfinal_reads = '1s'",
            );
            let run = "run --time 3s --nemesis none --seed 1 --to-the-end --require-recovery 1s";
            for line in [run, "check runs/latest", "report runs/latest"] {
                typed(folder, line)
                    .exits_with(4)
                    .complains(&[words, "no verdict"]);
            }
        });
    }
}
