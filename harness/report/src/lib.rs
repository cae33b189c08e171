//! A recording and its verdict, turned into what people and programs read: text for a terminal,
//! JSON, JUnit XML, annotations and a summary for GitHub, one self-contained HTML page, and the
//! files that hold a verdict's evidence.
//!
//! Everything here is a function from data to text or to an [`std::io::Write`]. There is no clock,
//! no file and no network in this crate; the same data gives the same bytes.

pub mod behind;
pub mod check_report;
pub mod denied;
pub mod evidence;
pub mod github;
pub mod html;
pub mod json;
pub mod junit;
pub mod order;
pub mod outcome;
pub mod run_report;
pub mod stopped_early;
pub mod story;
pub mod text;
pub mod understanding;

mod advice;
mod consistency;
mod errors;
mod markdown;
mod nemesis;
mod paint;
mod phrase;
mod plot;
mod scene;
mod table;

pub use check_report::{CheckReport, Timings};
pub use outcome::RunOutcome;
pub use phrase::counted;
pub use run_report::RunReport;
pub use scene::surroundings::neighbours;
pub use stopped_early::StoppedEarly;
pub use understanding::Tally;
