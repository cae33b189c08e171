//! Values from the environment and private files reach no output, although nothing declares them.

use std::fs;
use std::io::Read;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use flate2::read::GzDecoder;
use prerequisites::skip_without;
use tempfile::TempDir;

use crate::program::{Answer, command, file, has_lab, text_of, typed};

/// Every secret of these tests is made up, and has this in it.
const MARK: &str = "MadeUp";
pub(crate) const ENVIRONMENT: [(&str, &str); 3] = [
    ("DB_PASSWORD", "MadeUp/pass&word"),
    ("API_TOKEN", "MadeUp-token-7"),
    ("ENGINE", "btree"),
];
const PRIVATE_FILES: [&str; 5] = [
    ".env",
    "closed.key",
    "open.pem",
    "private/login.json",
    "settings.ini",
];

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("its mode can be set");
}

fn has_python() -> bool {
    let has_python = Path::new("/usr/bin/python3").exists();
    if !has_python {
        skip_without("python3", "the server is in Python");
    }
    has_python
}

fn project() -> Option<TempDir> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    lay_project(folder.path()).map(|()| folder)
}

/// Writes a server and its private files into a folder, if the machine can run it.
pub(crate) fn lay_project(at: &Path) -> Option<()> {
    if !has_python() || !has_lab("virtual") {
        return None;
    }
    let key = format!("-----BEGIN PRIVATE KEY-----\n{}\n", MARK.repeat(10));
    fs::create_dir(at.join("private")).expect("a folder");
    set_mode(&at.join("private"), 0o700);
    for (name, text, mode) in [
        (
            "scenario.toml",
            include_str!("privacy/scenario.toml"),
            0o644,
        ),
        ("server.py", include_str!("privacy/server.py"), 0o644),
        ("schema.sql", "CREATE INDEX USING btree", 0o644),
        (".env", "TOKEN=MadeUp", 0o644),
        ("closed.key", MARK, 0o600),
        ("private/login.json", MARK, 0o644),
        ("open.pem", &key, 0o644),
        ("settings.ini", ENVIRONMENT[0].1, 0o644),
    ] {
        set_mode(&file(at, name, text), mode);
    }
    symlink(".env", at.join("link")).expect("a link");
    Some(())
}

/// Calls the program with the secrets in its environment, and looks for them in what it prints.
#[track_caller]
fn with_secrets(folder: &Path, line: &str) -> Answer {
    let mut command = command(folder);
    command.envs(ENVIRONMENT).args(line.split_whitespace());
    let answer = Answer::of(command.output().expect("it starts"));
    let said = format!("{}{}", answer.stdout, answer.stderr);
    assert!(!has_secret(said.as_bytes()), "{said}");
    answer
}

/// Whether the bytes have a secret, also in gzip, zstd or base64, and in these within each other.
fn has_secret(bytes: &[u8]) -> bool {
    if memchr::memmem::find(bytes, MARK.as_bytes()).is_some() {
        return true;
    }
    let mut unpacked = Vec::new();
    let _ = match ruzstd::decoding::StreamingDecoder::new(bytes) {
        Ok(mut zstd) => zstd.read_to_end(&mut unpacked),
        Err(_) => GzDecoder::new(bytes).read_to_end(&mut unpacked),
    };
    if !unpacked.is_empty() {
        return has_secret(&unpacked);
    }

    let words = bytes.split(|byte| !byte.is_ascii_alphanumeric() && !b"+/".contains(byte));
    for word in words.filter(|word| word.len() >= 12) {
        for start in 0..4 {
            let whole = &word[start..][..(word.len() - start) / 4 * 4];
            if has_secret(&STANDARD_NO_PAD.decode(whole).expect("base64")) {
                return true;
            }
        }
    }
    false
}

#[track_caller]
pub(crate) fn assert_no_secret_in(path: &Path) {
    assert!(!path.to_string_lossy().contains(MARK), "{}", path.display());
    if path.is_dir() {
        for entry in fs::read_dir(path).expect("a folder").flatten() {
            assert_no_secret_in(&entry.path());
        }
    } else {
        let bytes = fs::read(path).expect("a file");
        assert!(!has_secret(&bytes), "{} has a secret", path.display());
    }
}

