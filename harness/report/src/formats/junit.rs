//! JUnit XML, which every CI system shows.

use std::fmt::Write as _;
use std::io;

use crate::decision::outcome::RunOutcome;
use crate::findings::report::Report;
use crate::formats::text::Layout;

/// One test case: one run, or one checked file.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Case {
    /// The name of the test case, such as `raft, seed 42`.
    pub name: String,
    /// How long the run or the check took, in seconds.
    pub seconds: f64,
    /// The outcome of the test case.
    pub outcome: RunOutcome,
    /// One line that says why the case did not pass; empty if it passed.
    pub message: String,
    /// The full text of the report.
    pub text: String,
    /// Named values that identify and repeat the case, such as its seed and its command.
    pub properties: Vec<(String, String)>,
}

/// A test case that neither passes nor fails.
#[derive(Clone, Debug)]
pub struct SkippedCase {
    /// The name of the test case.
    pub name: String,
    /// What there is to say about it. The first line is also the message.
    pub text: String,
}

impl Report<'_> {
    /// The report as a test case.
    pub fn to_junit(&self) -> Case {
        let outcome = self.outcome();
        let timings = self.timings.unwrap_or_default();
        let mut case = Case {
            name: self.name.clone(),
            seconds: timings.parse + timings.check + timings.explain,
            outcome,
            message: String::from_iter(
                (outcome != RunOutcome::Pass).then(|| self.harm_and_reason()),
            ),
            text: self.to_text(Layout::new(false)),
            properties: Vec::new(),
        };
        if let Some(run) = &self.run {
            case.name = run.what();
            case.seconds = run.summary.worked.as_secs_f64();
            case.properties = vec![
                ("seed".to_owned(), run.plan.seed.to_string()),
                ("target".to_owned(), run.target()),
                ("folder".to_owned(), self.name.clone()),
            ];
        }
        case.properties
            .push(("command".to_owned(), self.command.clone()));
        case
    }
}

/// Writes the cases as one suite, with the skipped ones last. A violation is a failure, and
/// undecided and broken are errors.
///
/// # Errors
/// If writing to `out` fails.
pub fn write(
    suite: &str,
    cases: &[Case],
    skipped: &[SkippedCase],
    out: &mut impl io::Write,
) -> io::Result<()> {
    out.write_all(document(suite, cases, skipped).as_bytes())
}

fn document(suite: &str, cases: &[Case], skipped: &[SkippedCase]) -> String {
    let failures = cases
        .iter()
        .filter(|case| case.outcome == RunOutcome::Violation)
        .count();
    let passes = cases
        .iter()
        .filter(|case| case.outcome == RunOutcome::Pass)
        .count();
    let errors = cases.len() - failures - passes;
    let seconds: f64 = cases.iter().map(|case| case.seconds).sum();
    let suite = attribute(suite);
    let totals = format!(
        "name=\"{suite}\" tests=\"{}\" failures=\"{failures}\" errors=\"{errors}\" \
         skipped=\"{}\" time=\"{seconds:.3}\"",
        cases.len() + skipped.len(),
        skipped.len()
    );
    let mut xml = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    let _ = writeln!(xml, "<testsuites {totals}>\n  <testsuite {totals}>");
    for case in cases {
        write_case(&suite, case, &mut xml);
    }
    for case in skipped {
        write_skipped(&suite, case, &mut xml);
    }
    xml.push_str("  </testsuite>\n</testsuites>\n");
    xml
}

/// Appends a JUnit `<testcase>` element to `xml`. The name of the `suite` is already escaped.
fn write_case(suite: &str, case: &Case, xml: &mut String) {
    let name = attribute(&case.name);
    let seconds = case.seconds;
    let _ = writeln!(
        xml,
        "    <testcase classname=\"{suite}\" name=\"{name}\" time=\"{seconds:.3}\">"
    );

    write_properties(&case.properties, xml);
    match case.outcome {
        RunOutcome::Pass => {
            let _ = writeln!(xml, "      <system-out>{}</system-out>", text(&case.text));
        }
        RunOutcome::Violation => write_problem("failure", case, xml),
        RunOutcome::Undecided | RunOutcome::Broken => write_problem("error", case, xml),
    }
    xml.push_str("    </testcase>\n");
}

