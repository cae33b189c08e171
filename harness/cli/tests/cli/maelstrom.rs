//! Programs that speak Maelstrom's protocol: those of `examples/maelstrom`.

use std::fs;
use std::path::Path;

use crate::example::example;
use crate::program::{Answer, testimony};

fn run(folder: &Path, options: &[&str], program: &[&str]) -> Answer {
    let words = ["run", "--lab", "maelstrom", "--seed", "5", "--time", "8s"];
    let all = [&words, options, &["--"], program].concat();
    testimony(folder, &all)
}

#[cfg(slow_tests)]
#[test]
fn nodes_that_tell_each_other_afterwards_are_found() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    let answer = run(folder.path(), &[], &["./broadcast.py"]).exits_with(1);
    assert!(answer.stdout.contains("VIOLATION"), "{}", answer.stdout);
    let words = ["check", "runs/latest/counterexample.jsonl"];
    testimony(folder.path(), &words).exits_with(1);
}

#[test]
fn a_service_that_is_only_sequentially_consistent_is_found() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    run(folder.path(), &[], &["./proxy.py", "seq-kv"]).exits_with(1);
}

/// The nodes log every request. All but the first crash at their twentieth.
const STUMBLING: &str = r#"#!/usr/bin/env python3
import sys
from maelstrom import Node, Registers

node, registers, asked = Node(), Registers(), []

def ask(request):
    asked.append(request)
    print("asked", request, file=sys.stderr)
    if node.id == node.everyone[0]:
        return node.reply(request, registers.answer(request["body"]))
    if len(asked) == 20:
        {}[request["body"]["msg_id"]]
    node.hand_on(request, node.everyone[0])

for kind in ("read", "write", "cas"):
    node.on(kind, ask)
node.run()
"#;

#[cfg(slow_tests)]
#[test]
fn nodes_that_ended_by_themselves_are_told_first_and_in_a_line() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    let scenario = "lab = \"maelstrom\"\nprogram = [\"python3\", \"node.py\"]\nseed = 1\n\
                    nodes = 3\ntime = \"1s\"\nrecovery = \"500ms\"\nnemesis = \"none\"\n";
    fs::write(folder.path().join("node.py"), STUMBLING).unwrap();
    fs::write(folder.path().join("scenario.toml"), scenario).unwrap();
    let answer = testimony(folder.path(), &["run", "scenario.toml"]).exits_with(1);
    let reason = "  n2 and n3 ended by themselves: KeyError: ";
    let first = answer.stdout.lines().find(|line| line.starts_with("  "));
    assert!(
        first.is_some_and(|first| first.starts_with(reason)) && !answer.stdout.contains("asked"),
        "{}",
        answer.stdout
    );
}

#[test]
fn a_program_that_does_not_speak_the_protocol_is_told_so() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let chatty = ["sh", "-c", "echo hello; exec cat > /dev/null"];
    run(folder.path(), &[], &chatty).exits_with(4).complains(&[
        "violates the protocol",
        "line 1",
        "hello",
    ]);
    let absent = ["./no-such-program"];
    run(folder.path(), &[], &absent)
        .exits_with(4)
        .complains(&["no-such-program"]);
    testimony(folder.path(), &["run", "--lab", "maelstrom"])
        .exits_with(2)
        .complains(&["-- ./node.py"]);
    testimony(folder.path(), &["run", "--", "./node.py"])
        .exits_with(2)
        .complains(&["--lab maelstrom"]);
}

/// Two seconds of a workload, with the first node cut off for one of them.
fn briefly(folder: &Path, workload: &str, promise: &str, program: &str) -> Answer {
    let scenario = format!(
        "lab = \"maelstrom\"\nseed = 1\nnodes = 2\ntime = \"2s\"\nwarm_up = \"0s\"\n\
         promise = {promise:?}\n[workload]\nname = {workload:?}\n\
         [nemesis]\nkinds = [\"halves\"]\nduration = \"1s\"\ngap = \"400ms\"\n"
    );
    fs::write(folder.join("scenario.toml"), scenario).expect("the folder is writable");
    let words = ["run", "scenario.toml", "--"].into_iter();
    testimony(folder, &Vec::from_iter(words.chain(program.split(' '))))
}

#[cfg(slow_tests)]
#[test]
fn gossip_that_is_never_repeated_is_found() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    let answer = briefly(folder.path(), "g-set", "eventual 0s", "./gossip.py --once");
    assert!(answer.exits_with(1).stdout.contains("is missing from"));
    let words = ["check", "runs/latest/counterexample.jsonl"];
    testimony(folder.path(), &words).exits_with(1);
}

#[cfg(slow_tests)]
#[test]
fn a_stream_that_two_nodes_append_to_is_found() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    let answer = briefly(
        folder.path(),
        "kafka",
        "stream 0s",
        "./central.py --impatient",
    );
    assert!(answer.exits_with(1).stdout.contains("holds two messages"));
}

