//! Variables reach every program and are recorded. Secrets reach every program and no file.

use std::fs;
use std::path::Path;

use prerequisites::skip_without;
use tempfile::TempDir;

use crate::program::{Answer, command, file, has_lab, testimony, text_of, typed};

const TOKEN: &str = "zq7\"Kx/91&zq7 'end";
const PASSPHRASE: &str = "zq7-open-sesame";
/// Both secrets begin with this, so a search for it also finds them escaped or cut short.
const MARK: &str = "zq7";

fn project() -> Option<TempDir> {
    if !Path::new("/usr/bin/python3").exists() {
        skip_without("python3", "the server is in Python");
        return None;
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "leaky.py", include_str!("leaky.py"));
    file(folder.path(), "scenario.toml", include_str!("leaky.toml"));
    file(folder.path(), "credentials", PASSPHRASE);
    Some(folder)
}

/// Calls the program with the secrets in its environment, and looks for them in its output.
fn with_secrets(folder: &Path, words: &[&str]) -> Answer {
    let mut command = command(folder);
    command.envs([("TOKEN", TOKEN), ("PASSPHRASE", PASSPHRASE)]);
    let answer = Answer::of(command.args(words).output().expect("it starts"));
    let said = format!("{}{}", answer.stdout, answer.stderr);
    assert!(!said.contains(MARK), "{said}");
    answer
}

fn assert_no_secret_in(path: &Path) {
    if path.is_dir() {
        let entries = fs::read_dir(path).expect("a folder").flatten();
        return entries.for_each(|entry| assert_no_secret_in(&entry.path()));
    }
    let is_compressed = path
        .extension()
        .is_some_and(|extension| extension == "zst" || extension == "gz");
    let text = if is_compressed {
        testimony(Path::new("."), &["convert", &path.to_string_lossy()])
            .exits_with(0)
            .stdout
    } else {
        String::from_utf8_lossy(&fs::read(path).expect("a file")).into_owned()
    };
    assert!(!text.contains(MARK), "{} holds a secret", path.display());
}

#[cfg(slow_tests)]
#[test]
fn variables_are_recorded_and_replayed_and_secrets_are_asked_for_again() {
    let Some(folder) = project() else { return };
    let folder = folder.path();
    let out = "my $(touch Y) run's";
    let words = [
        "run",
        "--seed",
        "1",
        "--set",
        "MODE=forgetful",
        "--to-the-end",
    ];
    let words = [&words[..], &["--out", out]].concat();
    let answer = with_secrets(folder, &words).exits_with(1);
    answer.complains(&["leaky store", "variables: MODE=forgetful"]);
    let run = format!("{out}/latest");
    let text = |name: &str| text_of(&folder.join(&run), name);
    assert_eq!(
        text("nodes/n1/stdout"),
        "it's $(touch X) in mode forgetful with ${TOKEN}\n"
    );
    assert!(text("commands/1.txt").ends_with("it's $(touch X) with ${TOKEN} and ${PASSPHRASE}\n"));
    assert_eq!(text("nodes/n1/data/settings"), "${TOKEN}");
    assert!(text("history.jsonl").contains("Bearer ${TOKEN}"));
    assert!(!folder.join("X").exists() && !folder.join("Y").exists());

    let answer = testimony(folder, &["replay", &run]).exits_with(2);
    answer.complains(&["PASSPHRASE, TOKEN", "--set"]);
    let token = format!("TOKEN={TOKEN}");
    let passphrase = format!("PASSPHRASE={PASSPHRASE}");
    let words = [
        "replay",
        &run,
        "--out",
        out,
        "--set",
        &token,
        "--set",
        &passphrase,
    ];
    let answer = testimony(folder, &words).exits_with(1);
    assert!(!answer.stdout.contains(MARK) && !answer.stderr.contains(MARK));
    assert!(text("plan.toml").contains("MODE = \"forgetful\""));
    assert_no_secret_in(&folder.join(out));
}

