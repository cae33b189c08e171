//! `--shard`: which part of a campaign this is, as it was typed or as a scheduler tells it.

/// The environment variable with the number of shards, for a scheduler that does not give it.
pub(crate) const SHARDS: &str = "TESTIMONY_SHARDS";

/// One part of a campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shard {
    /// Which part, counted from 0.
    pub(crate) part: u64,
    /// The number of parts.
    pub(crate) parts: u64,
}

/// The environment variables in which a scheduler gives a job its index and the number of jobs.
struct Scheduler {
    name: &'static str,
    index: &'static str,
    count: &'static str,
    /// The index of the first job.
    first: u64,
}

/// A job that a CI system submits inherits that system's variables, so the clusters come first.
const SCHEDULERS: [Scheduler; 5] = [
    // sbatch(1), "Output environment variables".
    Scheduler {
        name: "Slurm",
        index: "SLURM_ARRAY_TASK_ID",
        count: "SLURM_ARRAY_TASK_COUNT",
        first: 0,
    },
    // https://kubernetes.io/docs/concepts/workloads/controllers/job/#completion-mode
    Scheduler {
        name: "Kubernetes",
        index: "JOB_COMPLETION_INDEX",
        count: SHARDS,
        first: 0,
    },
    // https://docs.gitlab.com/ci/variables/predefined_variables/
    Scheduler {
        name: "GitLab",
        index: "CI_NODE_INDEX",
        count: "CI_NODE_TOTAL",
        first: 1,
    },
    // https://buildkite.com/docs/pipelines/environment-variables
    Scheduler {
        name: "Buildkite",
        index: "BUILDKITE_PARALLEL_JOB",
        count: "BUILDKITE_PARALLEL_JOB_COUNT",
        first: 0,
    },
    // https://circleci.com/docs/variables/#built-in-environment-variables
    Scheduler {
        name: "CircleCI",
        index: "CIRCLE_NODE_INDEX",
        count: "CIRCLE_NODE_TOTAL",
        first: 0,
    },
];

impl Shard {
    /// The name of the file with the shard's results.
    pub(crate) fn file_name(self) -> String {
        format!("shard-{}-of-{}.json", self.part + 1, self.parts)
    }
}

impl std::fmt::Display for Shard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.part + 1, self.parts)
    }
}

pub(crate) fn parse_shard(text: &str) -> Result<Shard, String> {
    if text == "auto" {
        return from_environment(&|name| {
            std::env::var(name).ok().filter(|value| !value.is_empty())
        });
    }
    let shape = || format!("{text:?} is neither `auto` nor of the form K/N with K from 1 to N");
    let (part, parts) = text.split_once('/').ok_or_else(shape)?;
    let part: u64 = part.parse().map_err(|_| shape())?;
    let parts: u64 = parts.parse().map_err(|_| shape())?;
    match part.checked_sub(1) {
        Some(part) if part < parts => Ok(Shard { part, parts }),
        _ => Err(shape()),
    }
}

/// Finds out which shard this process is, from the environment variables of a job scheduler. For
/// example, GitLab's `CI_NODE_INDEX=3` and `CI_NODE_TOTAL=4` mean the third of four shards.
fn from_environment(variable: &dyn Fn(&str) -> Option<String>) -> Result<Shard, String> {
    for scheduler in &SCHEDULERS {
        if let Some(job_index) = number_in(scheduler.index, variable)? {
            return shard_of_job(scheduler, job_index, variable);
        }
    }

    let names = SCHEDULERS.map(|scheduler| scheduler.index).join(", ");
    Err(format!(
        "no scheduler says which shard this is: none of {names} is set; give K/N instead"
    ))
}

