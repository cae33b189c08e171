//! A campaign as a job array of Slurm. Its tasks write their logs into the campaign's folder.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};
use testimony_engine::quoted;

use crate::campaign::cluster::attempts::ShardState;
use crate::campaign::cluster::engine::{Engine, call, call_with_warnings};
use crate::campaign::cluster::folder::CampaignFolder;
use crate::campaign::cluster::job::{ATTEMPTS, Job, Retry};

/// The reasons of a pending job that need no remark (squeue(1), "Job reason codes").
const USUAL_REASONS: [&str; 4] = ["None", "Resources", "Priority", "JobArrayTaskLimit"];

/// The file in the campaign's folder that lists the ids of its jobs.
const IDS: &str = "slurm-jobs";

pub(crate) struct Slurm<'a>(pub(crate) &'a Job);

impl Slurm<'_> {
    fn file_of_ids(&self) -> PathBuf {
        Path::new(&self.0.slurm.logs).with_file_name(IDS)
    }

    /// The ids of the campaign's jobs. An option or `SBATCH_JOB_NAME` may rename a job, so only its
    /// id finds it for certain. A campaign of release 0.1.2 has no ids, and goes by its name.
    fn ids(&self) -> Vec<String> {
        let listed = fs::read_to_string(self.file_of_ids()).unwrap_or_default();
        Vec::from_iter(listed.split_whitespace().map(str::to_owned))
    }

    /// A line for each task of the campaign that has not ended: its index, state and reason.
    fn queue(&self) -> Result<String> {
        let ids = self.ids();
        // `--jobs` fails for a job that Slurm has forgotten.
        let (chosen, format) = if ids.is_empty() {
            (format!("--name={}", self.0.name), "--format=%K %T %r")
        } else {
            ("--me".to_owned(), "--format=%F %K %T %r")
        };
        let words = ["squeue", "--all", "--array", "--noheader", format, &chosen];
        let queue = String::from_utf8_lossy(&call(&words.map(str::to_owned), "")?).into_owned();
        if ids.is_empty() {
            return Ok(queue);
        }
        let tasks = queue.lines().filter_map(|line| line.trim().split_once(' '));
        let own = tasks.filter(|(job, _)| ids.iter().any(|id| id == job));
        Ok(own.map(|(_, task)| format!("{task}\n")).collect())
    }
}

impl Engine for Slurm<'_> {
    /// The batch script that runs all shards, or only the shard of `retry`.
    fn text(&self, retry: Option<Retry>) -> String {
        let Slurm(job) = self;

        // Put the user's text after the first command, where Slurm no longer reads `#SBATCH` lines.
        let header = sbatch_header(job, retry);
        let exports = export_lines(job);
        let retry_loop = retry_loop(job);
        format!("{header}set -u\n{exports}{retry_loop}")
    }

    fn submitter(&self) -> Vec<String> {
        let own = ["sbatch", "--parsable"].map(str::to_owned);
        [&own, &self.0.slurm.sbatch[..]].concat()
    }

    fn submit(&self, retry: Option<Retry>) -> Result<()> {
        let said = call_with_warnings(&self.submitter(), &self.text(retry)).map_err(|error| {
            if error
                .to_string()
                .contains("Invalid job array specification")
            {
                anyhow!(
                    "{error}\nhint: --shards may be at most MaxArraySize, usually 1001; `scontrol \
                     show config` has it"
                )
            } else {
                error
            }
        })?;
        // sbatch prints the id, and after a semicolon perhaps the name of the cluster.
        let said = String::from_utf8_lossy(&said);
        let mut printed = said
            .lines()
            .filter_map(|line| line.trim().split(';').next());
        let id = printed.rfind(|word| word.parse::<u64>().is_ok());
        let ids = [self.ids(), Vec::from_iter(id.map(str::to_owned))].concat();
        Ok(fs::write(self.file_of_ids(), ids.join("\n"))?)
    }

    fn look(&mut self, _: &CampaignFolder) -> Result<BTreeMap<u64, ShardState>> {
        Ok(states(self.0.shards, &self.queue()?))
    }

    fn has_jobs(&self) -> Result<bool> {
        Ok(!self.queue()?.trim().is_empty())
    }

    fn canceller(&self) -> Vec<String> {
        let mut chosen = self.ids();
        if chosen.is_empty() {
            chosen.push(format!("--name={}", self.0.name));
        }
        [vec!["scancel".to_owned()], chosen].concat()
    }

    fn keeps_jobs(&self) -> bool {
        false
    }
}

