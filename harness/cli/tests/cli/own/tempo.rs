//! Faults follow a system that elects a leader only after a long time-out.

use std::fs;

use crate::example::example;
use crate::program::testimony;

const SCENARIO: &str = r#"
seed = 1
nodes = 3
rate = 40
time = "4s"
recovery = "60s"
nemesis = "isolate-leader"

[system]
start.command = ["python3", "slow.py", "{node}", "{ip}:{port}", "{ip}:{peer-port}", "{peers}"]
leader = { path = "/status", role = "/role", leads = "leader" }
http.read = { path = "/kv/{key}", value = "/value", ok = 200, elsewhere = 503 }

[system.http.write]
method = "PUT"
path = "/kv/{key}"
body = '{"value": {value}}'
ok = 200
elsewhere = 503
"#;

#[test]
fn a_store_that_loses_writes_only_in_a_slow_failover_is_found_without_any_setting() {
    let Some(folder) = example("your-system") else {
        return;
    };
    let folder = folder.path();
    fs::write(folder.join("slow.py"), include_str!("slow_election.py")).unwrap();
    fs::write(folder.join("scenario.toml"), SCENARIO).unwrap();
    testimony(folder, &["run"]).exits_with(1);
    let stored = |name: &str| fs::read_to_string(folder.join("runs/latest").join(name)).unwrap();
    assert!(stored("plan.toml").contains("[tempo]\nmeasured = true"));
    assert!(stored("verdict.json").contains(r#""finding":"linearizability""#));
}
