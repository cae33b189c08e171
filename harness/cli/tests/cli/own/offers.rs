//! Runs and hunts call every operation that the client offers, or say that they did not.

use crate::example::workplace;
use crate::program::{file, typed};

/// A folder with a scenario whose client has this mistake, and announces these operations.
fn offering(mistake: &str, operations: &str) -> Option<tempfile::TempDir> {
    let folder = workplace()?;
    file(folder.path(), "offers.py", include_str!("offers.py"));
    let scenario = format!(
        "lab = 'virtual'\nnodes = 1\nnemesis = 'none'\nwarm_up = '100ms'\ntime = '1s'\n\
         rate = 200\n[system]\n\
         start.command = ['/usr/bin/python3', '-m', 'http.server', '-b', '{{ip}}', '{{port}}']\n\
         client.command = '/usr/bin/python3 offers.py {mistake} {operations}'"
    );
    file(folder.path(), "scenario.toml", scenario);
    Some(folder)
}

#[test]
fn a_run_calls_what_the_program_announces_unless_a_workload_is_named() {
    let Some(folder) = offering("cas", "read write cas remove") else {
        return;
    };
    typed(folder.path(), "run --seed 1").exits_with(1);
    typed(folder.path(), "run --seed 1 --workload register")
        .exits_with(0)
        .says(&["not tested cas, remove, which the client offers"]);
}

#[cfg(slow_tests)]
#[test]
fn a_hunt_runs_each_offered_workload_and_owes_its_operations() {
    let Some(folder) = offering("queue", "read write enqueue dequeue") else {
        return;
    };
    let hunt = |more: &str| {
        let line = format!("hunt --jobs 1 --no-shrink {more}");
        typed(folder.path(), &line)
    };
    hunt("--seeds 3").exits_with(1).says(&["dequeue"]);
    hunt("--seeds 1")
        .exits_with(4)
        .says(&["no judged run had a completed `dequeue`"]);
    hunt("--seeds 1 --workload register")
        .exits_with(0)
        .says(&["not tested dequeue, enqueue, which the client offers"]);
}

#[test]
fn a_hunt_refuses_an_operation_that_no_workload_can_call() {
    let Some(folder) = offering("none", "read write enqueue") else {
        return;
    };
    typed(folder.path(), "hunt --seeds 1")
        .exits_with(2)
        .complains(&["the client offers `enqueue`", "--workload"]);
}
