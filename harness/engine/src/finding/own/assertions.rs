//! Reads the lines that the Antithesis SDKs write to `ANTITHESIS_SDK_LOCAL_OUTPUT`.
//!
//! The format is that of `src/assert/mod.rs` in the crate `antithesis_sdk`, and of `_assertinfo.py`
//! in PyPI's `antithesis`, both 0.4.0. A program writes an assertion once when it declares it, once
//! when its condition is first true, and once when it is first false.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Deserializer, Value as Json};

use super::EVIDENCE_MAX;
use crate::cluster::node::NodeName;
use crate::finding::output::shortened;
use crate::finding::record::{Finding, FindingKind};
use crate::units::nanos::Nanos;

/// The most different assertions in a run, and the most failed ones that are reported.
const ASSERTIONS_MAX: usize = 100_000;
const FAILURES_MAX: usize = 20;

/// The assertions that some runs have declared or reached, by their messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Assertions {
    all: BTreeMap<String, AssertionState>,
    #[serde(skip)]
    failures: usize,
    #[serde(skip)]
    hits: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct AssertionState {
    place: String,
    /// Whether the assertion was reached; a `sometimes` only counts with a true condition.
    met: bool,
}

/// A line of the SDK's output. Lines with guidance or the SDK's version hold no assertion.
#[derive(Deserialize)]
struct SdkLine {
    antithesis_assert: Option<SdkAssertion>,
}

#[derive(Deserialize)]
struct SdkAssertion {
    assert_type: AssertType,
    message: String,
    #[serde(deserialize_with = "truth")]
    condition: bool,
    hit: bool,
    must_hit: bool,
    #[serde(default)]
    location: Json,
    #[serde(default)]
    details: Json,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

/// Python's SDK writes a condition as the program gave it, such as a list, and tests it with `if`.
fn truth<'de, D: serde::Deserializer<'de>>(from: D) -> Result<bool, D::Error> {
    Ok(match Json::deserialize(from)? {
        Json::Null => false,
        Json::Bool(holds) => holds,
        Json::Number(number) => number.as_f64() != Some(0.0),
        Json::String(text) => !text.is_empty(),
        Json::Array(items) => !items.is_empty(),
        Json::Object(entries) => !entries.is_empty(),
    })
}

/// Whether a line of standard output is the one that the Python SDK prints when it is imported.
/// An empty line follows it.
pub fn is_banner(line: &str) -> bool {
    line.starts_with("Assertion output will be sent to: ")
}

impl Assertions {
    /// The name of the file in a run's folder.
    pub const FILE: &'static str = "assertions.json";

    /// Reads a line, and returns its failed assertions. `source` has the name of the program that
    /// wrote the line, and its node if it is one.
    ///
    /// # Errors
    /// Why the line cannot be read, so that it may hide a failure.
    pub fn read(
        &mut self,
        time: Nanos,
        source: (&str, Option<&NodeName>),
        line: &str,
    ) -> Result<Vec<Finding>, String> {
        let (program, node) = source;
        let mut findings = Vec::new();
        // An SDK that writes the newline separately lets two threads share a line. One that
        // truncates the file in a child process leaves zeros before the parent's next line.
        for parsed in Deserializer::from_str(line.trim_start_matches('\0')).into_iter::<SdkLine>() {
            let parsed = parsed.map_err(|error| shortened(&error.to_string(), EVIDENCE_MAX))?;
            let Some(assertion) = parsed.antithesis_assert else {
                continue;
            };
            self.note(&assertion)?;
            if assertion.has_failed() && self.failures < FAILURES_MAX {
                self.failures += 1;
                findings.push(assertion.finding(time, program, node));
            }
        }
        Ok(findings)
    }

    fn note(&mut self, assertion: &SdkAssertion) -> Result<(), String> {
        let met = assertion.hit
            && (assertion.condition || assertion.assert_type != AssertType::Sometimes);
        self.hits += u64::from(met);
        if met || assertion.must_hit {
            let first = AssertionState {
                place: assertion.place(),
                met,
            };
            self.all.entry(assertion.message()).or_insert(first).met |= met;
        }
        if self.all.len() > ASSERTIONS_MAX {
            Err(format!(
                "a run has at most {ASSERTIONS_MAX} different messages"
            ))
        } else {
            Ok(())
        }
    }

    /// Adds the assertions of another run.
    pub fn extend(&mut self, other: &Assertions) {
        for (message, state) in &other.all {
            self.all
                .entry(message.clone())
                .or_insert_with(|| state.clone())
                .met |= state.met;
        }
    }

    /// Whether no program has written an assertion.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// How many of the lines that were read say that an assertion was met.
    pub fn hits(&self) -> u64 {
        self.hits
    }

