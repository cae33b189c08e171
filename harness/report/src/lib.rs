//! A recording and its verdict, turned into what people and programs read: text for a terminal,
//! JSON, JUnit XML, annotations and a summary for GitHub, one self-contained HTML page, and the
//! files that hold a verdict's evidence.
//!
//! Everything here is a function from data to text or to an [`std::io::Write`]. There is no clock,
//! no file and no network in this crate; the same data gives the same bytes.

mod blame;
pub mod evidence;
mod findings;
mod formats;
mod overview;
mod words;

mod plot;
mod scene;

pub use blame::{behind, denied, power};
pub use findings::promise;
pub use findings::{check_report, order, outcome, run_report, stopped_early, story, understanding};
pub use formats::{github, html, json, junit, text};

pub use findings::check_report::{CheckReport, Timings};
pub use findings::outcome::RunOutcome;
pub use findings::run_report::RunReport;
pub use findings::stopped_early::StoppedEarly;
pub use findings::understanding::Tally;
pub use overview::coverage::warnings;
pub use overview::details::Details;
pub use overview::logs::{LogFile, LogLine};
pub use overview::recap;
pub use scene::surroundings::neighbours;
pub use words::phrase::counted;