/// The first lines of the batch script, which ask Slurm for one array task for each shard to run.
fn sbatch_header(job: &Job, retry: Option<Retry>) -> String {
    let Job { name, cpus, .. } = job;
    // Shards are counted from 1, and tasks from 0. `%N` runs at most N tasks at once.
    let tasks = match retry {
        Some(retry) => (retry.shard - 1).to_string(),
        None => format!("0-{}%{}", job.shards - 1, job.parallel),
    };
    format!(
        "#!/bin/sh
#SBATCH --job-name={name}
#SBATCH --array={tasks}
#SBATCH --ntasks=1
#SBATCH --cpus-per-task={cpus}
#SBATCH --output=/dev/null
"
    )
}

/// A line of shell code for each of the job's environment variables.
fn export_lines(job: &Job) -> String {
    let mut exports = String::new();
    for (name, value) in job.environment() {
        let _ = writeln!(exports, "export {}", quoted(&format!("{name}={value}")));
    }
    exports
}

/// The shell command that runs one shard.
fn shard_command(job: &Job) -> String {
    let words = [vec![job.slurm.program.clone()], job.arguments("auto")].concat();
    let quoted_words: Vec<_> = words.iter().map(|word| quoted(word)).collect();
    quoted_words.join(" ")
}

/// The shell code that runs a shard up to [`ATTEMPTS`] times. It skips attempts whose logs exist,
/// so a task that Slurm requeues makes the next attempt.
fn retry_loop(job: &Job) -> String {
    let attempt_numbers: Vec<String> = (1..=ATTEMPTS).map(|number| number.to_string()).collect();
    let attempts = attempt_numbers.join(" ");
    let command = shard_command(job);
    let directory = quoted(&job.slurm.directory);
    let logs = quoted(&job.slurm.logs);
    format!(
        r#"logs={logs}
mkdir -p "$logs" || exit 4
# When Slurm ends the task, the shard gets the time to say what it has found.
cancelled=false
trap cancelled=true TERM
for attempt in {attempts}; do
    log=$logs/$((SLURM_ARRAY_TASK_ID + 1)).$attempt.log
    [ ! -e "$log" ] || continue
    (cd {directory} && exec {command}) >"$log" 2>&1
    code=$?
    # A verdict or a usage error stands. A shard that was killed or broken runs again.
    if [ "$code" -le 3 ] || $cancelled; then exit "$code"; fi
done
exit 4
"#
    )
}

/// The state of each shard, from the output of `squeue`. A task that is not listed has ended.
fn states(shards: u64, queue: &str) -> BTreeMap<u64, ShardState> {
    let mut states = BTreeMap::from_iter((1..=shards).map(|shard| (shard, ShardState::Ended)));
    for line in queue.lines() {
        let mut words = line.trim().splitn(3, ' ');
        let task = words.next().and_then(|word| word.parse::<u64>().ok());
        if let Some(state) = task.and_then(|task| states.get_mut(&task.checked_add(1)?)) {
            let word = words.next();
            let reason = words.next();
            let reason = reason.filter(|reason| !USUAL_REASONS.contains(reason));
            *state = match word {
                Some("PENDING") => ShardState::Waiting(reason.map(str::to_owned)),
                _ => ShardState::Running,
            };
        }
    }
    states
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queue_tells_what_each_shard_is_doing() {
        let queue = "0 COMPLETING None\n2 PENDING Resources\n3 PENDING Nodes are DOWN\nnoise\n";
        let expected = [
            ShardState::Running,
            ShardState::Ended,
            ShardState::Waiting(None),
            ShardState::Waiting(Some("Nodes are DOWN".to_owned())),
        ];
        assert_eq!(Vec::from_iter(states(4, queue).into_values()), expected);
    }
}
