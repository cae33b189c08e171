//! From a red run to a proven fix, with the commands of that page of the manual.

use std::fs;

use crate::example::{change, workplace};
use crate::program::{file, testimony, text_of, typed};

const RED: &str = "run --lab sim --bug local-reads --seed 1 --time 1s --nodes 3 --nemesis none";

#[cfg(slow_tests)]
#[test]
fn a_shrunk_plan_passes_once_its_bug_is_gone_and_one_without_calls_does_not() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = folder.path();
    typed(at, RED).exits_with(1);
    typed(at, "shrink runs/latest").exits_with(1);
    let fixed = text_of(at, "runs/latest/plan.toml").replace("bug = \"local-reads\"\n", "");
    assert!(fixed.matches("[[script.calls]]").count() < 10, "{fixed}");
    file(at, "fixed.toml", fixed);
    typed(at, "run fixed.toml").exits_with(0);
    file(
        at,
        "none.toml",
        "lab = 'sim'\nnemesis = 'none'\nscript.calls = []",
    );
    let none = typed(at, "run none.toml --time 1s").exits_with(4);
    none.says(&["neither a call nor a fault"]);
}

/// n3 is cut off, and answers a read without the write that n1 has just returned.
const CUT_OFF: &str = r#"
lab = "sim"
bug = "local-reads"
nodes = 3
warm_up = "0s"
time = "6s"
injections = [
    { id = 1, at = "2s", duration = "4s", kind = "halves", fault = { do = "partition", groups = [["n1", "n2"], ["n3"]] } },
]
script.calls = [
    { at = "4s", client = 0, node = "n1", f = "write", key = "k1", value = "7" },
    { at = "4500ms", client = 0, node = "n1", f = "read", key = "k1" },
    { at = "5s", client = 0, node = "n3", f = "read", key = "k1" },
]
"#;

#[test]
fn a_write_that_only_a_cut_off_node_lacks_is_not_called_lost() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    file(folder.path(), "scenario.toml", CUT_OFF);
    let red = typed(folder.path(), "run --seed 1").exits_with(1);
    let red = red.says(&["1 of 2 reads was stale"]);
    assert!(!red.stdout.contains("lost"), "{}", red.stdout);
}

#[test]
fn a_report_names_a_vanished_value_and_the_updates_that_may_have_done_the_harm() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let check = |calls: &str| {
        let head = "client,op,key,value,start_ms,end_ms,status\n1,put,k,2,0,10,ok\n";
        file(folder.path(), "calls.csv", format!("{head}{calls}"));
        typed(folder.path(), "check calls.csv").exits_with(1)
    };
    let calls = "2,put,k,3,20,60,timeout\n3,get,k,2,30,40,ok\n3,get,k,null,70,80,ok\n";
    check(calls).says(&[
        "The value vanished between p3's read k → 2 (called at 0.030 s) and p3's read k → null \
         (called at 0.070 s).",
        "Meanwhile, p2's write k=3 (called at 0.020 s) got no answer.",
    ]);

    // A value that comes back was only missing from one replica.
    let stale = check(&format!("{calls}3,get,k,2,90,99,ok\n"));
    assert!(!stale.stdout.contains("vanished"), "{}", stale.stdout);
}

#[test]
fn a_hunt_tells_its_finding_and_shrinks_only_within_its_time() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let line = "hunt --lab sim --bug local-reads --seed 1 --time 1s --nodes 3 --for 1ms";
    let late = typed(folder.path(), line).exits_with(1);
    let late = late.says(&["VIOLATION", "next: testimony shrink runs/"]);
    late.complains(&["the time of --for is used up"]);
}