/// Appends a `<properties>` element, unless it would be empty.
fn write_properties(properties: &[(String, String)], xml: &mut String) {
    if properties.is_empty() {
        return;
    }
    xml.push_str("      <properties>\n");
    for (name, value) in properties {
        let name = attribute(name);
        let value = attribute(value);
        let _ = writeln!(xml, "        <property name=\"{name}\" value=\"{value}\"/>");
    }
    xml.push_str("      </properties>\n");
}

/// Appends an element named `tag` that says why the case did not pass.
fn write_problem(tag: &str, case: &Case, xml: &mut String) {
    let kind = case.outcome.name();
    let message = attribute(&case.message);
    let body = text(&case.text);
    let _ = writeln!(
        xml,
        "      <{tag} type=\"{kind}\" message=\"{message}\">{body}</{tag}>"
    );
}

fn write_skipped(suite: &str, case: &SkippedCase, xml: &mut String) {
    let name = attribute(&case.name);
    let message = attribute(case.text.lines().next().unwrap_or_default());
    let text = text(&case.text);
    let _ = writeln!(
        xml,
        "    <testcase classname=\"{suite}\" name=\"{name}\" time=\"0.000\">"
    );
    let _ = writeln!(xml, "      <skipped message=\"{message}\">{text}</skipped>");
    xml.push_str("    </testcase>\n");
}

/// Text between tags. What XML 1.0 cannot hold, even escaped, becomes U+FFFD.
fn text(raw: &str) -> String {
    raw.chars()
        .fold(String::with_capacity(raw.len()), |mut out, c| {
            match c {
                '&' => out.push_str("&amp;"),
                '<' => out.push_str("&lt;"),
                '>' => out.push_str("&gt;"),
                '\t' | '\n' | '\r' => out.push(c),
                '\u{0}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => out.push('\u{fffd}'),
                _ => out.push(c),
            }
            out
        })
}

/// Text inside a quoted attribute.
fn attribute(raw: &str) -> String {
    text(raw)
        .replace('"', "&quot;")
        .replace('\n', "&#10;")
        .replace('\r', "&#13;")
        .replace('\t', "&#9;")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn case(outcome: RunOutcome) -> Case {
        Case {
            name: "raft, seed 42".into(),
            seconds: 41.25,
            outcome,
            message: "key \"x\" <lost>\na write".into(),
            text: "]]> & \u{1b}[31m\u{0} <script>".into(),
            properties: vec![("seed".into(), "42".into())],
        }
    }

    #[test]
    fn a_suite_counts_its_cases() {
        let cases = [
            RunOutcome::Pass,
            RunOutcome::Violation,
            RunOutcome::Undecided,
            RunOutcome::Broken,
        ]
        .map(case);
        insta::assert_snapshot!(document("testimony", &cases, &[]));
    }

    #[test]
    fn nothing_that_xml_cannot_hold_is_left() {
        let xml = document("a\"b", &[case(RunOutcome::Violation)], &[]);
        assert!(!xml.contains("]]>") && !xml.contains('\u{1b}') && !xml.contains('\u{0}'));
        assert!(
            !xml.contains("<script>")
                && xml.contains("message=\"key &quot;x&quot; &lt;lost&gt;&#10;")
        );
    }

    #[test]
    fn a_skipped_case_is_counted_and_its_text_stays_text() {
        let skipped = SkippedCase {
            name: "\"a\"".into(),
            text: "gone: \"b\"\n</skipped>".into(),
        };
        let xml = document("testimony", &[case(RunOutcome::Broken)], &[skipped]);
        for part in [
            r#"tests="2" failures="0" errors="1" skipped="1""#,
            r#"name="&quot;a&quot;""#,
            "<skipped message=\"gone: &quot;b&quot;\">gone: \"b\"\n&lt;/skipped&gt;</skipped>",
        ] {
            assert!(xml.contains(part), "{xml}");
        }
    }

    #[test]
    fn a_suite_without_cases_is_a_suite() {
        assert!(document("testimony", &[], &[]).contains("tests=\"0\""));
    }
}
