//! A hunt as JUnit cases: one for the whole hunt, and one for each finding.
//!
//! GitLab's parser (`lib/gitlab/ci/parsers/test/junit.rb`) ignores `message` and drops the text of
//! a case that passed. So a mark stands in the text, and a finding that fails nothing is skipped.
//! GitLab compares pipelines by the names of their cases, and keeps one case for each name. So a
//! name has no mark and no seed, and the groups that share a signature share a case.

use testimony_report::junit::{Case, SkippedCase};

use crate::campaign::review::trend::Mark;
use crate::campaign::review::{EarlierFinding, Group, Review};
use crate::running::rendered_run::RenderedRun;

pub(crate) struct HuntCases {
    /// The hunt's own outcome, which may be undecided or broken without any finding.
    pub(crate) whole: Case,
    pub(crate) failed: Vec<Case>,
    /// The known findings, and those of earlier hunts.
    pub(crate) skipped: Vec<SkippedCase>,
}

impl Review<'_> {
    /// `first` is the run of the first finding, whose report the hunt shows.
    pub(crate) fn to_junit(&self, first: Option<&RenderedRun>) -> HuntCases {
        let mut cases = HuntCases {
            whole: self.whole_case(first),
            failed: Vec::new(),
            skipped: Vec::new(),
        };
        for finding in &self.findings {
            cases.fail(finding);
        }
        for finding in &self.known {
            cases.skip(&finding.cause.signature, finding_text(finding));
        }
        for earlier in &self.earlier_findings {
            cases.skip(&earlier.signature, earlier_text(earlier));
        }
        cases
    }

    fn whole_case(&self, first: Option<&RenderedRun>) -> Case {
        let results = self.results;
        let mut message = self.headline();
        let mut text = self.to_summary();
        if let Some(run) = first {
            message.clone_from(&run.case.message);
            text += &format!("\n{}", run.case.text);
        }
        if let Some(marks) = self.marks_in_words() {
            message = format!("{marks}: {message}");
        }
        Case {
            name: format!("hunt of {}", results.subject.system()),
            seconds: results.seconds,
            outcome: results.outcome(),
            message,
            text,
            properties: vec![("first seed".to_owned(), results.first_seed().to_string())],
        }
    }
}

impl HuntCases {
    fn fail(&mut self, finding: &Group) {
        let name = self.name_of(&finding.cause.signature);
        let text = finding_text(finding);
        if let Some(shared) = self.text_of(&name) {
            *shared += &format!("\n\n{text}");
            return;
        }
        self.failed.push(Case {
            name,
            seconds: 0.0,
            outcome: finding.cause.outcome,
            message: headline(finding),
            text,
            properties: Vec::new(),
        });
    }

    fn skip(&mut self, signature: &str, text: String) {
        let name = self.name_of(signature);
        if let Some(shared) = self.text_of(&name) {
            *shared += &format!("\n\n{text}");
            return;
        }
        self.skipped.push(SkippedCase { name, text });
    }

    fn name_of(&self, signature: &str) -> String {
        format!("{}: {signature}", self.whole.name)
    }

    fn text_of(&mut self, name: &str) -> Option<&mut String> {
        if let Some(case) = self.failed.iter_mut().find(|case| case.name == name) {
            return Some(&mut case.text);
        }
        let case = self.skipped.iter_mut().find(|case| case.name == name)?;
        Some(&mut case.text)
    }
}

fn headline(finding: &Group) -> String {
    let what = finding.cause.smallest.brief();
    match finding.mark() {
        Some(mark) => format!("{}: {what}", mark.name()),
        None => what.to_owned(),
    }
}

fn finding_text(finding: &Group) -> String {
    let mut lines = vec![headline(finding)];
    if let Some(trend) = &finding.trend {
        lines.push(trend.to_string());
    } else if let Some(rate) = finding.rate {
        lines.push(rate.describe_with_interval());
    }
    if let Some(known) = &finding.cause.known {
        lines.push(format!("known as {}", known.entry));
        lines.extend(known.issue.clone());
    }
    lines.push(format!("again: {}", finding.cause.smallest.command));
    lines.join("\n")
}

