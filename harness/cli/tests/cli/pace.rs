//! A hunt of a slow server.

use crate::example::workplace;
use crate::program::{file, typed};

const SCENARIO: &str = r#"
nodes = 1
nemesis = "pause-one"
start_wait = "30s"

[system]
start.command = ["/usr/bin/python3", "server.py", "{ip}", "{port}"]
http.read = { path = "/{key}", value = "body", ok = 200 }
http.write = { method = "PUT", path = "/{key}", body = "{value}", ok = 200 }
"#;

#[test]
fn a_slow_server_gets_runs_at_its_own_pace_and_passes() {
    let Some(folder) = workplace() else { return };
    let at = folder.path();
    file(at, "server.py", include_str!("pace/server.py"));
    file(at, "scenario.toml", SCENARIO);
    typed(at, "hunt --lab virtual --seed 0 --runs 2 --jobs 1")
        .exits_with(0)
        .complains(&["the system is slow"])
        .says(&["2 passed", "the run without faults: pass"]);
}
