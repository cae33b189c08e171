//! With `kill_children = false`, a forked child outlives its server, but not the restart.

use super::SCENARIO;
use crate::example::{PYTHON, change, example_in_lab};
use crate::program::{text_of, typed};

const KEYS: &str = "nodes = 1\nseed = 1\nkill_children = false\nwarm_up = '300ms'\ntime = '2s'
    verify_timeout = '30s'
    nemesis = { kinds = ['kill-one'], duration = '100ms..100ms', gap = '9s..9s' }";

/// The child holds both ports for longer than the run lasts.
const FORK: &str = "server, parent = node.listen(options.clients), os.getpid()
    if os.fork() == 0:
        while os.getppid() == parent:
            time.sleep(0.05)
        time.sleep(0.2)
        print('orphan', flush=True)
        time.sleep(100)
        os._exit(0)
    server.serve_forever()";

/// Returns the output of the node, and the journal of the injections.
fn run(lab: &str, wrapper: &str) -> Option<[String; 2]> {
    let folder = example_in_lab("your-system", lab)?;
    let folder = folder.path();
    change(folder, SCENARIO, "nodes = 3", KEYS);
    change(
        folder,
        SCENARIO,
        r#""python3""#,
        &format!("{wrapper} '{PYTHON}'"),
    );
    change(
        folder,
        "server.py",
        "node.listen(options.clients).serve_forever()",
        FORK,
    );
    typed(folder, &format!("run scenario.toml --lab {lab}"))
        .exits_with(0)
        .says(&["1 verified"]);
    Some(
        ["nodes/n1/stdout", "injections.jsonl"]
            .map(|name| text_of(&folder.join("runs/latest"), name)),
    )
}

#[test]
fn a_child_that_holds_the_port_goes_on_and_does_not_hinder_the_restart() {
    let shell = r#"'sh', '-c', '"$@"; echo wrapper', 'sh',"#;
    for (lab, wrapper) in [("process", ""), ("process", shell), ("virtual", shell)] {
        if let Some([output, journal]) = run(lab, wrapper) {
            assert_eq!(output, "orphan\n", "{lab} {wrapper}");
            assert!(journal.contains("1 of n1's children went on"), "{journal}");
        }
    }
}

#[test]
fn a_server_behind_an_unknown_wrapper_is_still_killed() {
    let wrapper =
        format!("'{PYTHON}', '-c', 'import subprocess, sys; subprocess.run(sys.argv[1:])',");
    if let Some([_, journal]) = run("virtual", &wrapper) {
        assert!(journal.contains("were killed too"), "{journal}");
    }
}
