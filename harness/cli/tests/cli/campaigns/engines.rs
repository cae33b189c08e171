//! `testimony campaign`, with scripts in place of `sbatch`, `squeue` and `kubectl`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::{json, links};
use crate::program::{Answer, command, file, testimony, text_of, typed, wait_for};

/// A name and a comment that a shell, Slurm or Kubernetes would act on.
const NAME: &str = "it's $(touch acted) `touch acted` $$ %j.toml";
const COMMENT: &str = "#SBATCH --array=9\r\n# '; touch acted; echo '$(PATH) $$\r\n";
const RED: &str = "lab = 'sim'\nbug = 'torn-cas'\nnodes = 3\ntime = '1s'\n";
const GREEN: &str = "lab = 'sim'\ntarget = 'raft'\nnodes = 3\ntime = '1s'\nnemesis = 'none'\n";

/// A fake `sbatch` that runs its tasks immediately. The second task's first attempt is killed.
const SBATCH: &str = r#"cat >job.sh
echo "sbatch $*" >>calls
tasks=$(sed -n 's/^#SBATCH --array=//p' job.sh | head -n 1)
case $tasks in
  0-*) echo Killed >"$(echo runs/campaign-*)/logs/2.1.log"; tasks=0 ;;
esac
SLURM_ARRAY_TASK_ID=$tasks sh job.sh || true
echo "4$tasks;cluster"
"#;

/// A fake `kubectl`. `get` prints the file `items`, and `logs` the file named after the pod.
const KUBECTL: &str = r#"echo "kubectl $1" >>calls
case $1$2 in
  configcurrent-context) echo present ;;
  create*) cat >job.json; cat warnings >&2 2>/dev/null || true ;;
  getevents) cat events ;;
  get*) cat items; echo "$*" >asked ;;
  logs*) cat "$2" ;;
esac
"#;

fn workplace(scenario: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("the test has set it up");
    file(folder.path(), NAME, format!("{COMMENT}{scenario}"));
    for (name, script) in [("sbatch", SBATCH), ("squeue", ""), ("kubectl", KUBECTL)] {
        script_in(folder.path(), name, script);
    }
    folder
}

fn script_in(folder: &Path, name: &str, script: &str) {
    let path = file(folder, name, format!("#!/bin/sh\n{script}"));
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("the test has set it up");
}

fn campaign(here: &Path, words: &str) -> Command {
    let mut campaign = command(here);
    let path = format!(
        "{}:{}",
        here.display(),
        std::env::var("PATH").expect("the test has set it up")
    );
    let words = words
        .split(' ')
        .map(|word| if word == "SCENARIO" { NAME } else { word });
    campaign.env("PATH", path).arg("campaign").args(words);
    campaign
}

fn answer(mut command: Command) -> Answer {
    Answer::of(command.output().expect("the test has set it up"))
}

/// Does what a kubelet does for the pod of an index. Returns the pod as the API lists it.
fn run_pod(here: &Path, job: &Value, index: u32) -> Value {
    let container = &job["spec"]["template"]["spec"]["containers"][0];
    let text = |value: &Value| {
        value
            .as_str()
            .expect("the test has set it up")
            .replace("$$", "$")
    };
    let elsewhere = tempfile::tempdir().expect("the test has set it up");
    let mut pod = command(elsewhere.path());
    pod.args(
        container["args"]
            .as_array()
            .expect("the test has set it up")
            .iter()
            .map(text),
    );
    for variable in container["env"].as_array().expect("the test has set it up") {
        pod.env(text(&variable["name"]), text(&variable["value"]));
    }
    pod.env("JOB_COMPLETION_INDEX", index.to_string());
    file(
        here,
        &format!("pod-{index}"),
        answer(pod).exits_with(1).stdout,
    );
    json!({ "kind": "Pod", "status": { "phase": "Failed" }, "metadata": {
        "name": format!("pod-{index}"),
        "annotations": { "batch.kubernetes.io/job-completion-index": index.to_string() },
    } })
}

