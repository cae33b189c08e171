//! The compose lab, on images that are made of this machine's files. Nothing is pulled.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Output;

use prerequisites::skip_without;
use tempfile::TempDir;

use crate::program::{Answer, command, file, testimony, text_of, typed};

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples");

#[expect(
    clippy::disallowed_methods,
    reason = "the tests look at the engine as a person does"
)]
pub(crate) fn try_shell(folder: &Path, script: &str, argument: &str) -> Output {
    let mut shell = std::process::Command::new("sh");
    shell.args(["-ec", script, "sh", argument]);
    shell.current_dir(folder).output().expect("a shell")
}

#[track_caller]
pub(crate) fn shell(folder: &Path, script: &str, argument: &str) -> String {
    let answer = Answer::of(try_shell(folder, script, argument));
    answer.exits_with(0).stdout
}

/// Copies the recipe of the store in Go into `folder` and builds its program, if the machine can.
pub(crate) fn lay_recipe(folder: &Path) -> Option<()> {
    let needs = "docker version; go version; docker compose version || docker-compose version \
                 --short | grep -v '^1[.]'";
    if !cfg!(target_os = "linux") || !try_shell(folder, needs, "").status.success() {
        skip_without(
            "containers",
            "Linux with Docker, Compose 2 and Go is needed",
        );
        return None;
    }
    let script = r#"cp "$1"/go-store-compose/*.*ml "$1/go-store-compose/Dockerfile" .
        cp "$1/go-store-compose/.dockerignore" .
        CGO_ENABLED=0 go build -o node "$1/go-store/node.go""#;
    shell(folder, script, EXAMPLES);
    Some(())
}

fn recipe() -> Option<TempDir> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    lay_recipe(folder.path()).map(|()| folder)
}

#[test]
fn init_names_the_nodes_and_a_missing_image_or_a_refused_setting_is_named() {
    let Some(folder) = recipe() else { return };
    let folder = folder.path();
    typed(folder, "init new.toml --from compose.yaml").exits_with(0);
    let table = "nodes = [\"red\", \"blue\", \"green\"]\nport = 8080\n";
    assert!(text_of(folder, "new.toml").contains(table));
    typed(folder, "init two.toml --from more.yaml --target client")
        .exits_with(2)
        .complains(&["more.yaml cannot be read"]);
    let more = "services: { db: { image: testimony-absent, pull_policy: never, SETTING } }";
    file(
        folder,
        "more.yaml",
        more.replace("SETTING", "network_mode: host"),
    );
    let scenario = text_of(folder, "new.toml");
    let both = scenario.replace("\"compose.yaml\"", "['compose.yaml', 'more.yaml']");
    file(folder, "both.toml", both);
    for line in [
        "init two.toml --from compose.yaml --from more.yaml",
        "run both.toml",
    ] {
        let refused = typed(folder, line).exits_with(2);
        refused.complains(&["service `db` has `network_mode: host`"]);
    }
    assert!(!folder.join("runs").exists());
    file(folder, "more.yaml", more.replace("SETTING", "init: true"));
    typed(folder, "init one.toml --from more.yaml").exits_with(0);
    testimony(folder, &["run", "one.toml"])
        .exits_with(4)
        .complains(&["service `db`: the image `testimony-absent` is missing"]);
}

#[test]
fn a_machine_without_an_engine_a_permission_or_a_new_compose_is_told_so() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let scenario = Path::new(EXAMPLES).join("go-store-compose/scenario.toml");
    fs::copy(scenario, folder.join("scenario.toml")).unwrap();
    let program = |name: &str, script: &str| {
        // A file that this process has open for writing cannot be executed.
        file(folder, "text", format!("#!/bin/sh\n{script}\n"));
        shell(folder, "cp text \"$1\"", name);
        fs::set_permissions(folder.join(name), PermissionsExt::from_mode(0o755)).unwrap();
    };
    let call = |word: &str| {
        let output = command(folder).env("PATH", folder).arg(word).output();
        Answer::of(output.unwrap())
    };
    let is_told = |advice: &str| drop(call("run").exits_with(4).complains(&[advice]));
    is_told("`docker` is not installed");
    program("docker", "echo Cannot connect to the daemon >&2; exit 1");
    is_told("no container engine answers");
    program("docker", "echo permission denied >&2; exit 1");
    is_told("join the group `docker`");
    let engine = r#"[ $1 = version ] && echo '{"Version":"9.9","Os":"linux","Arch":"z80"}'"#;
    program("docker", engine);
    program("docker-compose", "echo 1.29.2");
    is_told("is version 1.29.2; the compose lab needs version 2");
    let podman = r#"case $3 in *Server*) echo null ;; *Client*)
        echo '{"Version":"9.9","OsArch":"linux/z80"}' ;; *) exit 1 ;; esac"#;
    program("docker", podman);
    call("doctor").says(&[
        "ok a container engine (9.9)",
        "missing Compose 2 or later",
        "docker build -t testimony .",
        "The compose lab does not work here",
    ]);
}

