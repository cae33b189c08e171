//! Runs in which a hunt has accused a correct protocol. Each plan in `accused/` is one.

use crate::program::{Answer, file, typed};

fn run(plan: &str) -> Answer {
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "plan.toml", plan);
    typed(folder.path(), "run plan.toml --verbose")
}

#[test]
fn a_leader_may_answer_a_read_that_arrived_under_its_lease() {
    run(include_str!("accused/read-under-a-lease.toml")).exits_with(0);
}

#[test]
fn a_leader_may_count_the_vote_of_a_node_that_was_replaced() {
    run(include_str!("accused/replaced-voter.toml")).exits_with(0);
}

#[test]
fn a_commit_of_multi_paxos_is_not_judged_by_the_voters_of_an_outdated_leader() {
    run(include_str!("accused/leader-of-former-members.toml")).exits_with(0);
}

#[test]
fn a_leader_may_refuse_calls_while_it_is_asked_to_hand_over() {
    run(include_str!("accused/slow-handover.toml")).exits_with(0);
}

#[test]
fn a_cluster_with_a_backlog_gets_less_load_until_it_has_recovered() {
    run(include_str!("accused/backlog-after-the-heal.toml"))
        .exits_with(0)
        .says(&["the run lowered its load"]);
}

#[cfg(slow_tests)]
#[test]
fn a_run_that_spent_its_time_on_a_backlog_has_only_tested_too_little() {
    run(include_str!("accused/backlog-under-a-fault.toml"))
        .exits_with(4)
        .says(&[
            "completed only",
            "every node answered and the cluster served",
        ]);
}

#[test]
fn operators_that_ask_again_and_again_are_no_loop_of_messages() {
    let mut plan = "target = 'raft'\nlab = 'sim'\nseed = 1\nnodes = 3\nrate = 10\ntime = '6s'\n\
        sim.events = 12000\n[[injections]]\nat = '0s'\nduration = '5s'\nkind = 'halves'\n\
        fault = { do = 'partition', groups = [['n1'], ['n2'], ['n3']] }\n"
        .to_owned();
    let transfer = "[[injections]]\nat = '1s'\nduration = '0s'\nkind = 'transfer-leader'\n\
        fault = { do = 'transfer', to = 'n2' }\n";
    plan += &transfer.repeat(60);

    let said = run(&plan)
        .says(&["every node answered and the cluster served"])
        .stdout;
    assert!(!said.contains("has not ended"), "{said}");
}

#[cfg(slow_tests)]
#[test]
fn a_hunt_names_the_load_and_the_keys_of_the_simulator_that_it_has_drawn() {
    let folder = tempfile::tempdir().unwrap();
    let hunt = "hunt --target broadcast --time 2s --seeds 0..30 --keep-going --no-shrink --json";
    typed(folder.path(), hunt).exits_with(1);
    let results = crate::program::text_of(folder.path(), "runs/results.json");
    for key in ["sim.busy", "sim.shuffle_after_pause", "clients", "rate"] {
        assert!(results.contains(&format!("\"{key}\"")), "{key}");
    }
}
