//! A campaign as an Indexed Job of Kubernetes. The logs of its pods are fetched with `kubectl`.

mod manifest;
mod status;

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::campaign::cluster::attempts::ShardState;
use crate::campaign::cluster::engine::{Engine, Logs, call, call_with_warnings};
use crate::campaign::cluster::folder::CampaignFolder;
use crate::campaign::cluster::job::{Job, KubernetesOptions, Retry};
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, interrupts};
use status::Pod;

/// The most logs of running pods that one poll fetches, and the seconds between two fetches of one
/// such log.
const RUNNING_PER_POLL: usize = 4;
const RUNNING_EVERY: f64 = 10.0;
/// The most logs of ended pods that one poll fetches. The rest wait, so that a pod which is being
/// deleted is seen in time.
const ENDED_PER_POLL: usize = 20;
/// For how many seconds fetching the log of an ended pod is retried. It comes through the kubelet,
/// which may be out of reach while the API server answers.
const LOG_PATIENCE: f64 = 120.0;

pub(crate) struct Kubernetes<'a> {
    job: &'a Job,
    watch: Stopwatch,
    /// The state of fetching each pod's log, by the pod's name.
    fetches: BTreeMap<String, Fetches>,
    logs: Logs,
    /// Why the job's first pod was refused.
    refusal: Option<String>,
}

#[derive(Clone, Copy, Default)]
struct Fetches {
    /// When to fetch the running pod's log next, in seconds since watching began.
    due: f64,
    /// When the log of the ended pod first could not be fetched.
    failing_since: Option<f64>,
    /// Whether the log is no longer requested, because it is complete or the retries have timed
    /// out.
    is_over: bool,
}

impl KubernetesOptions {
    /// Fills in kubectl's present context and namespace, which any other process may change while
    /// the campaign runs. Inside a pod kubectl has no context.
    pub(crate) fn pin(&mut self) {
        let ask = |words: &[&str]| {
            let words = ["kubectl", "config"].iter().chain(words);
            let said = call(&Vec::from_iter(words.map(|word| (*word).to_owned())), "").ok()?;
            Some(String::from_utf8_lossy(&said).trim().to_owned())
                .filter(|answer| !answer.is_empty())
        };
        self.context = self.context.take().or_else(|| ask(&["current-context"]));
        if let (Some(context), None) = (&self.context, &self.namespace) {
            let context = format!("--context={context}");
            let namespace = ask(&[
                "view",
                "--minify",
                &context,
                "--output=jsonpath={..namespace}",
            ]);
            self.namespace = namespace.or(Some("default".to_owned()));
        }
    }
}

impl<'a> Kubernetes<'a> {
    pub(crate) fn new(job: &'a Job) -> Self {
        Kubernetes {
            job,
            watch: Stopwatch::start(),
            fetches: BTreeMap::new(),
            logs: Logs::Read,
            refusal: None,
        }
    }

    fn kubectl(&self, words: &[&str]) -> Vec<String> {
        let options = &self.job.kubernetes;
        let mut all = vec!["kubectl".to_owned()];
        all.extend(words.iter().map(|word| (*word).to_owned()));
        all.extend(
            options
                .context
                .iter()
                .map(|context| format!("--context={context}")),
        );
        all.extend(
            options
                .namespace
                .iter()
                .map(|namespace| format!("--namespace={namespace}")),
        );
        all
    }

    fn selector(&self) -> String {
        format!("--selector={}={}", manifest::CAMPAIGN, self.job.name)
    }

    fn fetches_of(&self, pod: &Pod) -> Fetches {
        self.fetches.get(&pod.name).copied().unwrap_or_default()
    }

