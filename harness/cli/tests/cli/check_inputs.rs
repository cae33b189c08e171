//! `testimony check` on foreign formats, given as a path, on standard input or compressed.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use testimony_history::Model;

use crate::check_foreign_files::{check, table};
use crate::program::{Answer, command, file, testimony, typed};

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

#[test]
fn a_code_page_is_refused_with_its_line_until_an_option_or_a_reading_names_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let rows = b"client,op,value,start,end,ok\r0,write,caf\xe9,1,2,true\r\
                 0,write,caf\xe8,3,4,true\r0,read,caf\xe9,5,6,true\r";
    let packed = zstd::encode_all(&rows[..], 0).expect("writing to memory cannot fail");
    file(folder, "h.csv", rows);
    file(folder, "h.csv.zst", packed);
    file(folder, "reading.toml", "encoding = \"latin1\"");

    for line in [
        "check h.csv",
        "check h.csv --print-reading",
        "convert h.csv - --to jsonl",
    ] {
        typed(folder, line)
            .exits_with(2)
            .complains(&["line 2, column 12", "--encoding LABEL"]);
    }
    for line in [
        "check h.csv --encoding windows-1252",
        "check h.csv.zst --encoding windows-1252",
        "check h.csv --reading reading.toml",
    ] {
        typed(folder, &format!("{line} --initial null"))
            .exits_with(1)
            .says(&["café", "cafè"]);
    }
    typed(folder, "check h.csv --encoding latin1 --print-reading")
        .exits_with(0)
        .says(&["encoding = \"windows-1252\"", "0,read,café,5,6,true"]);
    typed(folder, "convert h.csv - --to jsonl --encoding latin1")
        .exits_with(0)
        .says(&["cafè"]);
    typed(folder, "check h.csv --encoding klingon")
        .exits_with(2)
        .complains(&["no encoding is called \"klingon\""]);
}

#[test]
fn a_history_is_followed_in_its_encoding() {
    // In UTF-16, one byte of 上 is that of a newline.
    let text = r#"{"testimony":1,"model":"register"}
{"process":0,"type":"invoke","f":"write","value":"上"}
{"process":0,"type":"ok","f":"write"}
{"process":0,"type":"invoke","f":"read"}
{"process":0,"type":"ok","f":"read","value":"下"}
"#;
    let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    file(folder, "marked", [b"\xff\xfe", &wide[..]].concat());
    file(folder, "unmarked", &wide);
    file(folder, "invalid", b"{\"testimony\":1,\"run\":\"\xe9\"}\n");

    let follow = |input| {
        typed(
            folder,
            &format!("check --follow --until-quiet 10ms {input}"),
        )
    };
    for input in ["marked", "unmarked --encoding utf-16le"] {
        follow(input).exits_with(1).says(&["下"]);
    }
    follow("invalid")
        .exits_with(2)
        .complains(&["line 1", "--encoding LABEL"]);
    assert_eq!(
        piped(folder, &[b"\xff\xfe", &wide[..]].concat(), "register"),
        1
    );
}
