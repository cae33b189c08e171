//! The controls of a hunt, which show that its faults reach the system.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::example::workplace;
use crate::program::{Answer, file, text_of, typed};

const KEYS: &str = r#"
nodes = 2
rate = 30
time = "3s"
value_size = 0
variables.MISTAKE = "none"
findings.take_away = "off"
"#;
const SYSTEM: &str = r#"
[system]
start.command = [
    "/usr/bin/python3", "server.py", "{ip}", "{port}", "{peer-port}", "{peers}", "{data}",
]
http.read = { path = "/{key}", value = "body", ok = 200, absent = 404 }
http.write = { method = "PUT", path = "/{key}", body = "{value}", ok = 200 }
"#;

fn hunt(at: &Path, scenario: &str, options: &str) -> Answer {
    file(at, "server.py", include_str!("controls/server.py"));
    file(at, "scenario.toml", format!("{KEYS}{scenario}"));
    typed(at, &format!("hunt --jobs 1 --no-shrink {options}"))
}

fn controls(at: &Path) -> Value {
    let results: Value = serde_json::from_str(&text_of(at, "runs/results.json")).expect("JSON");
    results["controls"].clone()
}

#[test]
fn a_hunt_shows_both_controls_and_counts_neither_as_a_run() {
    let Some(folder) = workplace() else { return };
    let at = folder.path();
    let options = "--lab virtual --nemesis halves,full-disk --seeds 0..1";
    hunt(at, SYSTEM, options).exits_with(0).says(&[
        "controls no value crossed a full cut; no value outlived an emptied {data}",
        "runs 2: 2 passed; including 1 first run",
    ]);
    let held = json!({"outcome": "held"});
    assert_eq!(controls(at), json!({"cut": held, "wipe": held}));
    assert!(text_of(at, "runs/index.html").contains("no value crossed a full cut"));

    // A report of the wipe would accuse the system of lost writes.
    let entries = fs::read_dir(at.join("runs")).unwrap().flatten();
    let folders = entries.filter(|entry| entry.file_type().unwrap().is_dir());
    assert_eq!(folders.count(), 2);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn a_hunt_whose_cuts_are_bypassed_is_broken() {
        let Some(folder) = workplace() else { return };
        let options = "--lab process --nemesis halves,pause-one --set MISTAKE=bypass --seeds 0..1";
        hunt(folder.path(), SYSTEM, options)
            .exits_with(4)
            .says(&["faults of links do not reach the system", "--lab netns"]);
    }

    #[test]
    fn one_shard_that_finds_the_data_elsewhere_breaks_the_merged_hunt() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let options = "--lab virtual --nemesis power-loss,kill-all --set MISTAKE=elsewhere";
        hunt(at, SYSTEM, &format!("{options} --seeds 0..1 --shard 1/1")).exits_with(4);
        typed(at, "merge runs")
            .exits_with(4)
            .says(&["faults of disks do not reach the system", "in `{data}`"]);
    }

    #[test]
    fn nodes_in_front_of_a_service_owe_no_faults_of_links_or_disks() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let front = SYSTEM.replace("{peers}", "{peers},n1={service.db.ip}:{service.db.port}");
        let scenario = format!(
            "nemesis.kinds = ['halves', 'power-loss', 'kill-all']
             nemesis.weights = {{ halves = 3, power-loss = 3 }}
             {front}
             services.db.command = ['/usr/bin/python3', 'server.py', '{{ip}}', '{{port}}', \
             '{{extra-port}}', '', '{{data}}']"
        );
        hunt(at, &scenario, "--lab virtual --seeds 0..2")
            .exits_with(0)
            .says(&[
                "left out faults of links: the nodes never talk to each other",
                "left out faults of disks: a service holds the data",
            ]);
    }
}
