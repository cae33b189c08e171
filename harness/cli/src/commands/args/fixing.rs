//! The arguments of the commands that lead from a red run to a proven fix.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::heading;
use super::options::FormatArgs;
use crate::running::planning::Overrides;
use crate::shell::limits::Limits;

#[derive(Debug, Args)]
pub(crate) struct ConfirmArguments {
    /// A failed run: its folder, or its pack.
    pub(crate) run: PathBuf,
    /// Test a fix: repeat the run until it fails, or until the bug's rate has fallen with 99 %
    /// confidence.
    #[arg(long)]
    pub(crate) fixed: bool,
    /// Start runs for this long. Those in progress then get 90 s at most to end.
    /// [default: 10m; no limit with --fixed]
    #[arg(long = "for", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub(crate) duration: Option<Duration>,
    #[command(flatten)]
    pub(crate) repeating: Repeating,
    #[command(flatten)]
    pub(crate) format: FormatArgs,
}

#[derive(Debug, Args)]
pub(crate) struct BisectArguments {
    /// A failed run whose rate `testimony confirm` has measured.
    pub(crate) run: PathBuf,
    /// A commit without the bug, and a later one that has it.
    #[arg(value_name = "GOOD..BAD")]
    pub(crate) range: String,
    /// The shell command that builds a commit. If it fails, the commit is skipped. [default: none]
    #[arg(
        long,
        value_name = "CMD",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) build: String,
    #[command(flatten)]
    pub(crate) repeating: Repeating,
    #[command(flatten)]
    pub(crate) format: FormatArgs,
}

// How a plan is repeated.
#[derive(Debug, Args)]
pub(crate) struct Repeating {
    /// How many runs at a time. [default: one per core in the sim and the virtual lab, or else 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) jobs: Option<u16>,
    /// Where to unpack a pack, and to keep a run that still fails.
    #[arg(long, default_value = "runs", help_heading = heading::OUTPUT)]
    pub(crate) out: PathBuf,
    #[command(flatten)]
    pub(crate) overrides: Overrides,
    #[command(flatten)]
    pub(crate) limits: Limits,
}

#[derive(Debug, Args)]
pub(crate) struct KeepArguments {
    /// A failed run: its folder, or its pack.
    pub(crate) run: PathBuf,
    /// Where to record the run if it is shrunk first.
    #[arg(long, default_value = "runs")]
    pub(crate) out: PathBuf,
    #[command(flatten)]
    pub(crate) limits: Limits,
    #[command(flatten)]
    pub(crate) format: FormatArgs,
}

#[derive(Debug, Args)]
pub(crate) struct PackArguments {
    /// A run's folder.
    pub(crate) run: PathBuf,
    /// The file to write. [default: the folder's name with .tar.gz]
    #[arg(long, short, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) format: FormatArgs,
}
