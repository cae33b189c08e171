//! The options of elle-cli, so that `testimony check` can take its place in a pipeline.

use clap::{Args, ValueEnum};
use testimony_history::{Level, Precedence, Rule};

use super::heading;

#[derive(Clone, Debug, Args)]
pub(crate) struct Elle {
    /// Print FILE, a tab, and true, false or unknown, as elle-cli does. The level then defaults to
    /// strict-serializable.
    #[arg(long, value_enum, value_name = "FORM", conflicts_with = "follow")]
    #[arg(help_heading = heading::ELLE)]
    pub(crate) output: Option<ElleOutput>,
    /// Like --level with Elle's names; implies --output text.
    #[arg(long, short, value_name = "LEVELS", value_delimiter = ',', value_parser = level_of_model)]
    #[arg(help_heading = heading::ELLE)]
    pub(crate) consistency_models: Vec<Level>,
    /// With --consistency-models: also require the weakest level that forbids each of these
    /// anomalies.
    #[arg(long, short, value_name = "NAMES", value_delimiter = ',', value_parser = level_against)]
    #[arg(help_heading = heading::ELLE)]
    pub(crate) anomalies: Vec<Level>,
    #[arg(short = 'o', hide = true, allow_negative_numbers = true)]
    pub(crate) total: Option<i64>,
    /// Elle's time-outs, plots and sizes, which nothing here needs.
    #[arg(long = "cycle-search-timeout", short = 's', hide = true,
          aliases = ["plot-format", "plot-timeout", "max-plot-bytes", "group-size", "max-transfer"],
          short_aliases = ['p', 't', 'b', 'g'])]
    unneeded: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ElleOutput {
    Text,
    Json,
}

pub(super) fn level_of_model(word: &str) -> Result<Level, String> {
    let word = word.trim_start_matches(':').to_ascii_lowercase();
    match word.as_str() {
        "read-atomic" => Ok(Level::SessionlessReadAtomic),
        // One-copy serializability: clients cannot tell it from serializability.
        "1sr" => Ok(Level::Serializable),
        "strict-1sr" | "strong-1sr" => Ok(Level::StrictSerializable),
        "strong-session-1sr" => Ok(Level::StrongSessionSerializable),
        "strong-session-pl-1" => Ok(Level::StrongSessionReadUncommitted),
        "strong-session-pl-2" => Ok(Level::StrongSessionReadCommitted),
        "strong-pl-1" => Ok(Level::StrongReadUncommitted),
        "strong-pl-2" => Ok(Level::StrongReadCommitted),
        word => word.parse(),
    }
}

/// The weakest isolation level that forbids the anomaly with this name in Elle.
fn level_against(word: &str) -> Result<Level, String> {
    let (anomaly, precedence) = match word.rsplit_once('-') {
        Some((anomaly, "process")) => (anomaly, Precedence::Session),
        Some((anomaly, "realtime")) => (anomaly, Precedence::RealTime),
        _ => (word, Precedence::Free),
    };
    let rule = match anomaly {
        "G0" | "duplicate-elements" => Some(Rule::ReadUncommitted),
        "G1" | "G1a" | "G1b" | "G1c" | "dirty-update" | "incompatible-order" | "future-read" => {
            Some(Rule::ReadCommitted)
        }
        "internal" => Some(Rule::ReadAtomic),
        "G-single" | "G-single-item" | "lost-update" => Some(Rule::ConsistentView),
        "G-nonadjacent" | "G-nonadjacent-item" | "GSI" | "GSIa" | "GSIb" | "G-SI" | "G-SIa"
        | "G-SIb" => Some(Rule::Snapshot),
        "G2-item" | "write-skew" => Some(Rule::RepeatableRead),
        "G2" => Some(Rule::Serializable),
        _ => None,
    };
    let mut levels = Level::all().iter().copied();
    let level = levels.find(|level| Some(level.rule()) == rule && level.precedence() == precedence);
    level.ok_or_else(|| "use one of Elle's anomalies, such as G1c, G-single or G2-item".to_owned())
}