/// Converts a scheduler's job index to a shard, and checks it against the number of jobs.
fn shard_of_job(
    scheduler: &Scheduler,
    index: u64,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<Shard, String> {
    let JobNumbering {
        count_variable,
        first,
        step,
    } = job_numbering(scheduler, variable)?;
    let Some(parts) = number_in(count_variable, variable)? else {
        return Err(format!(
            "{} is set, as under {}, but {count_variable} is not",
            scheduler.index, scheduler.name
        ));
    };

    match index.checked_sub(first).map(|offset| offset / step) {
        Some(part) if part < parts => Ok(Shard { part, parts }),
        _ => Err(format!(
            "{} is {index} and {count_variable} is {parts}, but the first job has {first}",
            scheduler.index
        )),
    }
}

/// How a scheduler numbers its jobs: `first`, `first + step`, and so on.
struct JobNumbering {
    /// The environment variable with the number of jobs.
    count_variable: &'static str,
    first: u64,
    step: u64,
}

/// Finds out how the jobs are numbered. Only Slurm lets the user choose that.
fn job_numbering(
    scheduler: &Scheduler,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<JobNumbering, String> {
    let mut numbering = JobNumbering {
        count_variable: scheduler.count,
        first: scheduler.first,
        step: 1,
    };
    if scheduler.name != "Slurm" {
        return Ok(numbering);
    }

    // Prefer our own variable, because an array that reruns a few tasks counts only those.
    if variable(SHARDS).is_some() {
        numbering.count_variable = SHARDS;
        return Ok(numbering);
    }

    if let Some(first) = number_in("SLURM_ARRAY_TASK_MIN", variable)? {
        numbering.first = first;
    }
    if let Some(step) = number_in("SLURM_ARRAY_TASK_STEP", variable)? {
        numbering.step = step.max(1);
    }
    Ok(numbering)
}

/// The number in the variable `name`. `None` if that is not set.
fn number_in(name: &str, variable: &dyn Fn(&str) -> Option<String>) -> Result<Option<u64>, String> {
    let Some(text) = variable(name) else {
        return Ok(None);
    };
    match text.trim().parse() {
        Ok(number) => Ok(Some(number)),
        Err(_) => Err(format!("{name} is {text:?}, which is not a number")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard_from(variables: &str) -> Result<String, String> {
        let variable = |name: &str| {
            let mut pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
            pairs
                .find(|(key, _)| *key == name)
                .map(|(_, value)| value.to_owned())
        };
        from_environment(&variable).map(|shard| shard.to_string())
    }

    #[test]
    fn every_scheduler_names_the_third_of_four_shards_in_its_own_way() {
        for variables in [
            "SLURM_ARRAY_TASK_ID=2 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=0",
            "SLURM_ARRAY_TASK_ID=3 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_MIN=1",
            "SLURM_ARRAY_TASK_ID=20 SLURM_ARRAY_TASK_COUNT=4 SLURM_ARRAY_TASK_STEP=10",
            "SLURM_ARRAY_TASK_ID=2 SLURM_ARRAY_TASK_MIN=2 TESTIMONY_SHARDS=4",
            "JOB_COMPLETION_INDEX=2 TESTIMONY_SHARDS=4 CI_NODE_INDEX=1 CI_NODE_TOTAL=9",
            "CI_NODE_INDEX=3 CI_NODE_TOTAL=4",
            "BUILDKITE_PARALLEL_JOB=2 BUILDKITE_PARALLEL_JOB_COUNT=4",
            "CIRCLE_NODE_INDEX=2 CIRCLE_NODE_TOTAL=4",
        ] {
            assert_eq!(shard_from(variables).as_deref(), Ok("3/4"), "{variables}");
        }
    }

    #[test]
    fn a_missing_or_impossible_value_is_named() {
        for (variables, why) in [
            ("CI_NODE_TOTAL=1", "no scheduler says"),
            ("JOB_COMPLETION_INDEX=2", "but TESTIMONY_SHARDS is not"),
            ("CI_NODE_INDEX=0 CI_NODE_TOTAL=4", "the first job has 1"),
            ("CIRCLE_NODE_INDEX=4 CIRCLE_NODE_TOTAL=4", "is 4 and"),
            ("CIRCLE_NODE_INDEX=x CIRCLE_NODE_TOTAL=4", "not a number"),
        ] {
            let error = shard_from(variables).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
