//! The action of `ci/github`, as GitHub's runner carries it out: as much of it as the action needs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde_json::Value;

use super::Inputs;
use super::workplace::{Ended, Workplace, yaml};

/// A repository on GitHub, with all that outlives a job.
pub(crate) struct Github {
    pub(crate) place: Workplace,
    pub(crate) artifacts: BTreeSet<String>,
    /// The repository that the action is taken from; empty if it is used by its path.
    pub(crate) source: &'static str,
    /// The inputs beside those of [`Inputs`], and the size of the matrix.
    pub(crate) more: Vec<(&'static str, &'static str)>,
    /// The number of the build, and what has started it.
    pub(crate) build: u64,
    pub(crate) event: &'static str,
    /// The keys of the caches, the oldest first.
    pub(crate) caches: Vec<String>,
    action: Value,
}

/// A job on a machine of its own.
pub(crate) struct Job<'a> {
    github: &'a mut Github,
    leg: u32,
    verdict: i32,
}

impl Github {
    pub(crate) fn new() -> Self {
        Github {
            place: Workplace::new(),
            artifacts: BTreeSet::new(),
            source: "owner/repo",
            more: Vec::new(),
            build: 7,
            event: "push",
            caches: Vec::new(),
            action: yaml("github/action.yml"),
        }
    }

    fn latest_cache(&self, prefix: &str) -> Option<&String> {
        self.caches.iter().rfind(|key| key.starts_with(prefix))
    }

    /// A leg of a matrix, in which `testimony` ends with this verdict.
    pub(crate) fn job(&mut self, leg: u32, verdict: i32) -> Job<'_> {
        let temp = self.place.path("temp");
        let _ = fs::remove_dir_all(&temp);
        fs::create_dir(temp).expect("it can be made");
        Job {
            github: self,
            leg,
            verdict,
        }
    }
}