fn earlier_text(earlier: &EarlierFinding) -> String {
    let trend = &earlier.trend;
    let mut text = format!("{}: {trend}", trend.mark.name());
    if matches!(trend.mark, Mark::New | Mark::Ongoing) {
        text += "\nit showed only in runs of other findings";
    }
    text
}

#[cfg(test)]
mod tests {
    use testimony_report::RunOutcome;

    use super::*;
    use crate::campaign::account::cause::KnownAs;
    use crate::campaign::results::Results;
    use crate::campaign::run_result::RunResult;
    use crate::campaign::schedule::{RunId, Seeds};
    use crate::campaign::subject::Subject;

    fn run(outcome: RunOutcome) -> RunResult {
        let mut run = RunResult::without_plan(RunId::default(), "it went wrong".to_owned());
        run.outcome = outcome;
        run
    }

    fn finding(signature: &str) -> RunResult {
        let mut run = run(RunOutcome::Violation);
        run.signature = Some(signature.to_owned());
        run
    }

    fn known(signature: &str) -> RunResult {
        let mut run = finding(signature);
        run.known_cause = Some(KnownAs {
            entry: "an old bug".to_owned(),
            issue: None,
        });
        run
    }

    fn hunt(runs: Vec<RunResult>) -> Results {
        let subject = Subject {
            target: "store".to_owned(),
            ..Subject::default()
        };
        let mut results = Results::new(subject, &Seeds::of(&(0..runs.len() as u64), None));
        for (seed, mut run) in (0..).zip(runs) {
            run.id.seed = seed;
            results.add(&run);
        }
        results.own().finished = true;
        results
    }

    /// The cases of a hunt with these runs, after a night with the finding `crash`.
    fn after_a_crash(runs: Vec<RunResult>) -> HuntCases {
        let before = hunt(vec![finding("crash"), finding("crash"), finding("crash")]);
        let mut results = hunt(runs);
        results.remember(vec![Review::new(&before).record()]);
        Review::new(&results).to_junit(None)
    }

    #[test]
    fn each_finding_fails_with_its_mark_in_the_text_and_not_in_the_name() {
        let cases = after_a_crash(vec![finding("crash"), finding("panic"), finding("crash")]);
        let [new, ongoing] = &cases.failed[..] else {
            panic!("{:?}", cases.failed);
        };
        assert_eq!(new.name, "hunt of store: panic");
        assert_eq!(new.outcome, RunOutcome::Violation);
        assert!(new.text.starts_with("new: "), "{new:?}");
        assert_eq!(ongoing.name, "hunt of store: crash");
        assert!(ongoing.text.starts_with("ongoing: "), "{ongoing:?}");
    }

    #[test]
    fn a_passing_hunt_skips_a_finding_that_is_gone() {
        let cases = after_a_crash((0..500).map(|_| run(RunOutcome::Pass)).collect());
        assert_eq!(cases.whole.outcome, RunOutcome::Pass);
        assert!(cases.failed.is_empty());
        assert_eq!(cases.skipped[0].name, "hunt of store: crash");
        assert!(cases.skipped[0].text.starts_with("gone: "));
    }

    #[test]
    fn an_undecided_or_broken_hunt_has_no_case_that_passes() {
        for outcome in [RunOutcome::Undecided, RunOutcome::Broken] {
            let cases = after_a_crash(vec![run(outcome)]);
            assert_eq!(cases.whole.outcome, outcome);
            assert!(cases.skipped[0].text.starts_with("unseen: "));
        }
    }

    #[test]
    fn a_known_finding_is_skipped_unless_another_run_fails_with_its_signature() {
        let mut other_kind = finding("crash");
        other_kind.cause = Some(("log".to_owned(), "it said so".to_owned()));
        let results = hunt(vec![
            known("crash"),
            known("panic"),
            finding("crash"),
            other_kind,
        ]);
        let cases = Review::new(&results).to_junit(None);
        assert_eq!(cases.failed.len(), 1);
        assert!(cases.failed[0].text.contains("it said so"));
        assert!(cases.failed[0].text.contains("known as an old bug"));
        assert_eq!(cases.skipped.len(), 1);
        assert_eq!(cases.skipped[0].name, "hunt of store: panic");
    }
}
