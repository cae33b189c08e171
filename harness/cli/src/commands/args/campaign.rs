//! The options of `testimony campaign` and `testimony merge`.

use std::path::PathBuf;

use clap::{Args, value_parser};

use super::heading;
use crate::campaign::cluster::job::{EngineKind, USUAL_IMAGE};

#[derive(Debug, Args)]
pub(crate) struct MergeArguments {
    /// The results of shards: what `--shard K/N --json` printed, or the folders that they wrote.
    #[arg(required = true)]
    pub(crate) files: Vec<PathBuf>,
    /// Mark each finding as new, ongoing or gone, by an earlier hunt's results.json or its folder;
    /// may be repeated.
    #[arg(long, value_name = "FILE")]
    pub(crate) earlier: Vec<PathBuf>,
    /// Where to write index.html and results.json.
    #[arg(long, value_name = "DIR", default_value = "runs")]
    pub(crate) out: PathBuf,
    /// Print one JSON object instead of text.
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct CampaignArguments {
    /// Where to run the shards.
    #[arg(long, value_name = "ENGINE", required_unless_present = "earlier")]
    pub(crate) on: Option<EngineKind>,
    /// How many shards share the seeds. Slurm usually allows 1001.
    #[arg(long, value_name = "N", required_unless_present = "earlier")]
    #[arg(value_parser = value_parser!(u64).range(1..=10_000))]
    pub(crate) shards: Option<u64>,
    /// How many shards run at a time. [default: all]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub(crate) parallel: Option<u64>,
    /// How many cores each shard asks for.
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = value_parser!(u16).range(1..))]
    pub(crate) cpus: u16,
    /// Print the job, and submit nothing.
    #[arg(long, conflicts_with = "json")]
    pub(crate) print: bool,
    /// Go on watching the campaign in this folder.
    #[arg(long, value_name = "DIR", group = "earlier")]
    #[arg(conflicts_with_all = ["on", "shards", "print", "command"])]
    pub(crate) attach: Option<PathBuf>,
    /// Cancel the campaign in this folder, and merge what it has found.
    #[arg(long, value_name = "DIR", group = "earlier")]
    #[arg(conflicts_with_all = ["on", "shards", "print", "command"])]
    pub(crate) cancel: Option<PathBuf>,
    /// An image with testimony on its PATH, and with your system. The default has to be on the
    /// nodes already.
    #[arg(long, default_value = USUAL_IMAGE, help_heading = heading::KUBERNETES)]
    pub(crate) image: String,
    /// The namespace of the job. [default: that of kubectl]
    #[arg(long, help_heading = heading::KUBERNETES)]
    pub(crate) namespace: Option<String>,
    /// The context of kubectl. [default: its current one]
    #[arg(long, help_heading = heading::KUBERNETES)]
    pub(crate) context: Option<String>,
    /// Run privileged pods, which the virtual and the netns lab need.
    #[arg(long, help_heading = heading::KUBERNETES)]
    pub(crate) privileged: bool,
    /// A Secret whose keys become environment variables; may be repeated.
    #[arg(long = "secret", value_name = "NAME", help_heading = heading::KUBERNETES)]
    pub(crate) secrets: Vec<String>,
    /// An option for sbatch, such as --sbatch=--partition=batch; may be repeated.
    #[arg(long, value_name = "OPTION", allow_hyphen_values = true, help_heading = heading::SLURM)]
    pub(crate) sbatch: Vec<String>,
    /// Where to create the campaign's folder. Under Slurm, the nodes have to see it.
    #[arg(long, value_name = "DIR", default_value = "runs", help_heading = heading::OUTPUT)]
    pub(crate) out: PathBuf,
    /// Print one JSON object instead of text.
    #[arg(long, help_heading = heading::OUTPUT)]
    pub(crate) json: bool,
    /// What the shards do: `run` or `hunt`, with its arguments.
    #[arg(
        last = true,
        value_name = "COMMAND",
        required_unless_present = "earlier"
    )]
    pub(crate) command: Vec<String>,
}
