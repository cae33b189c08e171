//! The program under test, called as a person calls it.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;
use std::time::Duration;

use prerequisites::skip_without;

/// The exit code and the output of one call of the program.
pub(crate) struct Answer {
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Calls `testimony` with these words in this folder.
pub(crate) fn testimony(folder: &Path, words: &[&str]) -> Answer {
    let output = command(folder)
        .args(words)
        .output()
        .expect("the program starts");
    let answer = Answer::of(output);
    check_length(words, &answer.stdout);
    answer
}

/// A violation takes at most 35 lines. Every test that provokes one checks this law, so that it
/// covers each kind of finding in each lab.
fn check_length(words: &[&str], stdout: &str) {
    let is_brief = matches!(words, ["run" | "replay" | "check" | "report", ..])
        && !words.iter().any(|word| matches!(*word, "--verbose" | "-v"));
    let outcomes = ["VIOLATION ", "PASS ", "BROKEN ", "UNDECIDED "];
    let is_title = |line: &&str| outcomes.iter().any(|outcome| line.starts_with(outcome));
    let is_one_report = stdout.lines().filter(is_title).count() == 1;
    if is_brief && is_one_report && stdout.starts_with(outcomes[0]) {
        assert!(stdout.lines().count() <= 35, "it is too long:\n{stdout}");
    }
}

/// Calls `testimony` with a command line, which is split at white space.
pub(crate) fn typed(folder: &Path, line: &str) -> Answer {
    testimony(folder, &Vec::from_iter(line.split_whitespace()))
}

/// Whether the lab `netns` or `virtual` works on this machine. If not, reports a skipped test.
pub(crate) fn has_lab(lab: &str) -> bool {
    // The doctor starts several other programs, which takes longer than most tests do.
    static DOCTOR: LazyLock<String> = LazyLock::new(|| {
        let folder = tempfile::tempdir().expect("a temporary folder");
        typed(folder.path(), "doctor").stdout
    });
    let works = DOCTOR.contains(&format!("The {lab} lab works here."));
    if !works {
        skip_without("namespaces", &DOCTOR);
    }
    works
}

/// The text of a file.
#[track_caller]
pub(crate) fn text_of(folder: &Path, name: &str) -> String {
    std::fs::read_to_string(folder.join(name)).expect("the file is there")
}

/// The `PATH` with the interpreter's own folder in front, if `python3` is a version manager's
/// script. That script takes longer than most of the tests' programs do.
#[expect(clippy::disallowed_methods, reason = "only Python knows where it is")]
static PATH_WITH_PYTHON: LazyLock<Option<OsString>> = LazyLock::new(|| {
    let words = ["-c", "import sys; print(sys.executable)"];
    let said = Command::new("python3").args(words).output().ok()?.stdout;
    let own = Path::new(str::from_utf8(&said).ok()?.trim())
        .parent()?
        .to_owned();
    let others = Vec::from_iter(env::split_paths(&env::var_os("PATH")?));
    if others.contains(&own) {
        return None;
    }
    env::join_paths([own].into_iter().chain(others)).ok()
});

/// The program, to be called in this folder, without the variables of a CI system.
pub(crate) fn command(folder: &Path) -> Command {
    command_for(env!("CARGO_BIN_EXE_testimony"), folder)
}

/// Runs a line of the shell in this folder. `testimony` in that line is the program.
pub(crate) fn in_shell(folder: &Path, line: &str) -> Answer {
    let script = format!("PATH=$(dirname \"$0\"):$PATH; {line}");
    let mut shell = command_for("sh", folder);
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_testimony")]);
    Answer::of(shell.output().expect("a shell"))
}

#[expect(
    clippy::disallowed_methods,
    reason = "the tests call the program as a person does"
)]
fn command_for(program: &str, folder: &Path) -> Command {
    let mut command = Command::new(program);
    command
        .current_dir(folder)
        .envs(PATH_WITH_PYTHON.iter().map(|path| ("PATH", path)))
        .env(
            "PYTHONPATH",
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/python"),
        )
        .env_remove("GITHUB_ACTIONS")
        .env_remove("GITHUB_STEP_SUMMARY");
    command
}

/// Writes a file into the folder, and returns its path.
pub(crate) fn file(folder: &Path, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
    let path = folder.join(name);
    std::fs::write(&path, content).expect("the file can be written");
    path
}

/// Polls until the condition holds, and fails after about a minute.
pub(crate) fn wait_for(what: &str, mut condition: impl FnMut() -> bool) {
    let looks = 6_000;
    for _ in 0..looks {
        if condition() {
            return;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("{what} did not come within a minute");
}

impl Answer {
    pub(crate) fn of(output: Output) -> Self {
        Answer {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8(output.stdout).expect("stdout is UTF-8"),
            stderr: String::from_utf8(output.stderr).expect("stderr is UTF-8"),
        }
    }

    /// Fails with everything that was said, unless the exit code is this one.
    #[track_caller]
    pub(crate) fn exits_with(self, code: i32) -> Self {
        let Answer {
            code: actual,
            stdout,
            stderr,
        } = &self;
        assert_eq!(*actual, code, "stdout:\n{stdout}\nstderr:\n{stderr}");
        self
    }

    /// Fails unless stdout has each of these parts, wherever its lines are broken.
    #[track_caller]
    pub(crate) fn says(self, parts: &[&str]) -> Self {
        let said = self.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
        for part in parts {
            assert!(said.contains(part), "{part:?} is not in:\n{}", self.stdout);
        }
        self
    }

    /// Fails unless stderr has each of these parts, and no panic.
    #[track_caller]
    pub(crate) fn complains(self, parts: &[&str]) -> Self {
        for part in parts {
            assert!(
                self.stderr.contains(part),
                "{part:?} is not in {:?}",
                self.stderr
            );
        }
        assert!(!self.stderr.contains("panicked"), "{}", self.stderr);
        self
    }
}
