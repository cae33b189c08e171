//! The virtual lab: a plan gives the same run on any machine. Skipped where the box cannot run.

#[cfg(slow_tests)]
mod against_linux;
#[cfg(slow_tests)]
mod races;
#[cfg(slow_tests)]
mod stop_at;
mod stored_plans;
#[cfg(slow_tests)]
mod supervisor;

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use serde_json::Value;
use tempfile::TempDir;

use crate::example::{change, workplace};
use crate::harness::Harness;
use crate::program::{Answer, command, file, text_of, typed, wait_for};

/// One fault of each kind that the box has a part in.
const FAULTS: &str = include_str!("boxed/faults.toml");

/// A folder with a server that loses an update when two of its threads overlap.
fn racy_project() -> Option<TempDir> {
    let folder = workplace()?;
    file(folder.path(), "server.py", include_str!("boxed/server.py"));
    file(
        folder.path(),
        "scenario.toml",
        include_str!("boxed/scenario.toml"),
    );
    Some(folder)
}

/// Every file of a run by its name.
fn files_of(run: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(run).expect("the run is there").flatten() {
        let name = PathBuf::from(entry.file_name());
        if entry.path().is_dir() {
            for (inner, bytes) in files_of(&entry.path()) {
                files.insert(name.join(inner), bytes);
            }
        } else {
            files.insert(name, fs::read(entry.path()).expect("a file"));
        }
    }
    files
}

#[track_caller]
fn assert_same_bytes(left: &Path, right: &Path) {
    let left = files_of(left);
    let right = files_of(right);
    let names = left.keys().chain(right.keys());
    let differing = Vec::from_iter(names.filter(|name| left.get(*name) != right.get(*name)));
    assert!(
        left.len() > 10 && differing.is_empty(),
        "{differing:?} differ"
    );
}

fn verdict(folder: &Path) -> Value {
    serde_json::from_str(&text_of(folder, "runs/latest/verdict.json")).expect("it is JSON")
}

/// Runs a shell script as root of a user namespace of its own, with the program as `$0`.
#[expect(
    clippy::disallowed_methods,
    reason = "the program is called as on another machine"
)]
fn unshared(program: &Path, script: &str) -> Command {
    let mut command = Command::new("unshare");
    command
        .args(["--map-root-user", "--uts", "sh", "-c", script])
        .arg(program);
    command
}

/// Replays a packed run as another user, if root may become one, and with another folder, host
/// name, environment, file system, mask and number of processors. Returns that folder. If `run`
/// only holds a pack, `below` is the way down to it.
fn replay_elsewhere(run: &Path, below: &str) -> io::Result<(TempDir, Answer)> {
    let place = tempfile::tempdir_in("/dev/shm")?;
    fs::set_permissions(&place, fs::Permissions::from_mode(0o777))?;
    // The binary may lie in a home that others cannot enter.
    let programs = tempfile::tempdir()?;
    fs::set_permissions(&programs, fs::Permissions::from_mode(0o755))?;
    let program = programs.path().join("another-name");
    let built = env!("CARGO_BIN_EXE_testimony");
    fs::hard_link(built, &program).or_else(|_| fs::copy(built, &program).map(drop))?;
    for (name, bytes) in files_of(run) {
        let path = place.path().join("packed").join(&name);
        fs::create_dir_all(path.parent().unwrap_or(&path))?;
        fs::write(&path, bytes)?;
        if fs::metadata(run.join(name))?.permissions().mode() & 0o100 != 0 {
            fs::set_permissions(path, fs::Permissions::from_mode(0o755))?;
        }
    }
    let core = rustix::thread::sched_getcpu();
    let script = format!(
        "hostname other && umask 077 && exec taskset -c {core} $0 replay packed{below} --keep-data"
    );
    let mut command = unshared(&program, &script);
    command.current_dir(&place).env_clear();
    command.envs([
        ("PATH", "/bin:/usr/bin"),
        ("TZ", "Asia/Tokyo"),
        ("LANG", "de_DE"),
    ]);
    if rustix::process::geteuid().is_root() {
        command.uid(4321).gid(4321);
    }
    let answer = Answer::of(command.output()?);
    Ok((place, answer))
}

