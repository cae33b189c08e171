//! Results as a list with one line for each cause, as `run` and `merge` print them.

use std::fmt::Write;

use testimony_report::{RunOutcome, counted};

use crate::campaign::results::Results;

impl Results {
    /// A line for each cause and for what is missing, then the sum.
    pub(crate) fn to_text(&self) -> String {
        let mut text = String::new();
        for cause in self.causes() {
            let _ = match cause.count {
                1 => writeln!(text, "{}", cause.smallest),
                count => writeln!(text, "{count} runs, the smallest is {}", cause.smallest),
            };
        }
        text.extend(
            self.known_in_words()
                .map(|words| format!("known: {words}\n")),
        );
        for assertion in self.coverage().assertions.unmet() {
            let _ = writeln!(text, "never met: {assertion}");
        }
        for sentence in self
            .notes
            .iter()
            .chain(&self.panics())
            .chain(&self.missing())
        {
            let _ = writeln!(text, "{sentence}");
        }
        text + &self.headline() + "\n"
    }

    /// One line with the campaign's outcome, the number of runs of each outcome, and the work done.
    pub(super) fn headline(&self) -> String {
        format!(
            "{}  {}: {}, {} passed, {}, {} undecided, {} broken; {}",
            self.outcome().name().to_uppercase(),
            self.subject.system(),
            self.describe_run_count(),
            self.count(RunOutcome::Pass),
            counted(self.count(RunOutcome::Violation), "finding"),
            self.count(RunOutcome::Undecided),
            self.count(RunOutcome::Broken),
            self.describe_work_done(),
        )
    }

    /// Says how many runs were made, such as "20 seeds and 1 first run".
    fn describe_run_count(&self) -> String {
        // The summary's count of runs includes the first runs, and this does not.
        let unit = if self.clean_first_runs() > 0 {
            "seed"
        } else {
            "run"
        };
        let mut text = counted(self.runs(), unit);
        let failed_first_runs = self.first_runs_that(false);
        if failed_first_runs > 0 {
            text += &format!(" and {}", counted(failed_first_runs, "first run"));
        }
        text
    }

    /// Says how many operations were made, and how long that took.
    fn describe_work_done(&self) -> String {
        let operations = counted(self.operations(), "operation");
        let faults = counted(self.faults(), "fault");
        let lab = &self.subject.lab;
        let seconds = self.seconds;
        format!("{operations} and {faults} in the {lab} lab, {seconds:.1} s")
    }
}