#[cfg(slow_tests)]
#[test]
fn on_slurm_a_killed_shard_runs_again_and_is_reported_and_text_stays_text() {
    let folder = workplace(GREEN);
    let here = folder.path();
    let line = "--on slurm --shards 2 --sbatch=--partition=p -- run SCENARIO --seeds 3";
    let said = [
        "shard 2/2, attempt 1: it ended with: Killed",
        "3 runs, 3 passed",
    ];
    answer(campaign(here, line)).exits_with(0).says(&said);
    assert_eq!(
        text_of(here, "calls"),
        "sbatch --parsable --partition=p\n".repeat(2)
    );
    let path = fs::read_dir(here.join("runs"))
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let cancel = || answer(campaign(here, &format!("--cancel {}", path.display())));
    assert!(
        !cancel()
            .complains(&["was not found"])
            .stderr
            .contains("cancelled")
    );
    // The job has another name, and runs until it is cancelled.
    let queue = "[ -e ended ] || [ -n \"$SQUEUE_STATES\" ] || echo '41 1 RUNNING None'";
    for (name, script) in [("squeue", queue), ("scancel", "echo $* >ended")] {
        script_in(here, name, script);
    }
    let mut filtered = campaign(here, &format!("--cancel {}", path.display()));
    filtered.env("SQUEUE_STATES", "PENDING");
    answer(filtered).complains(&["cancelled"]);
    assert_eq!(text_of(here, "ended"), "40 41\n");
    assert!(!here.join("acted").exists());
}

#[cfg(slow_tests)]
#[test]
fn on_kubernetes_an_interrupt_asks_nothing_and_the_red_runs_arrive_through_the_logs() {
    let folder = workplace(RED);
    let here = folder.path();
    file(
        here,
        "items",
        json!({ "items": [{ "kind": "Job" }] }).to_string(),
    );
    let mut first = campaign(here, "--on kubernetes --shards 2 -- run SCENARIO --seeds 2");
    let first = first
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let calls = || fs::read_to_string(here.join("calls")).unwrap_or_default();
    wait_for("a look at the job", || calls().contains("get"));
    kill_process(Pid::from_child(&first), Signal::INT).unwrap();
    let first = Answer::of(first.wait_with_output().unwrap()).exits_with(4);
    assert!(!calls().contains("delete") && first.stderr.contains("--cancel runs/campaign-"));
    let attach = first
        .stderr
        .lines()
        .find_map(|line| line.split_once("again: testimony campaign "));

    let job: Value = serde_json::from_str(&text_of(here, "job.json")).unwrap();
    assert!(job["spec"]["completionMode"] == "Indexed" && job["spec"]["backoffLimitPerIndex"] == 2);
    let failed = json!({ "kind": "Job", "status": { "failedIndexes": "0-1" } });
    let items = [failed, run_pod(here, &job, 0), run_pod(here, &job, 1)];
    file(here, "items", json!({ "items": items }).to_string());
    let (_, attach) = attach.unwrap();
    let results = json(&answer(campaign(here, &format!("{attach} --json"))).exits_with(1));
    assert!(
        results["causes"][0]["count"] == 2 && results["missing"] == json!([]),
        "{results}"
    );
    assert_eq!(calls().matches("create").count(), 1);
    let path = attach.trim_start_matches("--attach ");
    assert_eq!(
        links(&text_of(here, &format!("{path}/index.html"))).len(),
        2
    );
    let red = results["causes"][0]["smallest"]["folder"].as_str().unwrap();
    testimony(here, &["replay", red]).exits_with(1);
}