#[test]
fn a_run_under_faults_gives_the_same_bytes_for_another_user_in_other_surroundings() {
    let Some(folder) = workplace() else { return };
    let here = folder.path();
    let run = folder.path().join("runs/latest");
    file(here, "scenario.toml", FAULTS);
    let passed = typed(here, "run --keep-data --verbose").exits_with(0);
    passed.says(&[
        "6 planned, 6 verified, 6 healed",
        "run once",
        "is not interleaved",
    ]);
    assert_eq!(verdict(here)["virtual"]["repeatable"], false);
    let plan = text_of(&run, "plan.toml");
    for part in [
        "testimony = ",
        "processor = ",
        "\"/box/testimony\" = ",
        "/libc.so",
    ] {
        assert!(plan.contains(part), "{part} is not in {plan}");
    }
    let (there, answer) = replay_elsewhere(&run, "").unwrap();
    answer
        .exits_with(0)
        .complains(&["the same run as recorded, byte for byte\n"]);
    assert_same_bytes(&run, &there.path().join("runs/latest"));
}

#[cfg(slow_tests)]
#[test]
fn workers_that_share_a_port_but_no_data_are_found_and_a_difference_from_linux_is_named() {
    let Some(folder) = racy_project() else { return };
    let here = folder.path();
    let workers = "import socket\n\
        socket.socket().getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 8)\n\
        ThreadingHTTPServer.allow_reuse_port = True\n\
        os.fork()\n\
        os.makedirs(own := f'{sys.argv[2]}/{os.getpid()}')\n\
        sys.argv[2] = own\n\
        ThreadingHTTPServer((";
    change(here, "server.py", "ThreadingHTTPServer((", workers);
    typed(
        here,
        "run --seed 1 --time 200ms --interleavings 0..5 --verbose",
    )
    .exits_with(1)
    .says(&["repeatable: two runs", "unlike on Linux, TCP_INFO"]);
    let differences = &verdict(here)["virtual"]["differences"];
    assert_eq!(differences.as_array().map(Vec::len), Some(1));
}

#[cfg(slow_tests)]
#[test]
fn an_interrupted_run_is_broken_and_a_killed_one_leaves_no_process() {
    let Some(folder) = workplace() else { return };
    let start = |name: &str| {
        let here = folder.path().join(name);
        fs::create_dir(&here).unwrap();
        let words = "--target raft --lab virtual --nodes 3 --rate 20";
        let harness = Harness::start(&here, &Vec::from_iter(words.split(' ')));
        let history = || fs::read_to_string(here.join("runs/latest/history.jsonl"));
        wait_for("an answer", || {
            history().is_ok_and(|text| text.contains("\"ok\""))
        });
        (harness, here)
    };
    let (harness, here) = start("interrupted");
    harness.interrupt().exits_with(4).says(&["interrupted"]);
    let summary = verdict(&here)["summary"]["operations"].to_string();
    assert!(
        summary.contains(|character| ('1'..='9').contains(&character)),
        "{summary}"
    );
    let (mut harness, here) = start("killed");
    // Inside, every run has the same paths. Its mounts tell which it is.
    let name = fs::canonicalize(here.join("runs/latest")).unwrap();
    let name = name.file_name().unwrap().to_str().unwrap();
    let inside = || {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let mounts = processes
            .filter_map(|process| fs::read_to_string(process.path().join("mountinfo")).ok());
        mounts.filter(|mounts| mounts.contains(name)).count()
    };
    assert!(inside() >= 3);
    harness.kill();
    wait_for("the end of the box", || inside() == 0);
}

