//! What a report can show beyond its [`RunReport`](crate::RunReport) or
//! [`CheckReport`](crate::CheckReport). Programs construct those, so they cannot gain a field.

use testimony_checker::promises::losses::Losses;
use testimony_checker::transactions::Assessment;
use testimony_engine::Stretch;

use crate::overview::logs::LogFile;
use crate::overview::recap::Step;

/// Start from the default, which shows nothing more, and set what is known.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Details<'a> {
    /// The isolation levels of a history of transactions.
    pub levels: Option<&'a Assessment>,
    /// What became of the acknowledged updates.
    pub losses: Option<&'a Losses>,
    /// How a run came to its violation.
    pub story: &'a [Step],
    /// The nodes' output in the run's folder.
    pub logs: &'a [LogFile],
    /// How a run's schedule was stretched.
    pub stretch: Option<&'a Stretch>,
    /// The path of a run's page.
    pub page: Option<&'a str>,
    /// The command that looks for a run's violation in the virtual lab.
    pub search: Option<&'a str>,
}

impl<'a> Details<'a> {
    /// Only the isolation levels.
    pub fn of_levels(levels: Option<&'a Assessment>) -> Self {
        Details {
            levels,
            ..Details::default()
        }
    }
}
