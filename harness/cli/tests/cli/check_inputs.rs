//! `testimony check` on foreign formats, given as a path, on standard input or compressed.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use testimony_history::Model;

use crate::check_foreign_files::{check, table};
use crate::program::{Answer, command, file, testimony};

/// The histories of the corpus that are not in our own format, with the exit code of each.
fn foreign() -> Vec<(PathBuf, i32)> {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories/corpus");
    let files = |folder: &str, code: i32| {
        let entries = fs::read_dir(corpus.join(folder)).expect("a folder of the corpus");
        let paths = entries.map(|entry| entry.expect("an entry").path());
        let foreign = |path: &PathBuf| {
            let name = path.to_string_lossy();
            !name.ends_with(".jsonl") || name.contains("utf16") || name.contains("without-a-header")
        };
        paths
            .filter(foreign)
            .map(move |path| (path, code))
            .collect()
    };
    let both: [Vec<(PathBuf, i32)>; 2] = [files("linearizable", 0), files("illegal", 1)];
    both.concat()
}

/// The model that the name of a file begins with.
fn model(path: &Path) -> &'static str {
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .expect("a name");
    let models = Model::all().iter().map(|model| model.name());
    let mut named = models.filter(|model| name.starts_with(&format!("{model}-")));
    named.next().expect("a model")
}

/// The exit code for a file that is given on standard input.
fn piped(folder: &Path, bytes: &[u8], model: &str) -> i32 {
    let mut child = command(folder)
        .args(["check", "-", "--model", model])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the program starts");
    let mut stdin = child.stdin.take().expect("a pipe");
    stdin.write_all(bytes).expect("the program reads it all");
    drop(stdin);
    Answer::of(child.wait_with_output().expect("it ends")).code
}

#[test]
fn each_is_judged_the_same_as_a_path_as_standard_input_and_packed() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let files = foreign();
    assert!(files.len() > 12);
    for (path, code) in files {
        let bytes = fs::read(&path).expect("a file of the corpus");
        let model = model(&path);
        let name = path.to_string_lossy();
        let judged = testimony(folder.path(), &["check", &name, "--model", model]).code;
        // If a file does not state its initial values, another start may explain an illegal
        // history, which is then undecided. So is a pass that rests on what a failed cas compared.
        let is_in_doubt = code == 1 || name.contains("version-was-compared");
        assert!(
            judged == code || (judged == 3 && is_in_doubt),
            "{name}: {judged}"
        );
        let packed = zstd::encode_all(&bytes[..], 0).expect("writing to memory cannot fail");
        file(folder.path(), "packed", packed);
        testimony(folder.path(), &["check", "packed", "--model", model]).exits_with(judged);
        assert_eq!(piped(folder.path(), &bytes, model), judged, "{name}");
    }
}

#[test]
fn our_own_table_is_judged_as_what_it_was_made_of() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (path, code) in foreign() {
        let name = path.to_string_lossy();
        if !name.contains("operations.json") {
            continue;
        }
        testimony(folder.path(), &["convert", &name, "table.csv", "--force"]).exits_with(0);
        testimony(folder.path(), &["check", "table.csv", "--model", "kv"]).exits_with(code);
    }
}

#[test]
fn a_pass_holds_with_the_likely_keys() {
    let log = |name: &str, [first, second, read]: [&str; 3]| {
        let rows = format!("0,PUT,{first},4,200 1,PUT,{second},5,200 0,GET,{read},5,200");
        table(
            &format!("client,method,{name},body,status"),
            &Vec::from_iter(rows.split(' ')),
        )
    };
    let advised = "--columns argument=body";
    for (name, keys, code, said) in [
        ("request_path", ["/a", "/b", "/a"], 3, "key=request_path"),
        ("path", ["/a", "/b", "/b"], 0, "PASS"),
        ("item_id", ["a", "b", "a"], 3, "key=item_id"),
        ("colour", ["a", "b", "a"], 0, "PASS"),
        ("path", ["/put", "/put", "/get"], 0, "PASS"),
        ("url", ["http://m/a", "http://n/a", "http://m/a"], 0, "PASS"),
        (
            "url",
            ["http://m/a", "http://m/b", "http://n/a"],
            2,
            "convert",
        ),
    ] {
        check(&log(name, keys), advised, code, &[said]);
    }
    let rows = ["0,put,1,4,ok", r#"1,get,"[1,2]","[4,null]",ok"#];
    check(
        &table("client,op,key,value,status", &rows),
        "",
        2,
        &["several values"],
    );
}

#[test]
fn edn_of_whole_operations_gets_a_draft_and_a_way_out() {
    let text = "[{:worker 0 :op :put :value 1 :start 3 :end 5}]";
    check(text, "", 2, &["same maps as JSON", "manual recording"]);
    check(
        text,
        "--print-reading",
        0,
        &["as JSON first", "fields.client = \"worker\""],
    );
}

#[test]
fn our_own_times_may_be_below_zero() {
    let history = |first: i64, read: u8| {
        let events = [
            ("invoke", "write", 1),
            ("ok", "write", 1),
            ("invoke", "read", 0),
            ("ok", "read", read),
        ];
        let lines = (0..).zip(events).map(|(at, (kind, f, value))| {
            let time = first + at * 1_000_000_000;
            format!(r#"{{"process":0,"type":"{kind}","f":"{f}","value":{value},"time":{time}}}"#)
                + "\n"
        });
        "{\"testimony\":1,\"model\":\"register\"}\n".to_owned() + &lines.collect::<String>()
    };
    for first in [-1, -2_500_000_000, i64::MIN] {
        for options in ["", "--follow --until-quiet 10ms"] {
            check(&history(first, 1), options, 0, &[]);
            check(&history(first, 2), options, 1, &["2.000"]);
        }
    }
}
