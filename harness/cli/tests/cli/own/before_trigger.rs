//! A trigger on `before` strikes at exactly the call that it names.

use super::SCENARIO;
use crate::example::{PYTHON, change, example_in_lab};
use crate::program::{file, text_of, typed};

/// Each update syncs the log and replaces a second file.
const SAVE: &str = r#".encode() + b"\n")
        path = os.path.dirname(self.file.name) + "/mark"
        try:
            os.fsync(self.file.fileno())
            with open(path + ".new", "w") as mark:
                print("sync", flush=True)
                os.fsync(mark.fileno())
            print("rename", flush=True)
            os.rename(path + ".new", path)
            print("done", flush=True)
        except OSError as error:
            print("errno", error.errno, flush=True)
            os.abort()"#;

/// Checks the lines that the server has logged last before its restart.
fn strikes(strike: &str, call: &str, last_lines: &str) {
    for lab in ["virtual", "netns"] {
        let Some(folder) = example_in_lab("your-system", lab) else {
            continue;
        };
        let folder = folder.path();
        let keys = format!(
            "nodes = 1\nseed = 1\nlab = '{lab}'\nwarm_up = '0s'\ntime = '2s'\nnemesis = 'none'
            verify_timeout = '30s'
            triggers = [{{ strike = '{strike}', times = 1, duration = '100ms..100ms', \
            on.before = {{ call = '{call}', file = 'mark', nth = 3 }} }}]"
        );
        change(folder, SCENARIO, "nodes = 3", &keys);
        change(folder, SCENARIO, "python3", PYTHON);
        change(folder, "server.py", r#".encode() + b"\n")"#, SAVE);
        change(
            folder,
            "server.py",
            "    main()",
            "    print('start', flush=True); main()",
        );
        typed(folder, "run scenario.toml")
            .exits_with(0)
            .says(&["1 verified"]);
        let log = text_of(folder, "runs/latest/nodes/n1/stdout").replace('\n', " ");
        let expected = format!("start sync rename done sync rename done {last_lines} start");
        assert!(log.starts_with(&expected), "{lab}: {log}");
    }
}

#[test]
fn a_kill_comes_before_the_third_rename() {
    strikes("kill", "rename", "sync rename");
}

#[test]
fn a_power_loss_comes_before_the_third_sync_of_one_file() {
    strikes("power-loss", "sync", "sync");
}

#[test]
fn one_call_fails_and_the_server_that_exits_is_not_accused() {
    strikes("fail-call", "rename", "sync rename errno 5");
}

#[test]
fn a_finding_at_a_rename_shrinks_to_the_trigger_that_hits_it() {
    let Some(folder) = example_in_lab("your-system", "virtual") else {
        return;
    };
    let folder = folder.path();
    let keys = "nodes = 1\nseed = 1\nlab = 'virtual'\ntime = '3s'\nnemesis = 'none'
        triggers = [{ strike = 'pause', on = 'answer', times = 3, duration = '10ms..10ms' }, \
        { strike = 'kill', duration = '100ms..100ms', on.before = { call = 'rename', nth = 20 } }]";
    change(folder, SCENARIO, "nodes = 3", keys);
    change(folder, SCENARIO, "python3", PYTHON);
    change(folder, "server.py", r#".encode() + b"\n")"#, SAVE);
    let start = "    import sys
    assert not any(os.path.exists(it.split('=')[-1] + '/mark.new') for it in sys.argv)
    main()";
    change(folder, "server.py", "    main()", start);
    typed(folder, "run scenario.toml").exits_with(1);
    typed(folder, "shrink runs/latest --tries 1").says(&["to 1 injection"]);
    assert!(text_of(folder, "runs/latest/plan.toml").contains("rename"));
}

#[test]
fn a_lab_that_holds_no_calls_names_those_that_do() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(
        folder.path(),
        SCENARIO,
        "[[triggers]]\non.before = {}\nstrike = 'kill'",
    );
    typed(folder.path(), "run scenario.toml --lab sim")
        .exits_with(2)
        .complains(&["netns or virtual"]);
}