    /// How many assertions were met.
    pub fn met(&self) -> usize {
        self.all.values().filter(|state| state.met).count()
    }

    /// The message and the source location of each assertion that was never met.
    pub fn unmet(&self) -> Vec<String> {
        let unmet = self.all.iter().filter(|(_, state)| !state.met);
        unmet
            .map(|(message, state)| format!("\"{message}\" at {}", state.place))
            .collect()
    }
}

impl fmt::Display for Assertions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} were met", self.met(), self.all.len())
    }
}

impl SdkAssertion {
    fn has_failed(&self) -> bool {
        self.hit
            && match self.assert_type {
                AssertType::Always => !self.condition,
                AssertType::Sometimes => false,
                AssertType::Reachability => !self.must_hit,
            }
    }

    fn message(&self) -> String {
        shortened(&self.message, EVIDENCE_MAX)
    }

    fn place(&self) -> String {
        let file = self.location["file"].as_str().unwrap_or("an unknown place");
        let line = self.location["begin_line"]
            .as_u64()
            .map(|line| format!(":{line}"));
        shortened(file, EVIDENCE_MAX) + &line.unwrap_or_default()
    }

    /// The finding for this failed assertion. Its cause omits the source location, which a fix or a
    /// bisection moves.
    fn finding(&self, time: Nanos, program: &str, node: Option<&NodeName>) -> Finding {
        let message = self.message();
        let place = self.place();
        let what = match self.assert_type {
            AssertType::Reachability => "reached the unreachable",
            _ => "failed the assertion",
        };
        let text = format!("{program} {what} \"{message}\" at {place}.");
        let mut finding = Finding::new(
            FindingKind::Assertion,
            time,
            Vec::from_iter(node.cloned()),
            text,
        );
        if !self.details.is_null() {
            finding
                .lines
                .push(shortened(&self.details.to_string(), 4 * EVIDENCE_MAX));
        }
        finding.because(&message)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn line(kind: &str, must_hit: bool, hit: bool, condition: bool) -> String {
        let location = json!({"file": "a.rs", "begin_line": 7});
        let assertion = json!({
            "assert_type": kind, "must_hit": must_hit, "hit": hit, "condition": condition,
            "message": "term 1", "location": location, "details": {"a": 1},
        });
        json!({ "antithesis_assert": assertion }).to_string()
    }

    /// The numbers of failed, met and unmet assertions.
    fn counts(line: &str) -> Result<[usize; 3], String> {
        let mut all = Assertions::default();
        let failed = all.read(Nanos::ZERO, ("n1", None), line)?;
        Ok([failed.len(), all.met(), all.unmet().len()])
    }

    #[test]
    fn each_of_the_five_assertions_is_judged_when_declared_true_and_false() {
        let none = [0, 0, 0];
        let unmet = [0, 0, 1];
        let met = [0, 1, 0];
        let failed = [1, 1, 0];
        for (kind, must_hit, expected) in [
            ("always", true, [unmet, met, failed]),
            ("always", false, [none, met, failed]),
            ("sometimes", true, [unmet, met, unmet]),
            ("reachability", true, [unmet, met, met]),
            ("reachability", false, [none, failed, failed]),
        ] {
            let cases = [(false, false), (true, true), (true, false)];
            let found =
                cases.map(|(hit, holds)| counts(&line(kind, must_hit, hit, holds)).unwrap());
            assert_eq!(found, expected, "{kind}, {must_hit}");
        }
    }

    #[test]
    fn a_condition_of_any_type_counts_as_in_python() {
        let failure = line("always", true, true, false);
        let with = |field: &str| counts(&failure.replace("\"condition\":false", field));
        for condition in ["null", "0", "-0.0", "\"\"", "[]", "{}"] {
            let found = with(&format!("\"condition\":{condition}"));
            assert_eq!(found, Ok([1, 1, 0]), "{condition}");
        }
        for condition in ["-1", "0.5", "\"false\"", "[0]", "{\"a\":null}"] {
            let found = with(&format!("\"condition\":{condition}"));
            assert_eq!(found, Ok([0, 1, 0]), "{condition}");
        }
        assert!(with("\"other\":true").is_err());
    }

    #[test]
    fn a_failure_is_found_behind_other_text_and_a_torn_one_is_an_error() {
        let failure = line("always", true, true, false);
        assert_eq!(
            counts(&format!("\0\0{{\"antithesis_sdk\":1}}{failure}")),
            Ok([1, 1, 0])
        );
        assert!((1..failure.len()).all(|end| counts(&failure[..end]).is_err()));
    }
}
