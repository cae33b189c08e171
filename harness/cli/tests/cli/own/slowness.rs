//! Nodes that are slow to start, or never come back.

use std::path::Path;

use super::SCENARIO;
use crate::example::{change, example};
use crate::program::{file, text_of, typed};

/// Starts every node through a script with this line, and kills n2 at these times.
fn wrap(folder: &Path, line: &str, keys: &str, kills: &[&str]) {
    let script = format!("node=${{2#--node=}}\n{line}\ntouch started-$node\nexec python3 \"$@\"\n");
    file(folder, "start.sh", script);
    change(folder, SCENARIO, "\"python3\",", "\"sh\", \"start.sh\",");
    let keys = format!("warm_up = '200ms'\n{keys}\nrate =");
    change(folder, SCENARIO, "rate =", &keys);
    let kills = kills.iter().map(|at| {
        format!(
            "[[injections]]\nat = '{at}'\nduration = '200ms'\nkind = 'kill-one'\n\
             fault = {{ do = 'kill', nodes = ['n2'] }}\n"
        )
    });
    let scenario = text_of(folder, SCENARIO) + &String::from_iter(kills);
    file(folder, SCENARIO, scenario);
}

#[test]
fn a_cluster_that_never_serves_is_told_of_its_limit_and_of_udp() {
    let Some(folder) = example("your-system") else {
        return;
    };
    let folder = folder.path();
    change(folder, SCENARIO, "leads = \"leader\"", "leads = \"chief\"");
    let scenario = text_of(folder, SCENARIO) + "[system.setup]\ntimeout = '1s'\n";
    file(folder, SCENARIO, scenario);
    let words = ["`[system.setup] timeout`", "no UDP", "--lab netns"];
    typed(folder, "run --seed 1")
        .exits_with(4)
        .complains(&words);
}

#[test]
fn a_node_that_dies_at_its_start_shows_neither_escapes_nor_a_log_line() {
    let Some(folder) = example("your-system") else {
        return;
    };
    let folder = folder.path();
    wrap(folder, r"printf '\033[1;1Hno licence' >&2; exit 7", "", &[]);
    let answer = typed(folder, "run -q --seed 1").exits_with(4);
    let said = answer.complains(&["exit code 7", "no licence"]).stderr;
    assert!(!said.contains('\u{1b}') && !said.contains("WARN"), "{said}");
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn restarts_that_outlast_the_plan_and_its_limits_cost_no_fault() {
        let Some(folder) = example("your-system") else {
            return;
        };
        let folder = folder.path();
        let keys = "verify_timeout = '500ms'\nstart_wait = '1ms'";
        wrap(folder, "sleep 2", keys, &["0s", "500ms"]);
        typed(folder, "run --time 1s --seed 1")
            .exits_with(0)
            .says(&["2 planned, 2 verified, 2 healed"]);
        let stretch = text_of(folder, "runs/latest/stretch.json");
        let stretch: testimony_engine::Stretch = serde_json::from_str(&stretch).unwrap();
        assert!(stretch.stretched_by.as_secs() >= 4, "{stretch:?}");
    }

    #[test]
    fn a_node_that_never_comes_back_is_named_although_its_clients_fail_over() {
        let Some(folder) = example("your-system") else {
            return;
        };
        let folder = folder.path();
        let hangs = "test -e started-$node && exec tail -f /dev/null";
        wrap(
            folder,
            hangs,
            "verify_timeout = '1s'\nrecovery = '3s'",
            &["0s"],
        );
        let answer = typed(
            folder,
            "run --time 1s --seed 1 --require-recovery 3s --verbose",
        )
        .exits_with(1)
        .says(&["n2 did not serve within 3s", "`verify_timeout`"]);
        assert!(
            !answer
                .stdout
                .contains("every node answered and the cluster served")
        );
    }
}