#[test]
fn a_pack_stands_for_its_run_in_another_folder() {
    let [there, here] = [(); 2].map(|()| tempfile::tempdir().expect("a temporary folder"));
    typed(there.path(), RED).exits_with(1);
    let packed = typed(there.path(), "pack runs/latest --output red").exits_with(0);
    packed.says(&["next: testimony replay red"]);
    let at = here.path();
    let pack = fs::read(there.path().join("red")).expect("a pack");
    file(at, "red", &pack);
    let judged = typed(at, "report red --json").exits_with(1);
    judged.says(&[r#""outcome":"violation""#]);
    for (command, next) in [("check", "replay"), ("replay", "shrink")] {
        let answer = testimony(at, &[command, "red"]).exits_with(1);
        answer.says(&[&format!("next: testimony {next} runs/")]);
    }
    let history = |at| text_of(at, "runs/latest/history.jsonl");
    assert!(history(at) == history(there.path()));
    file(at, "torn", &pack[..pack.len() - 4]);
    let torn = typed(at, "replay torn").exits_with(2);
    torn.complains(&["torn cannot be unpacked"]);
}

#[cfg(slow_tests)]
#[test]
fn a_fix_in_the_scenario_counts_for_a_pack_and_a_regression_but_not_for_a_replay() {
    let Some(folder) = workplace() else { return };
    let at = folder.path();
    let right = include_str!("hunt_results/scenario.toml");
    let cached = "start.command = ['env', 'CACHE=on', ";
    file(at, "store.toml", right.replace("start.command = [", cached));
    file(at, "scenario.toml", right);
    file(at, "server.py", include_str!("hunt_results/server.py"));
    file(at, "bugs", "stale");
    typed(at, "run store.toml --seed 1").exits_with(1);
    file(
        at,
        "runs/latest/rate.json",
        r#"{"hits":400,"runs":400,"made":400}"#,
    );
    typed(at, "keep runs/latest").exits_with(0);
    typed(at, "pack runs/latest --output red").exits_with(0);
    typed(at, "confirm red --fixed")
        .exits_with(1)
        .says(&["NOT FIXED"]);

    change(at, "store.toml", "CACHE=on", "CACHE=off");
    let differs = "store.toml differs in system.start";
    let fixed = typed(at, "confirm red --fixed").exits_with(0);
    assert!(!fixed.stderr.contains(differs), "it is said once");
    fixed.says(&["FIXED", differs, "next: testimony run"]);
    typed(at, "run store.toml --seed 1")
        .exits_with(0)
        .complains(&[differs]);
    typed(at, "replay red").exits_with(1);
}

#[cfg(slow_tests)]
mod slow {
    use std::path::Path;
    use std::process::Command;

    use prerequisites::skip_without;
    use serde_json::Value;

    use super::*;
    use crate::example::example;

    /// Two additions and a read, on a server that forgets them if `FORGETS` is set.
    const FORGETFUL: &str = r#"
variables.FORGETS = "1"
script.calls = [
    { at = "10ms", client = 0, node = "n1", f = "add", key = "k", value = "1" },
    { at = "20ms", client = 0, node = "n1", f = "add", key = "k", value = "2" },
    { at = "30ms", client = 0, node = "n1", f = "read", key = "k" },
]
"#;

    #[test]
    fn three_calls_lead_to_a_proven_fix_and_a_rate_holds_only_for_its_own_settings() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let forgets = "os.getenv('FORGETS') == '0' and fresh.replace(file)";
        let server = include_str!("boxed/server.py").replace("fresh.replace(file)", forgets);
        file(at, "server.py", server);
        let scenario = format!("lab = 'virtual'\n{}", include_str!("boxed/scenario.toml"));
        file(at, "scenario.toml", &scenario);
        file(at, "listed.toml", FORGETFUL.to_owned() + &scenario);
        typed(at, "run listed.toml --seed 1").exits_with(1);
        let other = typed(at, "confirm runs/latest --set FORGETS=2").exits_with(1);
        other.says(&["CONFIRMED", "holds only with these options"]);
        let unknown = typed(at, "confirm runs/latest --fixed").exits_with(2);
        unknown.complains(&["measured only with --set", "FORGETS=2"]);
        let unchanged = typed(at, "confirm runs/latest --fixed --set FORGETS=2").exits_with(1);
        unchanged.says(&["NOT FIXED"]);
        typed(at, "confirm runs/latest --jobs 1")
            .exits_with(1)
            .says(&["CONFIRMED 6 in 6"]);
        typed(at, "keep runs/latest").exits_with(0);
        let fixed = typed(at, "confirm runs/latest --fixed --set FORGETS=0").exits_with(0);
        fixed.says(&[
            "FIXED 6 of 6 runs failed before; 0 of",
            "next: testimony run",
        ]);
        file(
            at,
            "scenario.toml",
            format!("variables.FORGETS = '1'\n{scenario}"),
        );
        typed(at, "run").exits_with(1).complains(&["is red again"]);
        typed(at, "run --set FORGETS=0").exits_with(0);
    }

    #[test]
    fn confirm_keeps_a_run_that_has_another_finding() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let server = include_str!("boxed/server.py");
        let forgetful = server.replace("fresh.replace(file)", "pass");
        file(at, "server.py", forgetful);
        file(at, "scenario.toml", include_str!("boxed/scenario.toml"));
        typed(at, "run --lab virtual --seed 1 --time 200ms").exits_with(1);
        let crashing = server.replace("fresh.replace(file)", "os._exit(3)");
        file(at, "server.py", crashing);
        let line = "confirm runs/latest --for 1s --jobs 1 --json";
        let answer = typed(at, line).exits_with(3);
        let json: Value = serde_json::from_str(&answer.stdout).expect("JSON");
        let kept = json["path"].as_str().expect("the folder of a run");
        let judged = testimony(at, &["report", kept, "--verbose"]).exits_with(1);
        judged.says(&["exit code 3"]);
    }

    /// Commits all files of the folder, after the server got this text.
    #[expect(clippy::disallowed_methods, reason = "the test has a repository")]
    fn commit(at: &Path, subject: &str, server: &str) -> Option<()> {
        file(at, "source.py", format!("{server}# {subject}\n"));
        // A later commit tracks the lock file, which the build of an earlier one makes.
        let script = "git init -q && git add source.py scenario.toml && \
                      { test $0 != innocent || { echo 1 >deps.lock && git add deps.lock; }; } \
                      && git -c user.name=test \
                      -c user.email=test@example.org -c commit.gpgsign=false commit -qm \"$0\"";
        let status = Command::new("sh")
            .args(["-c", script, subject])
            .current_dir(at)
            .status();
        status.ok()?.success().then_some(())
    }

    #[test]
    fn a_bug_is_traced_to_its_commit_past_one_that_does_not_build_and_then_fixed() {
        let Some(folder) = workplace() else { return };
        let at = folder.path();
        let right = include_str!("boxed/server.py");
        let wrong = right.replace("fresh.replace(file)", "pass");
        let scenario = include_str!("boxed/scenario.toml").replace("\"1s\"", "\"200ms\"");
        file(at, "scenario.toml", scenario);
        let commits = [
            ("start", right),
            ("unbuildable", right),
            ("innocent", right),
            ("culprit", &wrong),
            ("later", &wrong),
        ];
        if commits
            .iter()
            .any(|(subject, server)| commit(at, subject, server).is_none())
        {
            return skip_without("git", "it cannot commit");
        }
        file(at, "server.py", &wrong);
        typed(at, "run --lab virtual --seed 1").exits_with(1);
        file(
            at,
            "runs/latest/rate.json",
            r#"{"hits":40,"runs":40,"made":40}"#,
        );
        let build = "touch deps.lock && ! grep -q unbuildable source.py && cp source.py server.py";
        let bisect = |range| testimony(at, &["bisect", "runs/latest", range, "--build", build]);
        let found = bisect("HEAD~4..HEAD").exits_with(0);
        found.says(&["FOUND", "culprit next: testimony keep"]);
        bisect("HEAD~4..HEAD~3")
            .exits_with(2)
            .complains(&["does not build"]);
        assert!(!at.join(".git/worktrees").exists());
        file(
            at,
            "server.py",
            right.replace(
                "with lock:",
                "with lock:\n            amount and os._exit(3)",
            ),
        );
        let crashing = typed(at, "confirm runs/latest --fixed").exits_with(1);
        crashing.says(&["ANOTHER FINDING"]);
        file(at, "server.py", right);
        let fixed = typed(at, "confirm runs/latest --fixed").exits_with(0);
        fixed.says(&["FIXED 40 of 40 runs failed before; 0 of 2 failed now"]);
    }

    #[test]
    fn a_finding_gets_a_rate_and_is_not_fixed_until_something_changes() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let at = folder.path();
        typed(at, RED).exits_with(1);
        let early = typed(at, "confirm runs/latest --fixed").exits_with(2);
        early.complains(&["rate is unknown", "testimony confirm"]);
        let confirmed = typed(at, "confirm runs/latest --jobs 1").exits_with(1);
        confirmed.says(&["CONFIRMED 6 in 6", "a fix needs", "next: testimony keep"]);
        assert!(text_of(at, "runs/latest/rate.json").contains("\"interval\""));
        let unchanged = typed(at, "confirm runs/latest --fixed --jobs 1").exits_with(1);
        unchanged.says(&["VIOLATION", "NOT FIXED 6 of 6 runs failed before"]);
        // Two runs, `latest` and `.gitignore`.
        assert_eq!(fs::read_dir(at.join("runs")).expect("the runs").count(), 4);
    }

    #[test]
    fn a_long_plan_with_one_brief_chance_is_narrowed_and_both_plans_guard_the_fix() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let at = folder.path();
        let bug = "bug = 'stale-leader-read'\n";
        let scenario = "target = 'raft'\nlab = 'sim'\nnodes = 3\nrate = 30\ntime = '200s'\n\
            sim.audit = false\nrequire_failover = false\n\
            injections = [{ at = '2s', duration = '400ms', kind = 'isolate-leader', fault = \
            { do = 'partition', groups = [['leader'], ['follower-1', 'follower-2']] } }]\n";
        file(at, "scenario.toml", format!("{bug}{scenario}"));
        typed(at, "run --seed 12").exits_with(1);

        let confirmed = typed(at, "confirm runs/latest --for 24s --jobs 1").exits_with(1);
        confirmed.says(&[
            "narrower plan, with only isolate-leader",
            "which take about",
        ]);
        let kept = typed(at, "keep runs/latest").exits_with(0);
        kept.says(&["they miss the bug in"]);
        typed(at, "confirm runs/latest --fixed")
            .exits_with(1)
            .says(&["NOT FIXED"]);
        typed(at, "run --seed 1")
            .exits_with(1)
            .complains(&["is red again"]);

        file(at, "scenario.toml", scenario);
        typed(at, "run --seed 1")
            .exits_with(0)
            .complains(&["trying the original plan"]);
    }

    #[test]
    fn a_longer_timeout_is_no_fix_neither_for_confirm_nor_for_a_regression() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let at = folder.path();
        let scenario = "bug = 'stale-leader-read'\nlab = 'sim'\nnodes = 3\nrate = 20\n\
                        time = '3s'\nsim.audit = false\n";
        file(at, "scenario.toml", scenario);
        typed(at, "run --seed 1").exits_with(1);
        typed(at, "shrink runs/latest").exits_with(1);
        typed(at, "confirm runs/latest").exits_with(1);
        typed(at, "keep runs/latest").exits_with(0);

        // No fault of either plan outlasts this timeout.
        let patient = format!("{scenario}settings.election = '4000-5000'\n");
        file(at, "scenario.toml", patient);
        let missing = "the finding came with a change of the leader";
        let undecided = typed(at, "confirm runs/latest --fixed").exits_with(3);
        undecided.says(&["UNDECIDED", missing]);
        typed(at, "run")
            .exits_with(4)
            .complains(&["No failover was tested"]);
    }

    #[test]
    fn a_kept_plan_is_tried_first_for_its_own_system_only() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let at = folder.path();
        typed(at, RED).exits_with(1);
        let kept = typed(at, "keep runs/latest").exits_with(0);
        kept.says(&["KEPT testimony-regressions/raft-"]);
        let mut files = fs::read_dir(at.join("testimony-regressions")).expect("the folder");
        let path = files.next().expect("a file").expect("its name").path();
        let plan = fs::read_to_string(&path).expect("the plan");
        assert!(plan.matches("[[script.calls]]").count() < 20, "{plan}");
        // One node has no stale replica, so only the regression can be red.
        let calm = "--lab sim --bug local-reads --nodes 1 --time 1s --nemesis none";
        for command in ["run", "hunt --seeds 1 --no-shrink"] {
            let red = typed(at, &format!("{command} {calm}")).exits_with(1);
            red.complains(&["is red again"]);
        }
        typed(at, &format!("run {calm} --no-regressions")).exits_with(0);
        let other = "run --lab sim --target single --time 1s --nemesis none";
        typed(at, other)
            .exits_with(0)
            .complains(&["is about another system"]);
        fs::write(&path, plan.replace("# runs: 5", "# runs: 0")).expect("it is written");
        let damaged = typed(at, &format!("run {calm}")).exits_with(2);
        damaged.complains(&["testimony-regressions/raft-", "--no-regressions"]);
    }

    #[test]
    fn the_plan_of_a_run_in_real_time_is_shrunk_only_on_request() {
        let Some(folder) = example("maelstrom") else {
            return;
        };
        let at = folder.path();
        let red =
            "run --lab maelstrom --nodes 2 --time 2s --seed 1 --to-the-end -- ./proxy.py seq-kv";
        typed(at, red).exits_with(1);
        let history = typed(at, "shrink runs/latest").exits_with(1);
        assert!(history.stdout.starts_with("{\"testimony\":1"));
        let plan = typed(at, "shrink runs/latest --plan --tries 1").exits_with(1);
        plan.says(&["linearizability: from", "next: testimony confirm"]);
    }
}
