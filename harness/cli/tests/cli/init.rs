//! What `init` writes beside a scenario: the JSON schema, and the client's package.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use prerequisites::skip_without;
use testimony_engine::Scenario;

use crate::example::{PYTHON, has_python};
use crate::program::{Answer, file, text_of, typed};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Prints a line for each file that the schema rejects.
const VALIDATOR: &str = "
import json, jsonschema, sys, tomllib
schema = json.load(open('scenario.schema.json'))
jsonschema.Draft7Validator.check_schema(schema)
validator = jsonschema.Draft7Validator(schema)
for path in sys.argv[1:]:
    error = next(validator.iter_errors(tomllib.load(open(path, 'rb'))), None)
    if error:
        print(path, list(error.path), error.message)
";

#[expect(
    clippy::disallowed_methods,
    reason = "the validator and the client are in Python"
)]
fn python(program: &str, folder: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(folder);
    command
}

/// The validator's line about each file that it rejects. Without the validator, reports a skip.
fn rejections(folder: &Path, files: &[PathBuf]) -> Option<String> {
    let has_validator = |program: &&str| {
        let import = python(program, folder)
            .args(["-c", "import jsonschema, tomllib"])
            .output();
        import.is_ok_and(|import| import.status.success())
    };
    let Some(program) = [PYTHON, "python3"].into_iter().find(has_validator) else {
        skip_without(
            "jsonschema",
            "the validator needs Python 3.11 with jsonschema",
        );
        return None;
    };
    let output = python(program, folder)
        .args(["-c", VALIDATOR])
        .args(files)
        .output();
    Some(
        Answer::of(output.expect("Python starts"))
            .exits_with(0)
            .stdout,
    )
}

/// The TOML files below a folder, and the blocks of TOML in its pages.
fn toml_texts(folder: &Path) -> Vec<String> {
    let mut texts = Vec::new();
    for entry in fs::read_dir(folder).expect("the folder can be listed") {
        let path = entry.expect("the folder can be listed").path();
        if path.is_symlink()
            || ["target", "runs", ".git"]
                .iter()
                .any(|name| path.ends_with(name))
        {
            continue;
        }
        let extension = path.extension().unwrap_or_default();
        if path.is_dir() {
            texts.extend(toml_texts(&path));
        } else if extension == "toml" {
            texts.push(fs::read_to_string(path).expect("the file is text"));
        } else if extension == "md" {
            let page = fs::read_to_string(path).expect("the page is text");
            let blocks = page
                .split("```")
                .filter_map(|block| block.strip_prefix("toml")?.split_once('\n'));
            texts.extend(blocks.map(|(_, text)| text.to_owned()));
        }
    }
    texts
}

#[test]
fn the_schema_accepts_what_init_writes_and_every_scenario_of_the_repository() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    // `--from` needs Compose, so its template stands for it.
    let mut files = vec![Path::new(ROOT).join("harness/cli/src/commands/init/compose.toml")];
    for target in ["own", "client", "external", "raft"] {
        typed(folder, &format!("init {target}.toml --target {target}")).exits_with(0);
        files.push(format!("{target}.toml").into());
    }
    for text in toml_texts(Path::new(ROOT)) {
        if Scenario::from_toml(&text).is_ok() {
            files.push(file(folder, &format!("{}.toml", files.len()), text));
        }
    }
    assert!(files.len() > 80, "{}", files.len());

    let Some(rejected) = rejections(folder, &files) else {
        return;
    };
    assert_eq!(rejected, "");
}

#[test]
fn the_schema_rejects_a_misspelt_key_and_a_wrong_value() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    typed(folder, "init").exits_with(0);
    let mut files = Vec::new();
    for text in [
        "nodse = 3",
        "nodes = 'three'",
        "lab = 'virtaul'",
        "nemesis.knds = ['halves']",
        "system.start.comand = ['./server']",
        "system.http.raed.path = '/{key}'",
        "system.http.read.ok = { staus = 200 }",
        "system.roles.witness.client = false",
        "triggers = [{ on = 'send', strike = 'kill', precent = 5 }]",
    ] {
        files.push(file(folder, &format!("{}.toml", files.len()), text));
    }

    let Some(rejected) = rejections(folder, &files) else {
        return;
    };
    assert_eq!(rejected.lines().count(), files.len(), "{rejected}");
}

#[test]
fn the_schema_lies_where_the_scenario_says_and_replaces_no_file() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    typed(folder, "init ci/one.toml").exits_with(0);
    assert!(text_of(folder, "ci/one.toml").starts_with("#:schema ./scenario.schema.json\n"));
    assert!(text_of(folder, "ci/scenario.schema.json").contains("\"$schema\""));

    file(folder, "ci/scenario.schema.json", "mine");
    typed(folder, "init ci/two.toml").exits_with(0);
    assert_eq!(text_of(folder, "ci/scenario.schema.json"), "mine");
}

#[test]
fn the_client_gets_its_whole_package_and_needs_no_other() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    typed(folder, "init --target client").exits_with(0);
    for entry in fs::read_dir(Path::new(ROOT).join("clients/python/testimony_client")).unwrap() {
        let entry = entry.unwrap();
        if entry.path().is_file() {
            let copy = format!("testimony_client/{}", entry.file_name().display());
            assert_eq!(
                text_of(folder, &copy),
                fs::read_to_string(entry.path()).unwrap()
            );
        }
    }

    if !has_python() {
        return skip_without("python3", "the client is in Python");
    }
    let call = r#"{"id":0,"f":"init","protocol":1,"workload":"kv","clients":1,"timeout_ms":1000}"#;
    let input = fs::File::open(file(folder, "input", call)).unwrap();
    // These options hide `PYTHONPATH` and all installed packages.
    let output = python("python3", folder)
        .args(["-E", "-S", "client.py"])
        .stdin(input)
        .output();
    Answer::of(output.unwrap())
        .exits_with(0)
        .says(&[r#"["read", "write"]"#]);
}