impl Job<'_> {
    /// Uses the action once.
    pub(crate) fn uses(&mut self, [scenario, arguments, seeds]: Inputs) -> Ended {
        let mut known = BTreeMap::from([
            ("inputs.scenario".to_owned(), scenario.to_owned()),
            ("inputs.arguments".to_owned(), arguments.to_owned()),
            ("inputs.seeds".to_owned(), seeds.to_owned()),
            (
                "github.action_repository".to_owned(),
                self.github.source.to_owned(),
            ),
            ("strategy.job-index".to_owned(), self.leg.to_string()),
        ]);
        let empty = ["hunt", "first-seed", "shards", "shard", "merge"];
        known.extend(empty.map(|name| (format!("inputs.{name}"), String::new())));
        let more = [("strategy.job-total", "1")]
            .iter()
            .chain(&self.github.more);
        known.extend(more.map(|&(name, value)| (name.to_owned(), value.to_owned())));
        let steps = self.github.action["runs"]["steps"].clone();
        let mut ended = Ended {
            code: 0,
            said: String::new(),
        };
        for step in steps.as_array().expect("a list of steps") {
            if !is_due(step["if"].as_str(), ended.code != 0, &known) {
                continue;
            }
            match step["uses"].as_str() {
                Some(action) => self.use_other(action, step, &mut known),
                None => {
                    let step = self.shell(step, &mut known);
                    ended.code = ended.code.max(step.code);
                    ended.said += &step.said;
                }
            }
        }
        ended
    }

    fn shell(&self, step: &Value, known: &mut BTreeMap<String, String>) -> Ended {
        let place = &self.github.place;
        let output = place.write("output", "");
        let path = |name: &str| place.path(name).display().to_string();
        let mut env = vec![
            ("GITHUB_ACTION_PATH", path("action/ci/github")),
            ("GITHUB_JOB", "linearizability".to_owned()),
            ("GITHUB_OUTPUT", path("output")),
            ("GITHUB_RUN_ATTEMPT", "1".to_owned()),
            ("GITHUB_RUN_NUMBER", self.github.build.to_string()),
            ("GITHUB_EVENT_NAME", self.github.event.to_owned()),
            ("GITHUB_ACTIONS", "true".to_owned()),
            ("GITHUB_STEP_SUMMARY", path("temp/summary")),
            ("RUNNER_ARCH", "X64".to_owned()),
            ("RUNNER_OS", "Linux".to_owned()),
            ("RUNNER_TEMP", path("temp")),
            ("VERDICT", self.verdict.to_string()),
        ];
        for (name, value) in step["env"].as_object().into_iter().flatten() {
            env.push((name, filled(value, known)));
        }
        let env: Vec<(String, String)> = env
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect();
        let bash = ["bash", "--noprofile", "--norc", "-eo", "pipefail"];
        assert_eq!(step["shell"], "bash");
        let ended = place.shell(&bash, step["run"].as_str().expect("a script"), &env);
        let said = fs::read_to_string(output).expect("it is there");
        for (name, value) in said.lines().filter_map(|line| line.split_once('=')) {
            let id = step["id"].as_str().expect("a step with outputs has an id");
            known.insert(format!("steps.{id}.outputs.{name}"), value.to_owned());
        }
        ended
    }

    /// Simulates a step that uses one of GitHub's own actions: a cache, or an artifact's upload.
    fn use_other(&mut self, action: &str, step: &Value, known: &mut BTreeMap<String, String>) {
        let with = |name: &str| filled(&step["with"][name], known);
        let place = &self.github.place;
        let (name, _) = action.split_once('@').expect("a version is pinned");
        let copy = |from: &str, to: &str| {
            let script = format!("mkdir -p '{to}' && cp -R '{from}/.' '{to}'");
            place.shell(&["sh"], &script, &[]).exits_with(0);
        };
        match name {
            "actions/cache/restore" => {
                let has_prefix = step["with"]["restore-keys"].is_string();
                let prefixes = with(if has_prefix { "restore-keys" } else { "key" });
                let kept = prefixes
                    .lines()
                    .find_map(|prefix| self.github.latest_cache(prefix));
                if let Some(key) = kept {
                    copy(&format!("../caches/{key}"), &with("path"));
                }
                if let Some(id) = step["id"].as_str() {
                    known.insert(
                        format!("steps.{id}.outputs.cache-hit"),
                        kept.is_some().to_string(),
                    );
                }
            }
            "actions/cache/save" if self.github.caches.contains(&with("key")) => {}
            "actions/cache/save" => {
                copy(&with("path"), &format!("../caches/{}", with("key")));
                self.github.caches.push(with("key"));
            }
            "actions/upload-artifact" => {
                let name = with("name");
                assert!(place.path(&with("path")).is_dir(), "there is no evidence");
                if self.github.artifacts.insert(name.clone()) {
                    return;
                }
                assert_eq!(step["continue-on-error"], true, "409 Conflict: {name}");
                let id = step["id"].as_str().expect("a step that may fail has an id");
                known.insert(format!("steps.{id}.outcome"), "failure".to_owned());
            }
            _ => panic!("this test does not know {name}"),
        }
    }
}

/// Whether a step is carried out.
fn is_due(condition: Option<&str>, has_failed: bool, known: &BTreeMap<String, String>) -> bool {
    let is = |name: &str, value: &str| known.get(name).is_some_and(|known| known == value);
    match condition {
        None => !has_failed,
        Some(
            "(failure() || cancelled() || steps.prepare.outputs.campaign != '') && \
             steps.prepare.outputs.runs != ''",
        ) => {
            (has_failed || !is("steps.prepare.outputs.campaign", ""))
                && known.contains_key("steps.prepare.outputs.runs")
        }
        Some(all) => {
            let in_any_case = all.strip_prefix("always() && ");
            let holds = |comparison: &str| {
                if let Some((name, value)) = comparison.split_once(" == ") {
                    return is(name, value.trim_matches('\''));
                }
                let (name, value) = comparison
                    .split_once(" != ")
                    .expect("this test knows the condition");
                known.get(name).map_or("", String::as_str) != value.trim_matches('\'')
            };
            (in_any_case.is_some() || !has_failed)
                && in_any_case.unwrap_or(all).split(" && ").all(holds)
        }
    }
}

/// A text with its `${{ name }}` expressions replaced by their values.
fn filled(text: &Value, known: &BTreeMap<String, String>) -> String {
    let mut rest = text.as_str().expect("a text");
    let mut filled = String::new();
    while let Some((before, from)) = rest.split_once("${{ ") {
        let (name, after) = from.split_once(" }}").expect("an expression ends");
        let value = known
            .get(name)
            .unwrap_or_else(|| panic!("nothing is called {name}"));
        filled += before;
        filled += value;
        rest = after;
    }
    filled + rest
}
