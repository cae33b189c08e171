//! The interface to a scheduler (Kubernetes or Slurm), and helpers that call its command-line
//! tools.

use std::collections::BTreeMap;
use std::io::{Seek, Write};
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};

use crate::campaign::cluster::attempts::ShardState;
use crate::campaign::cluster::folder::CampaignFolder;
use crate::campaign::cluster::job::Retry;
use crate::shell::console;

/// A scheduler, and one campaign on it.
pub(crate) trait Engine {
    /// The manifest or batch script of the job for all shards, or for one `retry`.
    fn text(&self, retry: Option<Retry>) -> String;

    /// The command that submits a job, whose text it reads from standard input.
    fn submitter(&self) -> Vec<String>;

    /// Polls the state of each shard, and fetches remote logs into the folder. A shard is reported
    /// as ended only once its log is fetched, as far as that is possible.
    fn look(&mut self, folder: &CampaignFolder) -> Result<BTreeMap<u64, ShardState>>;

    /// The command that ends all jobs of the campaign, and removes what they have left.
    fn canceller(&self) -> Vec<String>;

    /// Whether a finished job stays on the cluster until the cancelling command removes it.
    fn keeps_jobs(&self) -> bool;

    /// Whether the engine knows any job of the campaign.
    fn has_jobs(&self) -> Result<bool>;

    /// Whether the last call of `look` has fetched all logs of ended tasks.
    fn logs(&self) -> Logs {
        Logs::Read
    }

    fn submit(&self, retry: Option<Retry>) -> Result<()>;
}

/// How far the logs of ended tasks have been fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Logs {
    Read,
    /// Some logs are still to be fetched by the next call of `look`.
    Pending,
    /// Fetching some logs has failed for minutes. They are still on the cluster.
    OutOfReach,
}

/// The variables with these prefixes make `squeue` and `scancel` pass over jobs, as their manual
/// pages say under "Environment variables".
const FILTERS: [&str; 2] = ["SQUEUE_", "SCANCEL_"];

/// Runs a program, never through a shell, and returns its standard output.
pub(crate) fn call(words: &[String], input: &str) -> Result<Vec<u8>> {
    Ok(output_of(words, input)?.stdout)
}

/// Runs a program like [`call`], and prints its standard error. A submission's warnings may be the
/// only sign that no task will ever start.
pub(crate) fn call_with_warnings(words: &[String], input: &str) -> Result<Vec<u8>> {
    let output = output_of(words, input)?;
    let warnings = String::from_utf8_lossy(&output.stderr);
    warnings.lines().for_each(console::tell);
    Ok(output.stdout)
}

fn output_of(words: &[String], input: &str) -> Result<Output> {
    let (program, arguments) = words.split_first().context("there is nothing to call")?;
    let mut stdin = tempfile::tempfile()?;
    stdin.write_all(input.as_bytes())?;
    stdin.rewind()?;
    #[expect(clippy::disallowed_methods, reason = "it is the engine's own client")]
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if FILTERS
            .iter()
            .any(|prefix| name.to_string_lossy().starts_with(prefix))
        {
            command.env_remove(name);
        }
    }
    let output = command.args(arguments).stdin(stdin).output();
    let output = output.with_context(|| format!("{program} cannot be started; is it on PATH?"))?;
    let status = output.status;
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(
        status.success(),
        "{program} failed ({status}): {}",
        said.trim()
    );
    Ok(output)
}
