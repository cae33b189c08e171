//! The matrix with a script in place of `testimony`.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use anyhow::Result;
use clap::Parser;

use super::matrix::Matrix;

/// Takes `run EXIT_CODE HISTORY ... --out OUT` and `replay FOLDER ... --out OUT`.
const PROGRAM: &str = r#"#!/bin/sh
for out; do :; done
mkdir -p "$out/run" && ln -s run "$out/latest"
if [ "$1" = replay ]; then
  cp "$2"/* "$out/run" && cd "$out/run"
  [ "$(cat history)" != unsteady ] || date >history.jsonl
  exit "$(cat code)"
fi
cd "$out/run"
echo "$2" >code; echo "$3" >history; echo '{"finding":"'$3'"}' >verdict.json
write='{"type":"ok","f":"write","time":1}' read='{"type":"ok","f":"read","time":90000000000}'
loss='{"type":"info","f":"power-loss-all","state":"start","time":1}' kind=power-loss-all
case $3 in
  updates) printf '%s\n' "$write" "$loss" "$read" "$loss" "$write" "$loss" ;;
  reads) printf '%s\n' "$read" "$loss" ;;
  old) echo "the server lacks the setting" >&2 ;;
  instant) kind=kill-one; echo '{"time":0}' ;;
  *) kind=kill-one; printf '%s\n' "$write" "$read" ;;
esac >history.jsonl
printf '[virtual]\ninterleaving = 7\n[[injections]]\nkind = "%s"\n' $kind >plan.toml
exit "$2"
"#;

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    matrix: Matrix,
}

/// The column "came" of each row, and the number of wrong runs.
fn matrix(table: &str, options: &[&str]) -> Result<(Vec<String>, usize)> {
    let folder = tempfile::tempdir()?;
    let [program, rows, out] = ["testimony", "table", "out"].map(|name| folder.path().join(name));
    fs::write(&rows, table)?;
    // Another test may fork while this process has a file open for writing, and Linux then refuses
    // to start that file. So `cp` writes the program.
    let source = folder.path().join("source");
    fs::write(&source, PROGRAM)?;
    crate::toolbox::command("cp")
        .args([&source, &program])
        .status()?;
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755))?;
    let [rows, out] = [rows, out].map(|path| path.display().to_string());
    let words = ["matrix", "--seeds", "2", "--table", &rows, "--out", &out];
    let arguments = Arguments::try_parse_from(words.iter().chain(options))?;
    let (table, wrong) = arguments.matrix.run_with(&program)?;
    let came = table
        .lines()
        .skip(1)
        .filter_map(|row| row.split('|').nth(1));
    Ok((came.map(|cell| cell.trim().to_owned()).collect(), wrong))
}

#[test]
fn every_run_that_misses_its_verdict_is_counted() {
    let table = "# a comment\n\npass | 0 plain |\npass | 3 plain |\nviolation | 1 plain |
violation | 1 unavailable |\nviolation | 2 plain |\nviolation | 2 old |";
    let (came, wrong) = matrix(table, &[]).unwrap();
    let expected = [
        "pass,pass",
        "undecided,undecided",
        "violation,violation",
        "unavailable,unavailable",
        "not run,not run",
        "skipped: the server is too old",
    ];
    assert_eq!(came, expected);
    assert_eq!(wrong, 6);
}

#[test]
fn a_pass_under_power_losses_needs_enough_losses_after_an_update() {
    let (came, wrong) = matrix("pass | 0 updates\npass | 0 reads", &["--losses", "7"]).unwrap();
    assert_eq!(
        came,
        ["pass,pass,pass,pass", "nothing to lose,nothing to lose"]
    );
    assert_eq!(wrong, 2);
}

#[test]
fn a_word_selects_rows_and_running_none_is_an_error() {
    let table = "pass | 0 plain --clients 10\npass | 4 plain\npass | 2 old";
    assert_eq!(
        matrix(table, &["--clients 10"]).unwrap(),
        (vec!["pass,pass".to_owned()], 0)
    );
    for word in ["etcd", "old"] {
        let error = matrix(table, &[word]).unwrap_err().to_string();
        assert!(error.ends_with("nothing was run"), "{error}");
    }
    assert!(matrix(table, &["--seeds", "0"]).is_err());
    assert!(matrix("pass 0 plain", &[]).is_err());
}

#[test]
fn a_claim_fails_on_another_exit_code_a_replay_that_differs_or_a_slow_run() {
    let table = "equal | 0 plain\nequal | 0 unsteady\nrace | 1 plain\nrace | 0 plain
fast | 0 plain\nfast | 0 instant";
    let (came, wrong) = matrix(table, &["--replays", "2"]).unwrap();
    let expected = [
        "2 of 2 replays equal",
        "0 of 2 replays equal",
        "interleaving 7, 2 of 2 replays equal",
        "exit code 0",
    ];
    assert_eq!(came[..4], expected);
    assert!(came[4].starts_with("90.0 virtual s in "), "{came:?}");
    assert_eq!(came[5].matches("virtual").count(), 3);
    assert_eq!(wrong, 3);
}