#[test]
fn a_job_is_only_printed_if_that_is_asked_for_and_a_mistake_or_a_secret_is_refused() {
    let folder = workplace(&format!("secrets = ['TOKEN']\n{GREEN}"));
    let here = folder.path();
    let printed = "--on slurm --shards 7 --parallel 3 --print -- hunt SCENARIO";
    let job = ["#SBATCH --array=0-6%3", "--keep-going --seed="];
    answer(campaign(here, printed)).exits_with(0).says(&job);
    for (words, why) in [
        ("check history.jsonl", "must begin with run"),
        ("run SCENARIO", "--seeds"),
        ("run SCENARIO --seeds 6", "too few for 7 shards"),
        ("hunt SCENARIO --shard=1/2", "cannot have --shard"),
        ("run --lab sim --seeds 7 --bug nonsense", "nonsense"),
        ("hunt SCENARIO --set TOKEN=hush-hush", "holds a secret"),
    ] {
        let refused = answer(campaign(here, &format!("--on slurm --shards 7 -- {words}")));
        assert!(
            !refused
                .exits_with(2)
                .complains(&[why])
                .stderr
                .contains("hush")
        );
    }
    assert!(!here.join("calls").exists() && !here.join("runs").exists());
    typed(here, "campaign --attach .")
        .exits_with(2)
        .complains(&["not a campaign's folder"]);
}

#[cfg(slow_tests)]
#[test]
fn a_campaign_is_not_deleted_while_its_logs_cannot_be_read() {
    let folder = workplace(RED);
    let here = folder.path();
    // Without the file `items`, every `kubectl get` fails.
    let first = answer(campaign(
        here,
        "--on kubernetes --shards 1 -- run SCENARIO --seeds 2",
    ))
    .exits_with(4);
    let mut lines = first.stderr.lines();
    let (_, cancel) = lines.find_map(|line| line.split_once("--cancel ")).unwrap();
    let cancel = || answer(campaign(here, &format!("--cancel {cancel}")));
    cancel().exits_with(4).complains(&["nothing was deleted"]);
    assert!(!text_of(here, "calls").contains("delete"));
    let job: Value = serde_json::from_str(&text_of(here, "job.json")).unwrap();
    let failed = json!({ "kind": "Job", "status": { "failedIndexes": "0" } });
    let items = json!({ "items": [failed, run_pod(here, &job, 0)] });
    file(here, "items", items.to_string());
    cancel().exits_with(1);
    assert!(text_of(here, "calls").contains("delete"));
}

#[cfg(slow_tests)]
#[test]
fn a_pod_gets_the_regressions_and_a_refusal_of_pods_is_told() {
    let folder = workplace(RED);
    let here = folder.path();
    let red = RED.replace("torn-cas", "local-reads");
    file(
        here,
        NAME,
        red.replace("nodes = 3", "nodes = 1\nnemesis = 'none'"),
    );
    file(here, "red.toml", red + "nemesis = 'none'");
    typed(here, "run red.toml --seed 1").exits_with(1);
    fs::create_dir(here.join("testimony-regressions")).unwrap();
    let plan = text_of(here, "runs/latest/plan.toml");
    file(here, "testimony-regressions/stale.toml", plan);
    file(
        here,
        "items",
        json!({ "items": [{ "kind": "Job" }] }).to_string(),
    );
    let refusal = json!({ "message": "pods are forbidden: violates PodSecurity" });
    file(here, "events", json!({ "items": [refusal] }).to_string());
    file(here, "warnings", "Warning: would violate PodSecurity");
    let line = "--on kubernetes --shards 1 -- run SCENARIO --seeds 1";
    let refused = answer(campaign(here, line)).exits_with(4);
    refused.complains(&["would violate", "pods are forbidden", "`baseline`"]);
    assert!(text_of(here, "asked").contains("--context=present --namespace=default"));
    // One node has no stale replica, so only the regression can be red.
    let job: Value = serde_json::from_str(&text_of(here, "job.json")).unwrap();
    run_pod(here, &job, 0);
    assert!(text_of(here, "pod-0").contains("stale.toml is red again"));
}
