//! Reads the states of the shards from the jobs and pods of a campaign.

use std::collections::BTreeMap;

use serde_json::Value;

use super::manifest::{CONTAINER, FIRST_ATTEMPT, NO_RETRY_EXIT_CODES, SHARD};
use crate::campaign::cluster::attempts::ShardState;

const INDEX: &str = "batch.kubernetes.io/job-completion-index";
const EARLIER_FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";

/// One attempt at a shard.
#[derive(Debug, PartialEq)]
pub(super) struct Pod {
    pub(super) name: String,
    pub(super) shard: u64,
    pub(super) attempt: u32,
    /// The pod's state, which is only ever waiting, running or ended.
    pub(super) state: ShardState,
    /// Whether the pod is being deleted, which deletes its log too.
    pub(super) is_being_deleted: bool,
    /// The exit code of the shard, if an injected sidecar keeps its pod running. The job then
    /// never learns of that end.
    unnoticed_exit: Option<u64>,
}

/// Parses the `items` of `kubectl get jobs,pods` into the state of each shard and the list of pods.
pub(super) fn parse(shards: u64, items: &[Value]) -> (BTreeMap<u64, ShardState>, Vec<Pod>) {
    // Read the oldest job first, so that a retry overrides what earlier jobs say of its shard.
    let mut jobs: Vec<&Value> = items.iter().filter(|item| item["kind"] == "Job").collect();
    jobs.sort_by_key(|job| numeric_label(job, FIRST_ATTEMPT));
    let mut states = states_from_jobs(shards, &jobs);

    // A job's status can be out of date, so correct it from the pods.
    let pods: Vec<Pod> = items
        .iter()
        .filter(|item| item["kind"] == "Pod")
        .filter_map(pod)
        .collect();
    apply_unnoticed_exits(&mut states, &jobs, &pods);
    apply_live_pods(&mut states, &pods);
    (states, pods)
}

/// The value of a job's label, if it is a number.
fn numeric_label(job: &Value, label: &str) -> Option<u64> {
    number(&job["metadata"]["labels"][label])
}

/// The state of each shard according to the last of `jobs` that covers it.
fn states_from_jobs(shards: u64, jobs: &[&Value]) -> BTreeMap<u64, ShardState> {
    // A shard that has no job any more was cancelled.
    let mut states: BTreeMap<u64, ShardState> = (1..=shards)
        .map(|shard| (shard, ShardState::Cancelled))
        .collect();
    for job in jobs {
        if let Some(retried_shard) = numeric_label(job, SHARD) {
            states.insert(retried_shard, state_of_retry(job));
        } else {
            // This is the original job, which has an index for each shard.
            states.extend((1..=shards).map(|shard| (shard, state_in(job, shard - 1))));
        }
    }
    states
}

/// The state of the only shard of a retry job.
fn state_of_retry(job: &Value) -> ShardState {
    match state_in(job, 0) {
        // `Passed` without a log would submit this retry again, under a job name that is taken.
        ShardState::Passed => ShardState::Ended,
        state => state,
    }
}

/// Ends each shard that has exited while a sidecar keeps its pod running, since its job never
/// learns of that. The `jobs` are sorted from oldest to newest.
fn apply_unnoticed_exits(states: &mut BTreeMap<u64, ShardState>, jobs: &[&Value], pods: &[Pod]) {
    let mut latest_retries = BTreeMap::new();
    for job in jobs {
        if let Some(shard) = numeric_label(job, SHARD) {
            latest_retries.insert(shard, numeric_label(job, FIRST_ATTEMPT));
        }
    }

    for pod in pods {
        let first_attempt = latest_retries.get(&pod.shard).copied().flatten();
        let is_of_latest_job = first_attempt.is_none_or(|first| u64::from(pod.attempt) >= first);
        if is_of_latest_job
            && let Some(code) = pod.unnoticed_exit
            && let Some(state) = states.get_mut(&pod.shard)
        {
            *state = if NO_RETRY_EXIT_CODES.contains(&code) {
                ShardState::Failed
            } else {
                ShardState::Ended
            };
        }
    }
}

/// Gives each shard the state of its waiting or running pod. Even a pod of a deleted job may still
/// be writing its log.
fn apply_live_pods(states: &mut BTreeMap<u64, ShardState>, pods: &[Pod]) {
    for pod in pods.iter().filter(|pod| pod.state != ShardState::Ended) {
        if let Some(state) = states.get_mut(&pod.shard)
            && *state != ShardState::Running
        {
            *state = pod.state.clone();
        }
    }
}

fn state_in(job: &Value, index: u64) -> ShardState {
    let status = &job["status"];
    let conditions = status["conditions"].as_array().into_iter().flatten();
    let is_over = |condition: &Value| {
        condition["status"] == "True"
            && (condition["type"] == "Failed" || condition["type"] == "Complete")
    };
    if lists(&status["completedIndexes"], index) {
        ShardState::Passed
    } else if lists(&status["failedIndexes"], index) {
        ShardState::Failed
    } else if conditions.into_iter().any(is_over) {
        ShardState::Cancelled
    } else {
        ShardState::Waiting(None)
    }
}