#[cfg(slow_tests)]
#[test]
fn an_answer_that_ends_within_a_revision_is_found() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    let program = "./watched.py --short-answers";
    briefly(folder.path(), "watch", "watch 0s", program)
        .exits_with(1)
        .says(&["only a part of"]);
}

#[cfg(slow_tests)]
#[test]
fn maelstroms_own_command_line_runs_a_workload() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    let test = |more: &str| {
        let words = "maelstrom test --bin alone.py --node-count 2 --time-limit 1 --rate 50";
        let words = words.split(' ').chain(more.split(' '));
        testimony(folder.path(), &Vec::from_iter(words))
    };
    test("-w unique-ids --availability total").exits_with(0);
    test("-w echo -- --careless").exits_with(1);
    test("-w broadcast --topology ring")
        .exits_with(2)
        .complains(&["grid"]);
}

#[test]
fn the_folder_and_the_faults_have_the_names_that_the_programs_have() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    let words = "maelstrom test -w txn-list-append --bin central.py --node-count 2 --time-limit 2 \
                 --rate 50 --max-txn-length 1 --nemesis partition --seed 1 -- --impatient";
    testimony(folder.path(), &Vec::from_iter(words.split_whitespace())).exits_with(1);
    let read = |file| fs::read_to_string(folder.path().join("runs/latest").join(file)).unwrap();
    assert_eq!(read("nodes/n0/stderr"), "I am n0\n");
    for file in ["history.jsonl", "injections.jsonl"] {
        assert!(
            read(file).contains("n0") && !read(file).contains("n2"),
            "{file}"
        );
    }
    let history = read("history.jsonl");
    assert!(!history.contains("],[\"r\"") && !history.contains("],[\"append\""));
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::program::typed;

    #[test]
    fn a_right_node_passes_under_every_fault_of_the_network() {
        let Some(folder) = example("maelstrom") else {
            return;
        };
        let nemesis = "halves,one-way,bridge,lossy-links,slow-links,drop-connections,pause-one";
        let options = ["--nemesis", nemesis];
        let answer = run(folder.path(), &options, &["./forward.py"]).exits_with(0);
        assert!(answer.stdout.contains("PASS"), "{}", answer.stdout);
        let stderr = fs::read_to_string(folder.path().join("runs/latest/nodes/n1/stderr")).unwrap();
        assert_eq!(stderr, "I am n1\n");
        // The plan names the program: the run can be made again from it alone.
        typed(
            folder.path(),
            "run runs/latest/plan.toml --time 3s --nemesis none",
        )
        .exits_with(0);
    }

    /// Maelstrom's own Raft in Python forwards requests like this. Such nodes would apply a
    /// duplicated request twice. Maelstrom never duplicates a message, so our lossy links do not.
    #[test]
    fn nodes_that_hand_requests_on_in_the_clients_name_pass() {
        let Some(folder) = example("maelstrom") else {
            return;
        };
        let options = "run --lab maelstrom --seed 11 --time 8s -- ./relay.py";
        let words: Vec<&str> = options.split(' ').collect();
        testimony(folder.path(), &words).exits_with(0);
        let plan = fs::read_to_string(folder.path().join("runs/latest/plan.toml")).unwrap();
        assert!(plan.contains("lost = 25\ndoubled = 0"), "{plan}");
    }

    #[test]
    fn a_node_that_keeps_all_in_a_linearizable_service_passes_while_nodes_are_killed() {
        let Some(folder) = example("maelstrom") else {
            return;
        };
        let options = ["--nemesis", "kill-one,rolling-restart,halves"];
        run(folder.path(), &options, &["./proxy.py"]).exits_with(0);
    }

    #[test]
    fn a_node_that_forgets_what_it_answered_is_found_when_it_is_killed() {
        let Some(folder) = example("maelstrom") else {
            return;
        };
        let options = ["--nemesis", "kill-all"];
        run(folder.path(), &options, &["./forward.py"]).exits_with(1);
    }
}

#[test]
fn a_program_that_answers_only_init_is_told_so_and_gets_no_call_that_the_protocol_lacks() {
    let Some(folder) = example("maelstrom") else {
        return;
    };
    let folder = folder.path();
    let deaf = r#"import json, sys
for line in sys.stdin:
    message = json.loads(line)
    if message["body"]["type"] == "init":
        body = {"type": "init_ok", "in_reply_to": message["body"]["msg_id"]}
        reply = {"src": message["dest"], "dest": message["src"], "body": body}
        print(json.dumps(reply), flush=True)"#;
    fs::write(folder.join("deaf.py"), deaf).unwrap();
    let test = "maelstrom test -w lin-kv --node-count 2 --time-limit 600 --concurrency 10 \
                --rate 50 --bin /usr/bin/env python3 deaf.py";
    testimony(folder, &Vec::from_iter(test.split(' ')))
        .exits_with(4)
        .says(&["without faults, so the run stopped"])
        .complains(&["have answered `init`, but no request"]);
    let history = fs::read_to_string(folder.join("runs/latest/history.jsonl")).unwrap();
    assert!(history.contains(r#""f":"cas""#) && !history.contains("no such operation"));
}