#[cfg(slow_tests)]
#[test]
fn a_bundled_target_inherits_the_variables_that_its_scenario_names() {
    let Some(folder) = workplace() else { return };
    file(
        folder.path(),
        "scenario.toml",
        "target = 'single'\nvirtual.inherit = ['SHADE']",
    );
    let run = "run --lab virtual --nodes 1 --time 200ms --nemesis none".split(' ');
    let output = command(folder.path())
        .args(run)
        .env("SHADE", "blue")
        .output();
    Answer::of(output.unwrap()).exits_with(0);
    let plan = text_of(folder.path(), "runs/latest/plan.toml");
    assert!(plan.contains("from_environment = [\"SHADE\"]") && !plan.contains("blue"));
}

#[test]
fn the_doctor_says_in_one_line_why_a_machine_cannot() {
    let Some(folder) = workplace() else { return };
    // The limit is that of the test's own namespace.
    let script = "echo 0 >/proc/sys/user/max_user_namespaces; $0 doctor; \
                  $0 run --target raft --lab virtual";
    let mut command = unshared(env!("CARGO_BIN_EXE_testimony").as_ref(), script);
    let answer = Answer::of(command.current_dir(&folder).output().unwrap()).exits_with(4);
    let answer = answer.says(&[
        "missing virtual time: no user namespaces",
        "virtual lab does not work",
    ]);
    answer.complains(&["no user namespaces"]);
}

#[cfg(slow_tests)]
mod slow {
    use prerequisites::skip_without;

    use super::*;
    use crate::program::testimony;

    #[test]
    fn a_power_loss_takes_unsynced_writes_only_and_does_so_again_in_a_second_run() {
        let Some(folder) = workplace() else { return };
        let run = "run --target raft --lab virtual --nodes 3 --rate 20 --time 5s --seed 1 \
                   --nemesis power-loss-all";
        typed(folder.path(), run).exits_with(0);
        let lost = typed(
            folder.path(),
            &format!("{run} --bug write-without-sync --verbose"),
        );
        lost.exits_with(1)
            .says(&["repeatable: two runs gave the same bytes"]);
    }

    #[test]
    fn stale_reads_of_etcd_replay_byte_for_byte_from_their_pack_for_another_user() {
        let Some(folder) = workplace() else { return };
        let here = folder.path();
        let run = "run --target etcd:serializable --lab virtual --nemesis isolate-leader --time 6s \
                   --rate 50 --seed 1";
        let found = typed(here, run);
        if found.stderr.contains("is not installed") {
            return skip_without("etcd", found.stderr.trim());
        }
        found.exits_with(1);
        fs::create_dir(here.join("packs")).unwrap();
        typed(here, "pack runs/latest --output packs/red.tar.gz").exits_with(0);
        let (there, answer) = replay_elsewhere(&here.join("packs"), "/red.tar.gz").unwrap();
        answer.exits_with(1).complains(&["byte for byte\n"]);
        let history = |place: &Path| text_of(place, "runs/latest/history.jsonl");
        assert_eq!(history(here), history(there.path()));
    }

    #[test]
    fn a_race_is_found_among_interleavings_and_its_packed_folder_is_red_elsewhere() {
        let Some(folder) = racy_project() else { return };
        let here = folder.path();
        let run = folder.path().join("runs/latest");
        let found = search_for_the_race(here);
        found
            .exits_with(1)
            .says(&["repeatable: two runs gave the same bytes"]);
        assert_eq!(verdict(here)["virtual"]["repeatable"], true);
        let page = text_of(&run, "report.html");
        assert!(page.contains("What happened") && page.contains("Space and time"));

        let (there, answer) = replay_elsewhere(&run, "").unwrap();
        answer
            .exits_with(1)
            .complains(&["uses packed/project", "byte for byte\n"]);
        assert_same_bytes(&run, &there.path().join("runs/latest"));

        let red = fs::canonicalize(&run).unwrap().display().to_string();
        let shrunk = testimony(here, &["shrink", &red, "--tries", "12"]).exits_with(1);
        shrunk.says(&["12 tries", "calls add"]);
        let late = testimony(here, &["shrink", &red, "--within", "1ms"]).exits_with(1);
        late.says(&["0 tries", "next: testimony confirm"])
            .complains(&["going on from"]);
        assert!(text_of(&run, "plan.toml").contains("repeated = true"));

        change(here, "server.py", "nullcontext()", "threading.Lock()");
        let mended = testimony(here, &["replay", &red]).exits_with(0);
        mended.complains(&[
            "not the recorded run",
            "changed: /box/work/server.py",
            "--interleavings",
        ]);
    }

