//! The Indexed Job of a campaign. It is written as JSON, so that no text of the user's can be taken
//! for syntax.
//!
//! The fields are those of <https://kubernetes.io/docs/concepts/workloads/controllers/job/>.

use serde_json::{Value, json};

use crate::campaign::cluster::job::{ATTEMPTS, Job, Retry, USUAL_IMAGE};

/// The labels of jobs and their pods. Only a retry has `SHARD` and `FIRST_ATTEMPT`.
pub(super) const CAMPAIGN: &str = "testimony-campaign";
pub(super) const SHARD: &str = "testimony-shard";
pub(super) const FIRST_ATTEMPT: &str = "testimony-attempt";
/// The name of the container that runs the shard.
pub(super) const CONTAINER: &str = "shard";
/// The exit codes of a violation, a usage error and an undecided run, which are not retried.
pub(super) const NO_RETRY_EXIT_CODES: [u64; 3] = [1, 2, 3];

/// The time that a terminated shard gets to heal its cluster, judge its runs and have its log read.
const GRACE_SECONDS: u32 = 90;

/// The manifest of the Kubernetes job that runs all shards, or only the shard of `retry`.
pub(super) fn build(job: &Job, retry: Option<Retry>) -> Value {
    let name = match retry {
        Some(retry) => format!("{}-{}-{}", job.name, retry.shard, retry.attempt),
        None => job.name.clone(),
    };
    let first_attempt = retry.map_or(1, |retry| retry.attempt);

    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": { "name": name, "labels": labels(job, retry) },
        "spec": {
            "completionMode": "Indexed",
            "completions": retry.map_or(job.shards, |_| 1),
            "parallelism": retry.map_or(job.parallel, |_| 1),
            "backoffLimitPerIndex": ATTEMPTS - first_attempt,
            "podFailurePolicy": { "rules": [{
                "action": "FailIndex",
                "onExitCodes": { "operator": "In", "values": NO_RETRY_EXIT_CODES },
            }] },
            "template": pod_template(job, retry),
        },
    })
}

/// The labels by which a job and its pods are recognised later.
fn labels(job: &Job, retry: Option<Retry>) -> Value {
    let mut labels = json!({ CAMPAIGN: job.name });
    if let Some(retry) = retry {
        labels[SHARD] = retry.shard.to_string().into();
        labels[FIRST_ATTEMPT] = retry.attempt.to_string().into();
    }
    labels
}

/// The template of a pod that runs one shard.
fn pod_template(job: &Job, retry: Option<Retry>) -> Value {
    let shard = match retry {
        Some(retry) => format!("{}/{}", retry.shard, job.shards),
        None => "auto".to_owned(),
    };
    json!({
        "metadata": { "labels": labels(job, retry) },
        "spec": {
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": GRACE_SECONDS,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "containers": [container(job, &shard)],
        },
    })
}

fn container(job: &Job, shard: &str) -> Value {
    let options = &job.kubernetes;
    let variable =
        |(name, value): (String, String)| json!({ "name": name, "value": literal(&value) });
    let mut container = json!({
        "name": CONTAINER,
        "image": options.image,
        "command": ["testimony"],
        "args": Vec::from_iter(job.arguments(shard).iter().map(|word| literal(word))),
        "env": Vec::from_iter(job.environment().into_iter().map(variable)),
        // There is no CPU limit, since throttling would pause the nodes like an injected fault.
        "resources": { "requests": { "cpu": job.cpus.to_string() } },
    });
    // An image without a tag is otherwise always pulled, and no registry has ours by this name.
    if options.image == USUAL_IMAGE {
        container["imagePullPolicy"] = "IfNotPresent".into();
    }
    if !options.secrets.is_empty() {
        let source = |name| json!({ "secretRef": { "name": name } });
        container["envFrom"] = options.secrets.iter().map(source).collect();
    }
    if options.privileged {
        container["securityContext"] = json!({ "privileged": true });
    }
    container
}

/// Escapes text for arguments and variables, in which Kubernetes replaces `$(NAME)` by a value and
/// `$$` by `$`.
fn literal(text: &str) -> String {
    let mut escaped = String::new();
    for (at, character) in text.char_indices() {
        if character == '$' && text[at + 1..].starts_with(['$', '(']) {
            escaped.push('$');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What Kubernetes makes of a text in which every name is that of a variable.
    fn expanded(text: &str) -> String {
        match (text.strip_prefix("$$"), text.starts_with("$(")) {
            (Some(rest), _) => format!("${}", expanded(rest)),
            (None, true) => "a variable".to_owned(),
            _ if text.is_empty() => String::new(),
            _ => format!("{}{}", &text[..1], expanded(&text[1..])),
        }
    }

    #[test]
    fn every_short_text_is_expanded_to_itself() {
        for number in 0..4_usize.pow(6) {
            let character = |place| ['$', '(', ')', 'A'][number / 4_usize.pow(place) % 4];
            let text = String::from_iter((0..6).map(character));
            assert_eq!(expanded(&literal(&text)), text);
        }
    }
}