    /// The pods whose logs are to be fetched now, the most urgent first.
    fn due<'p>(&self, pods: &'p [Pod]) -> Vec<&'p Pod> {
        let now = self.watch.seconds();
        let open = || pods.iter().filter(|pod| !self.fetches_of(pod).is_over);
        let staying = |state| open().filter(move |pod| !pod.is_being_deleted && pod.state == state);
        let mut running = Vec::from_iter(staying(ShardState::Running));
        running.retain(|pod| self.fetches_of(pod).due <= now);
        running.sort_by(|a, b| self.fetches_of(a).due.total_cmp(&self.fetches_of(b).due));
        let going = open().filter(|pod| pod.is_being_deleted);
        let ended = staying(ShardState::Ended).take(ENDED_PER_POLL);
        Vec::from_iter(
            going
                .chain(ended)
                .chain(running.into_iter().take(RUNNING_PER_POLL)),
        )
    }

    fn fetch(&mut self, pod: &Pod, folder: &CampaignFolder) -> Result<()> {
        let container = format!("--container={}", manifest::CONTAINER);
        let words = ["logs", &pod.name, &container, "--request-timeout=60s"];
        let log = call(&self.kubectl(&words), "");
        let now = self.watch.seconds();
        let fetches = self.fetches.entry(pod.name.clone()).or_default();
        let has_ended = pod.state == ShardState::Ended;
        fetches.due = now + RUNNING_EVERY;
        match log {
            Ok(log) => {
                folder.store(pod.shard, pod.attempt, &log)?;
                fetches.is_over = has_ended;
                fetches.failing_since = None;
            }
            Err(error) if has_ended => {
                if fetches.failing_since.is_none() {
                    let name = &pod.name;
                    console::warn(&format!("the log of {name} is unread: {error:#}"));
                }
                fetches.is_over = now >= *fetches.failing_since.get_or_insert(now) + LOG_PATIENCE;
            }
            Err(_) => {}
        }
        Ok(())
    }

    /// Runs `kubectl get`, and returns the objects that it lists.
    fn get(&self, kinds: &str, selector: &str) -> Result<Vec<Value>> {
        let words = [
            "get",
            kinds,
            selector,
            "--output=json",
            "--request-timeout=60s",
        ];
        let mut list: Value = serde_json::from_slice(&call(&self.kubectl(&words), "")?)
            .context("kubectl get did not print JSON")?;
        let items = list.get_mut("items").and_then(Value::as_array_mut);
        let items = items.context("kubectl get did not print a list")?;
        Ok(std::mem::take(items))
    }

    /// Why the cluster refuses the job's pods. Admission accepts the job itself, so only an event
    /// tells. A user may lack the permission to list events.
    fn find_refusal(&self) -> Option<String> {
        let name = &self.job.name;
        let fields = format!("--field-selector=reason=FailedCreate,involvedObject.name={name}");
        let events = self.get("events", &fields).ok()?;
        Some(
            events
                .iter()
                .rev()
                .find_map(|event| event["message"].as_str())?
                .to_owned(),
        )
    }

    /// Gives the waiting shards the reason why the job has no pod. Only a refusal by Pod Security
    /// is an error, since a full quota may get room again.
    fn explain_waiting(&mut self, states: &mut BTreeMap<u64, ShardState>) -> Result<()> {
        let mut waiting = Vec::from_iter(states.values_mut());
        waiting.retain(|state| **state == ShardState::Waiting(None));
        if waiting.is_empty() {
            return Ok(());
        }
        if self.refusal.is_none() {
            self.refusal = self.find_refusal();
        }
        let Some(why) = &self.refusal else {
            return Ok(());
        };
        ensure!(
            !why.contains("violates PodSecurity"),
            "the cluster refuses the job's pods: {why}\nhint: choose a --namespace with the Pod \
             Security level `baseline`, or `privileged` for --privileged"
        );
        for state in waiting {
            *state = ShardState::Waiting(Some(why.clone()));
        }
        Ok(())
    }
}

impl Engine for Kubernetes<'_> {
    fn text(&self, retry: Option<Retry>) -> String {
        format!("{:#}\n", manifest::build(self.job, retry))
    }

    fn submitter(&self) -> Vec<String> {
        self.kubectl(&["create", "-f", "-"])
    }

    fn submit(&self, retry: Option<Retry>) -> Result<()> {
        call_with_warnings(&self.submitter(), &self.text(retry)).map(drop)
    }

    fn look(&mut self, folder: &CampaignFolder) -> Result<BTreeMap<u64, ShardState>> {
        let items = self.get("jobs,pods", &self.selector())?;
        let (mut states, pods) = status::parse(self.job.shards, &items);
        for pod in self.due(&pods) {
            if interrupts::count() == 0 {
                self.fetch(pod, folder)?;
            }
        }
        let ended = || pods.iter().filter(|pod| pod.state == ShardState::Ended);
        let unread = Vec::from_iter(ended().filter(|pod| !self.fetches_of(pod).is_over));
        let has_failed = ended().any(|pod| self.fetches_of(pod).failing_since.is_some());
        self.logs = match (unread.is_empty(), has_failed) {
            (false, _) => Logs::Pending,
            (true, true) => Logs::OutOfReach,
            (true, false) => Logs::Read,
        };
        states.extend(unread.iter().map(|pod| (pod.shard, ShardState::Running)));
        if pods.is_empty() {
            self.explain_waiting(&mut states)?;
        }
        Ok(states)
    }

    fn has_jobs(&self) -> Result<bool> {
        let items = self.get("jobs,pods", &self.selector())?;
        Ok(items.iter().any(|object| object["kind"] == "Job"))
    }

    fn canceller(&self) -> Vec<String> {
        self.kubectl(&["delete", "jobs", &self.selector()])
    }

    fn logs(&self) -> Logs {
        self.logs
    }

    fn keeps_jobs(&self) -> bool {
        true
    }
}