#[cfg(slow_tests)]
#[test]
fn the_virtual_lab_keeps_secrets_out_of_its_stamp_and_the_files_that_it_carries() {
    let Some(folder) = project() else { return };
    let folder = folder.path();
    if !has_lab("virtual") {
        return;
    }
    let words = [
        "run",
        "--lab",
        "virtual",
        "--seed",
        "1",
        "--set",
        "MODE=forgetful",
    ];
    let answer = with_secrets(folder, &words).exits_with(1);
    answer.complains(&["credentials (a secret"]);
    assert!(folder.join("runs/latest/project/leaky.py").is_file());
    let answer = with_secrets(folder, &["replay", "runs/latest"]).exits_with(1);
    answer.complains(&["the same run as recorded"]);
    assert_no_secret_in(&folder.join("runs"));
}

#[cfg(slow_tests)]
#[test]
fn the_netns_lab_writes_no_secret() {
    let Some(folder) = project() else { return };
    if !has_lab("netns") {
        return;
    }
    let words = [
        "run",
        "--lab",
        "netns",
        "--set",
        "MODE=forgetful",
        "--seed",
        "1",
    ];
    with_secrets(folder.path(), &words).exits_with(1);
    let run = folder.path().join("runs/latest");
    assert_eq!(text_of(&run, "nodes/n1/data/settings"), "${TOKEN}");
    assert_no_secret_in(&folder.path().join("runs"));
}

#[cfg(slow_tests)]
#[test]
fn an_endless_body_is_given_up() {
    let Some(folder) = project() else { return };
    let folder = folder.path();
    let words = ["run", "--set", "MODE=endless", "--rate", "4", "--seed", "1"];
    let scenario = format!(
        "recovery = '1s'\nfinal_reads = '1s'\n{}",
        include_str!("leaky.toml")
    );
    file(folder, "scenario.toml", scenario);
    with_secrets(folder, &words).exits_with(4);
    assert!(text_of(folder, "runs/latest/history.jsonl").contains("more than 16 MiB"));
}

#[test]
fn a_variable_is_declared_and_set_wins_over_the_environment_and_that_over_the_default() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let scenario = "lab = 'netns'\nvariables = { a = 1, b = 1, c = true }\n\
        system.start.command = ['node', '{ip}:{port}', '{var.a}{var.b}{var.c}']\n\
        system.client.command = './client {var.a}'";
    file(folder, "scenario.toml", scenario);
    let mut run = command(folder);
    run.args(["run", "--dry-run", "--set", "a=3"])
        .envs([("a", "2"), ("b", "2")]);
    let answer = Answer::of(run.output().expect("it starts")).exits_with(0);
    answer.says(&["node 10.99.0.2:8000 '3${b}true'", "./client 3"]);
    let answer = typed(folder, "run --dry-run --set d=1").exits_with(2);
    answer.complains(&["no variable `d`", "there are a, b, c"]);
    file(folder, "scenario.toml", scenario.replace("var.c", "var.e"));
    typed(folder, "run --dry-run")
        .exits_with(2)
        .complains(&["no variable `e`"]);
}

#[test]
fn a_password_in_an_address_and_a_client_programs_error_stay_out_of_the_run() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let node = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = node.local_addr().expect("an address");
    let scenario = format!(
        "lab = 'external'\nexternal.nodes.n1 = 'http://me:zq7%40pass@{address}'\n\
         system.client.command = 'echo $N1_PASSWORD >&2; echo no $N1_PASSWORD; read line'\n\
         nemesis = 'none'"
    );
    file(folder, "scenario.toml", &scenario);
    with_secrets(folder, &["run"])
        .exits_with(4)
        .complains(&["no ${N1_PASSWORD}"]);
    assert!(
        text_of(folder, "runs/latest/plan.toml")
            .contains(&format!("me:${{N1_PASSWORD}}@{address}"))
    );
    assert_no_secret_in(&folder.join("runs"));
    typed(folder, "replay runs/latest")
        .exits_with(2)
        .complains(&["N1_PASSWORD"]);
    file(folder, "scenario.toml", scenario.replace("http:", "ftp:"));
    with_secrets(folder, &["run"])
        .exits_with(2)
        .complains(&["not a node address"]);
}