/// Whether a list such as `1,3-5` has an index.
fn lists(list: &Value, index: u64) -> bool {
    list.as_str().unwrap_or_default().split(',').any(|range| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let bounds = first.parse().ok().zip(last.parse().ok());
        bounds.is_some_and(|(first, last): (u64, u64)| (first..=last).contains(&index))
    })
}

fn pod(pod: &Value) -> Option<Pod> {
    let metadata = &pod["metadata"];
    let status = &pod["status"];
    let labels = &metadata["labels"];
    let annotations = &metadata["annotations"];
    let first_attempt = number(&labels[FIRST_ATTEMPT]).unwrap_or(1);
    let attempt = first_attempt.checked_add(number(&annotations[EARLIER_FAILURES]).unwrap_or(0))?;
    let containers = status["containerStatuses"].as_array();
    let shared = containers.filter(|all| all.len() > 1 && status["phase"] == "Running");
    let own = shared.and_then(|all| all.iter().find(|container| container["name"] == CONTAINER));
    let unnoticed_exit =
        own.and_then(|container| container["state"]["terminated"]["exitCode"].as_u64());
    Some(Pod {
        unnoticed_exit,
        name: metadata["name"].as_str()?.to_owned(),
        shard: number(&labels[SHARD]).or_else(|| number(&annotations[INDEX])?.checked_add(1))?,
        attempt: u32::try_from(attempt).ok()?,
        state: match status["phase"].as_str() {
            Some("Succeeded" | "Failed") => ShardState::Ended,
            Some("Running") if unnoticed_exit.is_some() => ShardState::Ended,
            Some("Running") => ShardState::Running,
            _ => ShardState::Waiting(obstacle(status)),
        },
        is_being_deleted: !metadata["deletionTimestamp"].is_null(),
    })
}

/// Why a pod does not start, such as an image that cannot be pulled.
fn obstacle(status: &Value) -> Option<String> {
    let waiting = &status["containerStatuses"][0]["state"]["waiting"];
    let mut conditions = status["conditions"].as_array().into_iter().flatten();
    let unscheduled = conditions
        .find(|condition| condition["type"] == "PodScheduled" && condition["status"] == "False");
    let cause = unscheduled.unwrap_or(waiting);
    let reason = cause["reason"].as_str()?;
    let message = cause["message"].as_str()?;
    Some(format!("{reason}: {message}"))
}

fn number(text: &Value) -> Option<u64> {
    text.as_str()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn state_of_only_shard(items: &[Value]) -> ShardState {
        let (states, _) = parse(1, items);
        states[&1].clone()
    }

    #[test]
    fn jobs_retries_and_pods_tell_what_each_shard_is_doing() {
        let retry = json!({ SHARD: "4", FIRST_ATTEMPT: "2" });
        let pulling = json!({ "reason": "ErrImagePull", "message": "no such image" });
        let ended = json!({ "completedIndexes": "0-1", "failedIndexes": "2,3" });
        let items = [
            json!({ "kind": "Job", "metadata": { "labels": retry } }),
            json!({ "kind": "Job", "status": ended }),
            json!({ "kind": "Pod", "status": { "phase": "Running" }, "metadata": {
                "name": "a", "labels": retry, "annotations": { INDEX: "0", EARLIER_FAILURES: "1" },
            } }),
            json!({
                "kind": "Pod",
                "metadata": { "name": "b", "annotations": { INDEX: "4" } },
                "status": { "containerStatuses": [{ "state": { "waiting": pulling } }] },
            }),
        ];
        let (states, pods) = parse(6, &items);
        let expected = [
            ShardState::Passed,
            ShardState::Passed,
            ShardState::Failed,
            ShardState::Running,
            ShardState::Waiting(Some("ErrImagePull: no such image".to_owned())),
            ShardState::Waiting(None),
        ];
        assert_eq!(Vec::from_iter(states.into_values()), expected);
        let attempts = Vec::from_iter(pods.iter().map(|pod| (pod.shard, pod.attempt)));
        assert_eq!(attempts, [(4, 3), (5, 1)]);
        assert_eq!(state_of_only_shard(&[]), ShardState::Cancelled);
    }

    #[test]
    fn a_shard_has_ended_although_a_sidecar_keeps_its_pod_running() {
        let containers = json!([
            { "name": "mesh", "state": { "running": {} } },
            { "name": CONTAINER, "state": { "terminated": { "exitCode": 137 } } },
        ]);
        let mut items = vec![
            json!({ "kind": "Job" }),
            json!({
                "kind": "Pod",
                "metadata": { "name": "a", "annotations": { INDEX: "0" } },
                "status": { "phase": "Running", "containerStatuses": containers },
            }),
        ];
        assert_eq!(state_of_only_shard(&items), ShardState::Ended);
        let retry = json!({ SHARD: "1", FIRST_ATTEMPT: "2" });
        items.push(json!({ "kind": "Job", "metadata": { "labels": retry } }));
        assert_eq!(state_of_only_shard(&items), ShardState::Waiting(None));
    }
}
