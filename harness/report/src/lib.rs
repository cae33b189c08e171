//! Turns a history and its verdict into what people and programs read. A [`Report`] holds all that
//! is known, and writes itself as text for a terminal, JSON, JUnit XML, an annotation or a summary
//! for GitHub, or one self-contained HTML page. [`evidence`] writes the files that prove a verdict.
//!
//! Everything here is a function from data to text or to an [`std::io::Write`]. There is no clock,
//! no file and no network in this crate; the same data gives the same bytes.
//!
//! This crate is internal to Testimony, and may change in any release. Only [`RunOutcome`] is
//! promised, as `testimony::Outcome`.

mod blame;
mod decision;
pub mod evidence;
mod exploration;
mod findings;
mod formats;
mod overview;
mod plot;
mod scene;
mod words;

pub use blame::{absent, behind, denied, power};
pub use decision::outcome::RunOutcome;
pub use decision::properties::RunProperties;
pub use decision::{Decision, Evidence, ExcusedAnswers, ProofState, decide, own_fault_name};
pub use exploration::{Exploration, PageFocus, TraceKey};
pub use findings::figures::Figures;
pub use findings::file::completes_too_few;
pub use findings::property::verdict_name;
pub use findings::report::{Detail, Report, Timings};
pub use findings::run::RunFacts;
pub use findings::run::finding::Violation;
pub use findings::run::logs::{LogFile, LogLine};
pub use findings::run::stops::NumberedOperation;
pub use findings::stopped_early::StoppedEarly;
pub use findings::understanding;
pub use formats::junit;
pub use formats::quotation;
pub use overview::abridger::Abridger;
pub use overview::harm::HarmKind;
pub use overview::recap;
pub use scene::nemesis::healed_at;
pub use scene::surroundings::neighbours;
pub use words::advice::{left_out, not_checked, uncalled};
pub use words::phrase::counted;

/// The page of many runs.
pub mod campaign {
    pub use crate::overview::campaign::{
        CampaignPage, CauseEntry, KnownEntry, PageTable, RunEntry, ShardEntry,
    };
}

/// Output for GitHub Actions: annotations on standard output, and a step summary in Markdown.
pub mod github {
    pub use crate::formats::github::{Annotations, Page, of_hunt, summary_of_lost, warning};
}

/// Verdicts as JSON.
pub mod json {
    pub use crate::formats::json::{RunObjection, of_history, of_run};
}

/// Text for a terminal.
pub mod text {
    pub use crate::formats::text::Layout;
}
