//! A server may refuse to run on damaged data, but must not answer wrongly.

use prerequisites::skip_without;
use tempfile::TempDir;

use crate::example::has_python;
use crate::program::{file, typed};

fn project(mode: &str, survives: &str, kinds: &str) -> Option<TempDir> {
    if !has_python() {
        skip_without("python3", "the server is in Python");
        return None;
    }
    let scenario = format!(
        r#"
        seed = 1
        nodes = 3
        rate = 40
        time = "3s"
        workload = {{ name = "register", keys = 1 }}
        nemesis = {{ kinds = [{kinds}], duration = "200ms..300ms", gap = "400ms..500ms" }}
        [system]
        survives = [{survives}]
        start.command = ["python3", "fragile.py", "{{node}}", "{{port}}", "{{data}}", "{mode}"]
        http.read = {{ path = "/{{key}}", value = "body", ok = 200, absent = 404 }}
        http.write = {{ method = "PUT", path = "/{{key}}?{{value}}", ok = 200 }}
        "#
    );
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "fragile.py", include_str!("fragile.py"));
    file(folder.path(), "scenario.toml", scenario);
    Some(folder)
}

#[cfg(slow_tests)]
#[test]
fn a_wrong_answer_from_damaged_data_is_a_violation() {
    let Some(folder) = project("careless", "'flip-bit'", "'flip-bit'") else {
        return;
    };
    let answer = typed(folder.path(), "run").exits_with(1);
    assert!(!answer.stdout.contains("no verdict is promised"));
    answer.says(&["VIOLATION"]);
}

#[test]
fn claimed_damage_joins_the_default_faults() {
    let Some(folder) = project("careful", "'truncate-file'", "") else {
        return;
    };
    let answer = typed(folder.path(), "run --nemesis all --time 2m --dry-run -v").exits_with(0);
    let said = answer.stdout + &answer.stderr;
    assert!(
        said.contains("truncate-file") && !said.contains("flip-bit"),
        "{said}"
    );
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::program::text_of;

    #[test]
    fn a_node_that_refuses_a_damaged_file_is_repaired_and_passes() {
        let Some(folder) = project("careful", "", "'flip-bit', 'truncate-file'") else {
            return;
        };
        let answer = typed(folder.path(), "run").exits_with(0);
        answer.says(&["PASS", "no verdict is promised"]);
        let injections = text_of(folder.path(), "runs/latest/injections.jsonl");
        let is_repaired =
            |line: &str| line.contains(" of own; ") && line.contains("it was repaired");
        assert!(injections.lines().count() > 1, "{injections}");
        assert!(injections.lines().all(is_repaired), "{injections}");
    }

    #[test]
    fn a_node_that_refuses_an_empty_folder_stays_down_and_passes() {
        let Some(folder) = project("careful", "", "'delete-data'") else {
            return;
        };
        typed(folder.path(), "run").exits_with(0).says(&["skipped"]);
        let injections = text_of(folder.path(), "runs/latest/injections.jsonl");
        assert!(injections.contains("and stays down"), "{injections}");
        assert_eq!(injections.lines().count(), 1, "{injections}");
    }
}