#[test]
fn the_search_finds_a_secret_in_base64_in_gzip() {
    let encoded = STANDARD_NO_PAD.encode(format!("user:{MARK}-token"));
    let mut packed = Vec::new();
    let mut gzip = flate2::read::GzEncoder::new(encoded.as_bytes(), flate2::Compression::best());
    gzip.read_to_end(&mut packed).unwrap();
    assert!(has_secret(STANDARD_NO_PAD.encode(packed).as_bytes()));
}

#[test]
fn no_secret_gets_from_a_run_into_its_regression_its_pack_or_a_job() {
    let Some(folder) = project() else { return };
    let at = folder.path();
    let red = with_secrets(at, "run --seed 1 --verbose --junit runs/junit.xml").exits_with(1);
    red.complains(&PRIVATE_FILES);
    let log = text_of(at, "runs/latest/nodes/n1/stdout");
    assert!(log.contains("engine ${ENGINE} has a subtree and a btree_map"));
    assert!(text_of(at, "runs/latest/history.jsonl").contains("token=${API_TOKEN}"));
    let replayed = with_secrets(at, "replay runs/latest --json").exits_with(1);
    replayed.complains(&["the same run as recorded, byte for byte\n"]);

    let packed = with_secrets(at, "pack runs/latest --output red.tar.gz").exits_with(0);
    let listed = "from your project: schema.sql from your project: server.py left out";
    packed.says(&[listed]).says(&PRIVATE_FILES);
    #[cfg(slow_tests)]
    with_secrets(at, "shrink runs/latest").says(&["tries in"]);
    with_secrets(at, "confirm runs/latest --for 1s --jobs 2").says(&["CONFIRMED"]);
    let kept = with_secrets(at, "keep runs/latest").exits_with(0);
    kept.says(&["API_TOKEN, DB_PASSWORD, ENGINE", "--set NAME=VALUE records"]);
    for engine in ["kubernetes", "slurm"] {
        let line = format!("campaign --on {engine} --shards 2 --print -- hunt --for 1m");
        let job = with_secrets(at, &line).exits_with(0);
        job.says(&["--needs=API_TOKEN", "--needs=ENGINE"]);
    }

    // With the default engine, each of these would pass.
    for line in [
        "replay runs/latest",
        "confirm runs/latest --fixed",
        "run",
        "hunt",
    ] {
        let mut lacking = command(at);
        lacking.envs(ENVIRONMENT).env_remove("ENGINE");
        let answer = Answer::of(lacking.args(line.split(' ')).output().unwrap());
        answer
            .exits_with(2)
            .complains(&["variable ENGINE:", "export"]);
    }
    let shard = typed(at, "__shard --shard=1/2 --needs=ENGINE -- run --seeds 2");
    shard.exits_with(2).says(&["lacks ENGINE"]);
    let tried = with_secrets(at, "run --seed 2").exits_with(1);
    tried.complains(&["is red again"]);

    let elsewhere = tempfile::tempdir().unwrap();
    fs::copy(at.join("red.tar.gz"), elsewhere.path().join("red.tar.gz")).unwrap();
    let replayed = with_secrets(elsewhere.path(), "replay red.tar.gz").exits_with(1);
    replayed.complains(&[
        "lacks: .env, closed.key, ",
        "open.pem, private/login.json, settings",
    ]);

    assert_no_secret_in(elsewhere.path());
    for written in ["runs", "red.tar.gz", "testimony-regressions"] {
        assert_no_secret_in(&at.join(written));
    }
}

#[test]
fn a_pack_lacks_the_private_files_that_a_runs_folder_has() {
    let Some(folder) = project() else { return };
    let at = folder.path();
    with_secrets(at, "run --seed 1").exits_with(1);

    // Before 0.1.7, a run had copies of them in open folders, and their hashes in its plan.
    let copies = at.join("runs/latest/project");
    fs::create_dir(copies.join("private")).unwrap();
    for name in [".env", "closed.key", "open.pem", "private/login.json"] {
        fs::copy(at.join(name), copies.join(name)).unwrap();
    }
    let plan = text_of(at, "runs/latest/plan.toml").replace("\"secret\"", "\"0123456789abcdef\"");
    let plan = plan + "\n[system.connection]\nidentity = 'schema.sql'\n";
    set_mode(&file(at, "runs/latest/plan.toml", plan), 0o644);

    let packed = typed(&at.join("runs"), "pack latest --output red.tar.gz").exits_with(0);
    packed.says(&[
        "from your project: server.py",
        "private: project/private/login.json",
        "private: project/schema.sql",
    ]);
    assert_no_secret_in(&at.join("runs/red.tar.gz"));
}

