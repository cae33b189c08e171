//! The template of `ci/gitlab`, as GitLab's runner carries it out.

use serde_json::Value;

use super::Inputs;
use super::workplace::{Ended, Workplace, yaml};

pub(crate) struct Gitlab {
    pub(crate) place: Workplace,
    job: Value,
}

impl Gitlab {
    pub(crate) fn new() -> Self {
        let place = Workplace::new();
        place.write("tip", "1111\trefs/heads/main\n");
        let mut job = yaml("gitlab/testimony.yml")[".testimony"].clone();
        job["variables"]["TESTIMONY_REPOSITORY"] = format!("{}/owner/repo", place.server()).into();
        // This runner simply keeps the folder between jobs, so the template must always cache it.
        assert_eq!(job["cache"]["when"], "always");
        assert_eq!(job["cache"]["paths"][0], ".testimony-bin");
        Gitlab { place, job }
    }

    /// The job that extends the usual one to hunt.
    pub(crate) fn hunting() -> Self {
        let mut gitlab = Gitlab::new();
        let hunt = &yaml("gitlab/testimony.yml")[".testimony-hunt"];
        assert_eq!(hunt["extends"], ".testimony");
        assert_eq!(hunt["cache"][0], gitlab.job["cache"]);
        assert_eq!(hunt["cache"][1]["when"], "always");
        assert_eq!(hunt["cache"][1]["paths"][0], ".testimony-hunts");
        gitlab.job["variables"]["TESTIMONY_HUNT"] = hunt["variables"]["TESTIMONY_HUNT"].clone();
        let timeout = hunt["timeout"].as_str().unwrap_or("1h");
        let timeout = humantime::parse_duration(timeout).expect("it is a duration");
        gitlab.set("CI_JOB_TIMEOUT", &timeout.as_secs().to_string());
        gitlab.job["after_script"] = hunt["after_script"].clone();
        gitlab
    }

    pub(crate) fn pin(&mut self, version: &str) {
        self.set("TESTIMONY_VERSION", version);
    }

    pub(crate) fn set(&mut self, variable: &str, value: &str) {
        self.job["variables"][variable] = value.into();
    }

    /// One job, in which `testimony` ends with this verdict.
    pub(crate) fn job(&mut self, [scenario, arguments, seeds]: Inputs, verdict: i32) -> Ended {
        let variables = self.job["variables"]
            .as_object()
            .expect("there are variables");
        let text = |value: &Value| value.as_str().expect("a variable is text").to_owned();
        let usual = variables
            .iter()
            .map(|(name, value)| (name.clone(), text(value)));
        let said = [
            ("TESTIMONY_SCENARIO", scenario),
            ("TESTIMONY_ARGUMENTS", arguments),
            ("TESTIMONY_SEEDS", seeds),
            ("CI_PIPELINE_IID", "7"),
            ("VERDICT", &verdict.to_string()),
        ];
        let said = said.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let env: Vec<(String, String)> = usual.chain(said).collect();
        let lines = self.job["script"].as_array().expect("a list of lines");
        let script: Vec<String> = lines.iter().map(text).collect();
        // An image may have no bash.
        let ended = self.place.shell(&["sh", "-e"], &script.join("\n"), &env);
        for line in self.job["after_script"].as_array().into_iter().flatten() {
            self.place
                .shell(&["sh", "-e"], &text(line), &env)
                .exits_with(0);
        }
        ended
    }
}
