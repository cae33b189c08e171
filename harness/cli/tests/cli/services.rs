//! Services beside the nodes. The store of these tests keeps its values in memory, so a kill of it
//! would be a violation.

use std::path::Path;

use crate::example::workplace;
use crate::program::{Answer, file, typed};

const SCENARIO: &str = include_str!("services/scenario.toml");

fn run(at: &Path, scenario: &str, options: &str) -> Answer {
    file(at, "server.py", include_str!("services/server.py"));
    file(at, "scenario.toml", scenario);
    typed(at, &format!("run --seed 1 {options}"))
}

#[cfg(slow_tests)]
#[test]
fn a_service_that_ends_or_is_never_ready_breaks_the_run_and_accuses_no_node() {
    let Some(folder) = workplace() else { return };
    let with = |lines: &str| SCENARIO.replace("[system]\n", &format!("[system]\n{lines}\n"));
    let unready = with("services.store.ready = 'false'\nsetup.timeout = '2s'");
    run(folder.path(), &unready, "--lab virtual")
        .exits_with(4)
        .complains(&["the service store was not ready within 2s", "`false`"]);
    let brief = SCENARIO.replace("store.command = [", "store.command = ['timeout', '2', ");
    run(folder.path(), &brief, "--lab virtual")
        .exits_with(4)
        .complains(&["the service store ended by itself"]);
}

#[test]
fn a_service_whose_faults_would_test_nothing_is_refused() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (right, wrong, expected) in [
        (
            "{service.store.ip}:{service.store.port}",
            "",
            "no node is told",
        ),
        (
            "service.store.ip",
            "service.stor.ip",
            "no [system.services.stor]",
        ),
        (
            "service.store.ip",
            "service.store.host",
            "write {service.NAME.ip}",
        ),
        ("store", "n3", "cannot be called `n3`"),
        (
            "[\"n1\"], [\"store\"]",
            "['n1'], ['n2']",
            "exactly one of the scenario's services",
        ),
        (
            "\"n1\", \"n2\"",
            "'store'",
            "names `store`, but the nodes are",
        ),
        ("do = \"pause\"", "do = 'kill'", "different faults"),
    ] {
        run(folder.path(), &SCENARIO.replace(right, wrong), "--dry-run")
            .exits_with(2)
            .complains(&[expected]);
    }
    run(folder.path(), SCENARIO, "--dry-run")
        .exits_with(0)
        .says(&[
            "store start",
            "server.py 127.0.0.1 7003",
            "http://127.0.0.1:7003",
        ]);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::program::text_of;

    fn check_faults_in(lab: &str) {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        run(at, SCENARIO, &format!("--lab {lab}")).exits_with(0);
        let injections = text_of(at, "runs/latest/injections.jsonl");
        assert_eq!(
            injections.matches("\"verified\":true").count(),
            4,
            "{injections}"
        );
        assert_eq!(text_of(at, "runs/latest/nodes/store/stdout"), "started\n");
        assert!(!at.join("runs/latest/nodes/store/data").exists());
        run(at, SCENARIO, &format!("--lab {lab} --set MISTAKE=1"))
            .exits_with(1)
            .says(&["cut-service"]);
    }

    #[test]
    fn a_node_is_cut_off_from_a_service_that_outlives_all_nodes() {
        check_faults_in("virtual");
    }

    #[test]
    fn the_process_lab_has_services() {
        check_faults_in("process");
    }

    #[test]
    fn the_netns_lab_has_services() {
        if crate::program::has_lab("netns") {
            check_faults_in("netns");
        }
    }

    /// The third replica of the quorum store stands in for a service.
    #[test]
    fn the_compose_lab_has_services() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let at = folder.path();
        if crate::compose::lay_recipe(at).is_none() {
            return;
        }
        let (faults, _) = SCENARIO.split_once("[system]").expect("a table");
        let recipe = text_of(at, "scenario.toml");
        let (_, tables) = recipe.split_once("[compose]").expect("a table");
        let tables = tables.replace(", \"blue\"]", "]\nservices = ['blue']");
        let faults = faults.replace("store", "blue");
        file(
            at,
            "scenario.toml",
            format!("lab = 'compose'\n{faults}[compose]{tables}"),
        );
        typed(at, "run").exits_with(0);
        let injections = text_of(at, "runs/latest/injections.jsonl");
        assert_eq!(
            injections.matches("\"verified\":true").count(),
            4,
            "{injections}"
        );
        assert!(injections.contains("n1>blue"), "{injections}");
    }
}
