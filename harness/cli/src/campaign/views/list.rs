//! Results as a list with one line for each run or cause, as `run` and `simulate` print them.

use std::fmt::Write;

use testimony_report::{RunOutcome, counted};

use crate::campaign::results::Results;
use crate::campaign::subject::Method;

impl Results {
    /// A line for each violation, then the sum.
    pub(crate) fn to_list(&self) -> String {
        let mut text = String::new();
        for found in self.findings.values() {
            let _ = writeln!(text, "{found}");
        }
        for (seed, why) in &self.troubles {
            let _ = writeln!(text, "seed {seed}: {why}");
        }
        text + &self.headline() + "\n"
    }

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
        let seconds = self.seconds;
        let virtual_seconds = self.virtual_seconds();
        let (unit, effort) = match self.subject.method {
            Method::Simulate => (
                "seed",
                format!(
                    "in {virtual_seconds:.0} s of virtual time, {seconds:.1} s of real time ({:.0} \
                     times as fast)",
                    virtual_seconds / seconds.max(f64::MIN_POSITIVE)
                ),
            ),
            Method::Run | Method::Hunt => {
                let faults = counted(self.faults(), "fault");
                let lab = &self.subject.lab;
                let effort = format!("and {faults} in the {lab} lab, {seconds:.1} s");
                // The summary's count of runs includes the preliminary ones, and this does not.
                let unit = if self.clean_first_runs() > 0 {
                    "seed"
                } else {
                    "run"
                };
                (unit, effort)
            }
        };

        let mut runs = counted(self.runs(), unit);
        let failed_first_runs = self.first_runs_that(false);
        if failed_first_runs > 0 {
            runs += &format!(" and {}", counted(failed_first_runs, "first run"));
        }

        format!(
            "{}  {}: {runs}, {} passed, {}, {} undecided, {} broken; {} {effort}",
            self.outcome().name().to_uppercase(),
            self.subject.system(),
            self.count(RunOutcome::Pass),
            counted(self.count(RunOutcome::Violation), "finding"),
            self.count(RunOutcome::Undecided),
            self.count(RunOutcome::Broken),
            counted(self.operations(), "operation"),
        )
    }
}