#[test]
fn a_plan_records_what_set_gives_and_what_the_scenario_contains() {
    let Some(folder) = project() else { return };
    let at = folder.path();
    let mut run = command(at);
    run.envs(ENVIRONMENT).env("DB_PASSWORD", "none");
    run.args("run --seed 1 --set ENGINE=btree".split(' '));
    Answer::of(run.output().unwrap()).exits_with(1);
    let plan = text_of(at, "runs/latest/plan.toml");
    assert!(
        plan.contains("DB_PASSWORD = \"none\"\nENGINE = \"btree\""),
        "{plan}"
    );
    assert!(
        plan.contains("from_environment = [\"API_TOKEN\"]"),
        "{plan}"
    );
}

/// Runs a workload program in shell under a `value` that its output has in another meaning.
fn run_workload(value: &str, more: &str, script: &str) -> Answer {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    let scenario = format!(
        "nodes = 1\nnemesis = 'none'\nwarm_up = '0s'\ntime = '200ms'\nvariables.V = ''\n{more}\n\
         system.start.command = ['sh', 'node.sh', '{{port}}']\n\
         system.workload = {{ command = 'sh workload.sh', model = 'register' }}"
    );
    file(at, "scenario.toml", scenario);
    let serve = "exec /usr/bin/python3 -m http.server -b 127.0.0.1 $1";
    file(at, "node.sh", format!("{script}\n{serve}"));
    file(at, "workload.sh", include_str!("privacy/workload.sh"));
    let mut run = command(at);
    run.env("V", value).args(["run", "--lab", "process"]);
    let answer = Answer::of(run.output().expect("it starts"));
    let plan = text_of(at, "runs/latest/plan.toml");
    assert!(plan.contains("from_environment = [\"V\"]"), "{plan}");
    answer
}

#[test]
fn a_variable_that_only_a_command_names_is_a_secret_or_is_recorded() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    let scenario = "nodes = 1\n\
        system.http.read = { path = '/{key}', value = 'body', ok = 200 }\n\
        system.http.write = { method = 'PUT', path = '/{key}?{value}', ok = 200 }\n\
        system.start.command = \
        ['sh', '-c', 'echo $API_TOKEN $HOME ${STORE:-a} ${MODE:-safe} or fast {port} >&2; exit 1']";
    file(at, "scenario.toml", scenario);
    let mut run = command(at);
    run.envs(ENVIRONMENT).env("MODE", "fast").env("HOME", at);
    // A path chooses what is tested as any other value does.
    run.env("STORE", "/bin");
    let answer = Answer::of(run.args(["run", "--lab", "process"]).output().unwrap());
    answer.exits_with(4).complains(&["${API_TOKEN} /"]);
    let plan = text_of(at, "runs/latest/plan.toml");
    assert!(
        plan.contains("from_environment = [\"API_TOKEN\", \"STORE\"]"),
        "{plan}"
    );
    assert!(plan.contains("[variables]\nMODE = \"fast\"\n"), "{plan}");
    assert_no_secret_in(&at.join("runs"));
}

#[test]
fn no_value_of_the_environment_changes_a_verdict() {
    if !has_python() {
        return;
    }
    for value in ["x", "invoke", "1000000", "always", "message"] {
        run_workload(value, "", "").exits_with(0);
    }
    let forbidden = "findings.log = ['(?i)error']";
    run_workload("ERROR", forbidden, "echo ERROR: a lost page").exits_with(1);
    let panics = "findings.panic = 'finding'";
    run_workload("fatal", panics, "echo fatal error: a nil map").exits_with(1);
}