    #[test]
    fn shrinking_says_when_a_finding_is_too_rare_among_interleavings() {
        let Some(folder) = racy_project() else { return };
        let rare =
            "int(amount or 0) + ('interleaving = 0' in Path('/box/run/plan.toml').read_text())";
        change(folder.path(), "server.py", "int(amount or 0)", rare);
        typed(folder.path(), "run --lab virtual --seed 1 --time 100ms").exits_with(1);
        let shrunk = typed(folder.path(), "shrink runs/latest").exits_with(1);
        shrunk.says(&["0 of 20 other interleavings showed it: that rate is too low to go on"]);
    }

    fn search_for_the_race(project: &Path) -> Answer {
        let planted = "virtual.environment.MISTAKE = '1'";
        change(
            project,
            "scenario.toml",
            "virtual.inherit = [\"MISTAKE\"]",
            planted,
        );
        typed(project, "run --seed 1 --interleavings 0..50 --verbose")
    }

    #[test]
    fn disks_are_slow_fail_fill_up_and_are_locked() {
        let Some(folder) = workplace() else { return };
        file(
            folder.path(),
            "scenario.toml",
            include_str!("boxed/disks.toml"),
        );
        let passed = typed(folder.path(), "run").exits_with(0);
        passed.says(&["4 planned, 4 verified, 4 healed"]);
    }

    #[test]
    fn a_violation_in_another_lab_names_the_command_that_finds_it_here() {
        let Some(folder) = workplace() else { return };
        let line = "run --target broadcast --nemesis none --nodes 3 --time 1s --seed 1 --verbose";
        let said = typed(folder.path(), line).exits_with(1).stdout;
        let (_, search) = said.split_once("reproduce  testimony ").expect(&said);
        typed(
            folder.path(),
            &format!("{} --verbose", search.lines().next().unwrap()),
        )
        .exits_with(1)
        .says(&["interleaving", "repeatable: two runs"]);
    }

    #[test]
    fn a_finding_whose_second_run_differs_is_not_called_repeatable() {
        let Some(folder) = racy_project() else { return };
        // One of the few things that tell two boxes apart: a second run's folder has no mark.
        let leak = "import os\nprint(os.path.exists('/box/run/.removable'), flush=True)\n";
        change(folder.path(), "server.py", "import os\n", leak);
        let found = search_for_the_race(folder.path());
        found
            .exits_with(1)
            .says(&["not repeatable: a second run", "--interleavings 0..200"]);
        assert_eq!(verdict(folder.path())["virtual"]["repeatable"], false);
        assert!(
            folder
                .path()
                .join("runs/latest/second/history.jsonl")
                .exists()
        );
    }

    #[test]
    fn interleavings_keep_the_plan_and_change_the_run() {
        let Some(folder) = racy_project() else { return };
        let answer = typed(folder.path(), "run --seed 1 --interleavings 3..5 --json").exits_with(0);
        let runs: Vec<Value> = serde_json::from_str(&answer.stdout).unwrap();
        let field = |name: &str| Vec::from_iter(runs.iter().map(|run| &run["virtual"][name]));
        assert_eq!(field("interleaving"), [3, 4]);
        assert_ne!(field("digest")[0], field("digest")[1]);
        assert!(runs.iter().all(|run| run["seed"] == 1));
        let refused = typed(folder.path(), "run --lab sim --interleavings 2").exits_with(2);
        refused.complains(&["only the virtual lab"]);
    }
}
