//! Bundled protocols on real processes get the verdicts that they have in simulation.
//! `ci/systems/protocols` has all of them.

use crate::program::{Answer, testimony};

/// A short run in a folder of its own.
fn run(words: &[&str]) -> Answer {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let words = [&["run", "--nodes", "3", "--seed", "1"], words].concat();
    testimony(folder.path(), &words)
}

#[cfg(slow_tests)]
#[test]
fn multi_paxos_passes_while_leaders_die() {
    let words = [
        "--target",
        "multi-paxos",
        "--time",
        "3s",
        "--rate",
        "50",
        "--nemesis",
    ];
    run(&[&words[..], &["kill-leader"]].concat()).exits_with(0);
}

#[test]
fn broadcast_is_violated_without_any_fault() {
    let words = ["--target", "broadcast", "--time", "10s", "--nemesis"];
    run(&[&words[..], &["none"]].concat()).exits_with(1);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;

    #[test]
    fn a_plan_of_a_simulation_is_tried_on_processes() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let words = "run --lab sim --target single:volatile --time 5s --rate 50 --seed 2 --nemesis kill-leader";
        let words: Vec<&str> = words.split(' ').collect();
        testimony(folder.path(), &words).exits_with(1);
        let again = ["run", "runs/latest/plan.toml", "--lab", "process"];
        let answer = testimony(folder.path(), &again).exits_with(1);
        let said = &answer.stderr;
        assert!(said.contains("the result may differ"), "{said}");
    }
}
