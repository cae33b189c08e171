//! The same programs inside the box and outside of it.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use prerequisites::skip_without;
use testimony_box::Ending;

use super::supervisor::run_boxed;
use crate::example::{PYTHON, workplace};
use crate::program::{Answer, file};

#[expect(clippy::disallowed_methods, reason = "Linux itself is the reference")]
fn command_in(folder: &Path, words: &[&str]) -> Command {
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).current_dir(folder);
    command.stdin(Stdio::null());
    command
}

/// What a command prints on Linux itself, as an ordinary user in a network namespace of its own.
fn on_linux(folder: &Path, words: &[&str]) -> String {
    let unshare = [
        "unshare",
        "--net",
        "--map-user=65534",
        "--map-group=65534",
        "--keep-caps",
    ];
    let output = command_in(folder, &[&unshare, words].concat()).output();
    let output = output.expect("unshare starts");
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    Answer::of(output).exits_with(0);
    printed
}

/// The lines that the random program with this seed has printed.
fn lines_of(output: &str, seed: u64) -> Vec<&str> {
    let start = format!("{seed} ");
    let lines = output.lines();
    lines.filter(|line| line.starts_with(&start)).collect()
}

#[test]
fn random_calls_get_results_that_linux_gives() {
    let Some(project) = workplace() else {
        return;
    };
    let project = project.path();
    file(project, "calls.py", include_str!("random_calls.py"));
    let seeds = prerequisites::seeds(100);
    let first = seeds.start.to_string();
    let end = seeds.end.to_string();
    let words = [PYTHON, "calls.py", &first, &end, "0.0001"];
    let (account, inside) = run_boxed(project, &words, |_| ());
    assert_eq!(account.ending, Ending::Exited(0), "{inside}");
    assert!(account.differences.is_empty() && account.unknown_calls.is_empty());
    assert!(inside.contains("EINPROGRESS") && inside.contains("ECONNRESET"));
    let outside = on_linux(project, &words);
    for seed in seeds {
        if lines_of(&inside, seed) == lines_of(&outside, seed) {
            continue;
        }
        // A busy kernel may deliver a packet late, so Linux gets another try with long pauses.
        let first = seed.to_string();
        let end = (seed + 1).to_string();
        let calm = on_linux(project, &[PYTHON, "calls.py", &first, &end, "0.05"]);
        assert_eq!(lines_of(&inside, seed), lines_of(&calm, seed));
    }
}

/// Whether the program is installed. If not, reports a skip.
fn has(folder: &Path, program: &str) -> bool {
    let found = command_in(folder, &["sh", "-c", "command -v \"$0\"", program]).output();
    let is_there = found.is_ok_and(|output| output.status.success());
    if !is_there {
        skip_without(program, "it is one of the ordinary programs for the box");
    }
    is_there
}

#[test]
fn ordinary_servers_and_clients_talk_as_on_linux() {
    let Some(project) = workplace() else {
        return;
    };
    let project = project.path();
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/boxed/ordinary");
    for source in fs::read_dir(sources).unwrap().flatten() {
        fs::copy(source.path(), project.join(source.file_name())).unwrap();
    }
    file(project, "body", "abcdefgh".repeat(100_000));
    let mut words = vec![PYTHON, "drive.py", "python"];
    for (name, build) in [
        ("go", &["go", "build", "web.go"][..]),
        ("java", &["javac", "Web.java"]),
    ] {
        if has(project, build[0]) {
            Answer::of(command_in(project, build).output().unwrap()).exits_with(0);
            words.push(name);
        }
    }
    let others = ["node", "curl", "rsync"].into_iter();
    words.extend(others.filter(|name| has(project, name)));
    let outside = on_linux(project, &words);
    assert!(outside.starts_with("python ['refused', 'refused', '800000 ABCDEFGH'"));
    let (account, inside) = run_boxed(project, &words, |order| {
        let path = std::env::var("PATH").unwrap();
        order.environment.insert("PATH".to_owned(), path);
        order.lean = true;
    });
    assert_eq!(inside, outside);
    assert!(account.unknown_calls.is_empty() && account.preempted.is_empty());
}

#[test]
fn the_random_device_of_cpp_gives_the_same_numbers_in_each_run() {
    let Some(project) = workplace() else {
        return;
    };
    let project = project.path();
    if !has(project, "g++") {
        return;
    }
    let source = "#include <cstdio>\n#include <random>\nint main() { std::random_device device;\n\
                  for (int i = 0; i < 2; i++) printf(\"%u\\n\", device()); }";
    file(project, "draw.cc", source);
    let build = ["g++", "draw.cc", "-o", "draw"];
    Answer::of(command_in(project, &build).output().unwrap()).exits_with(0);
    let (_, first) = run_boxed(project, &["./draw"], |_| {});
    let (_, second) = run_boxed(project, &["./draw"], |_| {});
    assert_eq!(first, second);
    let numbers = Vec::from_iter(first.lines());
    assert_ne!(numbers[0], numbers[1]);
}