#[cfg(slow_tests)]
mod slow {
    use super::*;
    use crate::harness::Harness;
    use crate::program::wait_for;

    /// Two images of the store with a shell, of which the second logs a line when it starts.
    const IMAGES: &str = r#"
    for file in /bin/sh $(ldd /bin/sh | grep -o '/[^ ]*'); do install -D "$file" "root$file"; done
    cp node root/
    printf '#!/bin/sh\necho the next version\nexec /node "$@"\n' >root/next
    chmod +x root/next
    tar -C root -c . | docker import -c 'VOLUME /data' -c 'ENTRYPOINT ["/node"]' - "$1:old"
    tar -C root -c . | docker import -c 'VOLUME /data' -c 'ENTRYPOINT ["/next"]' - "$1:new"
    "#;

    /// The name of the latest run's project, once its clients have begun.
    fn project(folder: &Path) -> String {
        let history = folder.join("runs/latest/history.jsonl");
        wait_for_long("a completed call", || {
            fs::read_to_string(&history).is_ok_and(|text| text.contains("\"ok\""))
        });
        let log = text_of(folder, "runs/latest/compose.log");
        let (_, rest) = log.split_once("--project-name ").expect("Compose ran");
        rest.split(' ').next().unwrap_or_default().to_owned()
    }

    /// A busy engine can take more than one minute to build and start a project.
    fn wait_for_long(what: &str, mut condition: impl FnMut() -> bool) {
        for _ in 0..2_400 {
            if condition() {
                return;
            }
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        wait_for(what, condition);
    }

    /// What the engine still has of a project. It looks for the name, in case a label is missing.
    fn remains(folder: &Path, project: &str) -> String {
        let script = "{ docker ps --all; docker network ls; docker volume ls; docker images; } | \
                      grep -F -- \"$1\" || true";
        shell(folder, script, project)
    }

    /// The images `NAME:old` and `NAME:new` of a test, which are removed when this is dropped.
    struct Images<'a> {
        folder: &'a Path,
        name: String,
    }

    impl Drop for Images<'_> {
        fn drop(&mut self) {
            try_shell(self.folder, "docker rmi \"$1:old\" \"$1:new\"", &self.name);
        }
    }

    #[test]
    fn a_correct_store_passes_every_kind_of_fault_and_nothing_is_left() {
        let Some(folder) = recipe() else { return };
        let folder = folder.path();
        let images = Images {
            folder,
            name: format!("testimony-test-{}", std::process::id()),
        };
        shell(folder, IMAGES, &images.name);
        // The job runs as another user, and writes to both mounts.
        let mounts =
            "mkdir shared; echo seeded >shared/seed; echo kept >state; chmod a+w shared state";
        shell(folder, mounts, "");
        let files = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cli/compose");
        shell(folder, "cp \"$1\"/faults.* .", files);
        let run = format!(
            "run faults.toml --set OLD={0}:old --set NEW={0}:new",
            images.name
        );
        let answer = typed(folder, &run).exits_with(0).says(&["PASS"]);
        answer.complains(&["services: red (n1), green (n2), blue (n3), job"]);
        let injections = text_of(folder, "runs/latest/injections.jsonl");
        // The last injection is the trigger's, at the line that the new image logs.
        assert_eq!(injections.lines().count(), 12, "{injections}");
        assert!(!injections.contains("failed"), "{injections}");
        for node in ["n1", "n2", "n3"] {
            let output = text_of(folder, &format!("runs/latest/nodes/{node}/stdout"));
            assert_eq!(output, "the next version\n");
        }
        let job = text_of(folder, "runs/latest/services/job/stdout");
        assert_eq!(job, "seeded, ${TOKEN}\n");
        assert!(!folder.join("shared/job").exists());
        assert_eq!(text_of(folder, "state"), "kept\n");
        assert_eq!(remains(folder, &project(folder)), "");
    }

    #[test]
    fn a_crash_is_a_finding_despite_the_restart_policy_and_ctrl_c_leaves_nothing() {
        let Some(folder) = recipe() else { return };
        let folder = folder.path();
        let harness = Harness::start(folder, &["--nemesis", "none", "--rate", "20"]);
        let project = project(folder);
        shell(folder, "docker kill --signal ABRT \"$1-green-1\"", &project);
        wait_for("the finding", || {
            folder.join("runs/latest/findings.jsonl").exists()
        });
        let answer = harness.interrupt().exits_with(1);
        answer.says(&["n2 ended by itself", "exit code 2"]);
        assert_eq!(remains(folder, &project), "");
    }

    #[test]
    fn a_run_that_is_killed_leaves_nothing() {
        let Some(folder) = recipe() else { return };
        let folder = folder.path();
        let mut harness = Harness::start(folder, &["--nemesis", "pause-one", "--rate", "20"]);
        let project = project(folder);
        assert_ne!(remains(folder, &project), "");
        harness.kill();
        wait_for_long("the clean-up", || {
            std::thread::sleep(std::time::Duration::from_secs(1));
            remains(folder, &project).is_empty()
        });
    }
}
