//! Where a pipeline works: a repository, and the programs that stand for the real ones.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// A fake `cargo` that only records the build. It refuses one without `--all-features`.
const CARGO: &str = r#"#!/bin/sh
case "$*" in *--all-features*) ;; *) exit 9 ;; esac
while [ "$1" != --root ]; do shift; done
mkdir -p "$2/bin"
cp "$PLACE/programs/testimony" "$2/bin/"
printf %s "$RUSTUP_TOOLCHAIN" >"$PLACE/toolchain"
echo built >>"$PLACE/calls"
"#;

/// A fake `git`, whose `ls-remote` prints the file `tip`.
const GIT: &str = r#"#!/bin/sh
case $1 in
  ls-remote) cat "$PLACE/tip" ;;
  clone) mkdir "$3" ;;
esac
"#;

/// A fake `testimony`. It records its arguments, and runs the script `leaves`, if there is one, in
/// the folder of the runs. Its packs hold only the name of their run.
const TESTIMONY: &str = r#"#!/bin/sh
if [ "$1" = pack ]; then
  echo "$2" >"$4"
elif [ "$1" != --version ]; then
  echo "$*" >>"$PLACE/calls"
  [ ! -f "$PLACE/leaves" ] || (until [ "$1" = --out ]; do shift; done; cd "$2" && . "$PLACE/leaves")
  exit "$VERDICT"
fi
"#;

const RELEASE: &str = r#"
cd "$PLACE"
mkdir -p action/dist owner/repo/releases/download
for name in testimony-{x86_64,aarch64}-{unknown-linux-gnu,apple-darwin}; do
  cp -R programs "$name"
  tar -czf "action/dist/$name.tar.gz" "$name"
done
GITHUB_REPOSITORY=owner/repo action/ci/release/seal
mv action/dist owner/repo/releases/download/v1.2.3
cd owner/repo/releases/download/v1.2.3
"#;

pub(crate) struct Workplace {
    folder: tempfile::TempDir,
}

/// How a piece of shell ended, and what it said.
pub(crate) struct Ended {
    pub(crate) code: i32,
    pub(crate) said: String,
}

impl Workplace {
    /// A temporary folder with the fake programs, and a repository that has a scenario and a node.
    pub(crate) fn new() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let place = Workplace { folder };
        for (name, text) in [("cargo", CARGO), ("git", GIT), ("testimony", TESTIMONY)] {
            place.install(name, text);
        }
        place.write("repository/ci/scenario.toml", "nodes = 3\n");
        place.write("repository/node.py", "");
        place.write("calls", "");
        place.lay_sources();
        place
    }

    /// Puts a script in the place of a program.
    pub(crate) fn install(&self, name: &str, text: &str) {
        let path = self.write(&format!("programs/{name}"), text);
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("it is ours");
    }

    /// Sources of Testimony 1.2.3, of which only the scripts are the real ones.
    fn lay_sources(&self) {
        self.write("action/Cargo.toml", "version = \"1.2.3\"\n");
        for name in [
            "Cargo.lock",
            "checker/a",
            "ci/docs/a",
            "docs/a",
            "harness/cli/main.rs",
            "histories/a",
            "targets/a",
            "ci/github/a",
            "ci/release/a",
        ] {
            self.write(&format!("action/{name}"), "");
        }
        for script in ["fingerprint", "install.sh", "seal", "version"] {
            let name = format!("release/{script}");
            std::os::unix::fs::symlink(in_ci(&name), self.path("action/ci").join(name))
                .expect("it can be linked");
        }
    }

    /// Publishes a release of these sources, and runs the script `then` beside its archives.
    pub(crate) fn release(&self, then: &str) {
        let ended = self.shell(&["bash", "-e"], &[RELEASE, then].concat(), &[]);
        assert_eq!(ended.code, 0, "{}", ended.said);
    }

    /// The address of the server on which `owner/repo` publishes its releases.
    pub(crate) fn server(&self) -> String {
        format!("file://{}", self.folder.path().display())
    }

    /// Has the pipeline build the real program.
    pub(crate) fn use_real_program(&self) {
        let real = testimony_engine::quoted(env!("CARGO_BIN_EXE_testimony"));
        self.write(
            "programs/testimony",
            &format!("#!/bin/sh\nexec {real} \"$@\"\n"),
        );
    }

    /// Like `use_real_program`, but a hunt ends after three seeds, and not when its time is up.
    #[cfg(slow_tests)]
    pub(crate) fn use_real_program_for_three_seeds(&self) {
        let real = testimony_engine::quoted(env!("CARGO_BIN_EXE_testimony"));
        let script = r#"#!/bin/sh
for word; do
  shift
  if [ "$last" = --seed ]; then
    set -- "$@" --seeds "$word..$((word + 3))"
  elif [ "$word" != --seed ]; then
    set -- "$@" "$word"
  fi
  last=$word
done
"#;
        let program = format!("{script}exec {real} \"$@\"\n");
        self.write("programs/testimony", &program);
    }

    /// How often the program was built.
    pub(crate) fn builds(&self) -> usize {
        self.calls().iter().filter(|call| *call == "built").count()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes a file, and the folders that it needs.
    pub(crate) fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("it is in a folder")).expect("it can be made");
        fs::write(&path, text).expect("it can be written");
        path
    }

    /// How `cargo` and `testimony` were called, in order.
    pub(crate) fn calls(&self) -> Vec<String> {
        let calls = fs::read_to_string(self.path("calls")).expect("it is there");
        calls.lines().map(str::to_owned).collect()
    }

    /// Carries out a piece of shell in the repository.
    #[expect(
        clippy::disallowed_methods,
        reason = "the shell is called as the runner of a pipeline does"
    )]
    pub(crate) fn shell(&self, words: &[&str], script: &str, env: &[(String, String)]) -> Ended {
        let script = self.write("script", script);
        let path = std::env::var("PATH").unwrap_or_default();
        let programs = self.path("programs");
        let output = Command::new(words[0])
            .args(&words[1..])
            .arg(script)
            .current_dir(self.path("repository"))
            .env("PATH", format!("{}:{path}", programs.display()))
            .env("PLACE", self.folder.path())
            .env("GITHUB_SERVER_URL", self.server())
            .env("GITHUB_REPOSITORY", "user/project")
            .env_remove("CI_JOB_STARTED_AT")
            .env_remove("RUSTUP_TOOLCHAIN")
            .env_remove("TESTIMONY_RELEASES")
            .env_remove("TESTIMONY_REPOSITORY")
            .envs(env.iter().map(|(name, value)| (name, value)))
            .output()
            .expect("there is a shell");
        let said = [output.stdout, output.stderr].concat();
        Ended {
            code: output.status.code().unwrap_or(-1),
            said: String::from_utf8_lossy(&said).into_owned(),
        }
    }
}

/// A file of `ci/`, parsed as its CI system parses it.
pub(crate) fn yaml(name: &str) -> Value {
    let text = fs::read_to_string(in_ci(name)).expect("the file is there");
    serde_yaml_ng::from_str(&text).expect("it is YAML")
}

fn in_ci(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../ci")
        .join(name)
}
