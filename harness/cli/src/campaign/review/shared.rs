//! Finds what the runs of a finding share, and passing runs lack.
//!
//! Each circumstance divides the runs into those with it and those without. Fisher's exact test
//! gives the chance that so many of the failing runs would have it if it did not matter. Hundreds
//! of circumstances are tried, so that chance is multiplied by their number (Bonferroni). They are
//! chosen from all runs together, whatever their outcomes, or else the test would not hold.

use std::collections::BTreeMap;
use std::fmt;

use testimony_engine::hunt::LogKinds;

use crate::campaign::account::circumstances::CircumstanceCounts;
use crate::campaign::account::counts::{Counts, count_of, total};
use crate::judge::rate::Rate;

/// The accepted chance that a hunt gives any hint although no circumstance matters.
const FALSE_HINTS: f64 = 0.03;
const NAMED_MAX: usize = 5;
/// The most log lines among the hints. One event often logs many lines, which would crowd out the
/// rest.
const LINES_NAMED_MAX: usize = 2;
/// With many runs, even a slight difference is significant. So a circumstance is reported only if
/// `SHARE_MIN` of the failing runs have it, and its odds ratio exceeds `ODDS_MIN`.
const SHARE_MIN: f64 = 0.5;
const ODDS_MIN: f64 = 3.0;
/// Into how many ranges a setting's numeric values are split, with about equally many runs in each.
const PARTS: u64 = 6;

/// A feature of a run that may correlate with a failure: a setting, fault, workload or log line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Circumstance {
    Setting {
        name: String,
        values: ValueSet,
    },
    Fault(String),
    Workload(String),
    /// A kind of log line.
    Line(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ValueSet {
    One(String),
    /// A range of numbers with one unit, including both ends.
    Range {
        low: u64,
        high: u64,
        unit: String,
    },
}

/// A circumstance that is more frequent in a finding's runs than chance explains.
#[derive(Clone, Debug)]
pub(crate) struct SharedCircumstance {
    pub(crate) circumstance: Circumstance,
    pub(crate) failing: Rate,
    pub(crate) passing: Rate,
    /// Whether `passing` is only an upper bound, because not all log lines of passing runs were
    /// counted.
    is_upper_bound: bool,
    chance: f64,
}

/// The most significant differences between one finding's runs and the passing runs. `findings` is
/// the number of findings tested, for the Bonferroni correction.
pub(super) fn find(
    signature: &str,
    failing: &CircumstanceCounts,
    passing: &CircumstanceCounts,
    findings: usize,
) -> Vec<SharedCircumstance> {
    if failing.runs < 2 || passing.is_empty() {
        return Vec::new();
    }
    let mut all = passing.clone();
    all.add(failing);
    let candidates = candidates(&all);
    let chance_max = FALSE_HINTS / (findings * candidates.len()) as f64;
    let compared = candidates.into_iter();
    let compared = compared.filter_map(|candidate| compare(candidate, failing, passing));
    let mut clear = Vec::from_iter(compared.filter(|shared| shared.chance <= chance_max));
    clear.sort_by(|hint, other| hint.chance.total_cmp(&other.chance));
    let mut named = Vec::new();
    for shared in clear {
        if named.len() < NAMED_MAX && adds_information(&shared.circumstance, signature, &named) {
            named.push(shared);
        }
    }
    named
}

/// The circumstances that at least two of these runs had, but not all.
fn candidates(all: &CircumstanceCounts) -> Vec<Circumstance> {
    let mut candidates = Vec::new();
    for (name, values) in &all.settings {
        for values in value_sets(values) {
            let name = name.clone();
            candidates.push(Circumstance::Setting { name, values });
        }
    }
    candidates.extend(all.faults.keys().cloned().map(Circumstance::Fault));
    candidates.extend(all.workloads.keys().cloned().map(Circumstance::Workload));
    candidates.extend(all.lines.keys().cloned().map(Circumstance::Line));
    candidates.retain(|candidate| (2..all.runs).contains(&candidate.runs_among(all)));
    candidates
}

/// Chooses which values of a setting to test for a correlation with failures: each word, each
/// frequent number, and a few ranges of numbers.
fn value_sets(runs_by_value: &Counts) -> Vec<ValueSet> {
    let bucket_size = total(runs_by_value.values().copied()).div_ceil(PARTS);
    let mut sets = Vec::new();
    let mut histograms_by_unit: BTreeMap<&str, BTreeMap<u64, u64>> = BTreeMap::new();
    for (value, &runs) in runs_by_value {
        let quantity = Quantity::of(value);
        if quantity.is_none() || runs >= bucket_size {
            sets.push(ValueSet::One(value.clone()));
        }
        if let Some(Quantity { number, unit }) = quantity {
            let histogram = histograms_by_unit.entry(unit).or_default();
            histogram.insert(number, runs);
        }
    }

    for (unit, histogram) in histograms_by_unit {
        let mut ranges = candidate_ranges(&histogram, unit, bucket_size);
        ranges.retain(|range| !sets.contains(range));
        sets.extend(ranges);
    }
    sets
}

/// The whole range of some numbers, and the ranges on either side of a few cuts. For example, a cut
/// in the middle of 5, 10, 20, 40 gives 5 to 10 and 20 to 40.
fn candidate_ranges(
    runs_by_number: &BTreeMap<u64, u64>,
    unit: &str,
    bucket_size: u64,
) -> Vec<ValueSet> {
    let numbers: Vec<u64> = runs_by_number.keys().copied().collect();
    let min = numbers[0];
    let max = numbers[numbers.len() - 1];
    let mut ranges = vec![ValueSet::between(min, max, unit)];

    // Cut after each full bucket of runs, and before a number that fills a bucket alone.
    let mut runs_since_cut: u64 = 0;
    for pair in numbers.windows(2) {
        let below = pair[0];
        let above = pair[1];
        runs_since_cut = runs_since_cut.saturating_add(runs_by_number[&below]);
        if runs_since_cut >= bucket_size || runs_by_number[&above] >= bucket_size {
            runs_since_cut = 0;
            ranges.push(ValueSet::between(min, below, unit));
            ranges.push(ValueSet::between(above, max, unit));
        }
    }
    ranges
}

/// Compares how often failing and passing runs had a circumstance. `None` if the difference is too
/// small to help, even if it is significant.
fn compare(
    circumstance: Circumstance,
    failing_runs: &CircumstanceCounts,
    passing_runs: &CircumstanceCounts,
) -> Option<SharedCircumstance> {
    let failing = Rate::of(circumstance.runs_among(failing_runs), failing_runs.runs);
    if failing.hits < 2 || failing.share() < SHARE_MIN {
        return None;
    }
    let uncounted = match circumstance {
        Circumstance::Line(_) => passing_runs.lines_uncounted,
        _ => 0,
    };
    let counted = circumstance.runs_among(passing_runs);
    let passing = Rate::of(counted.saturating_add(uncounted), passing_runs.runs);
    // The odds ratio is compared without a division, since a share may be 0 or 1.
    let odds_numerator = failing.share() * (1.0 - passing.share());
    let odds_denominator = passing.share() * (1.0 - failing.share());
    if odds_numerator <= ODDS_MIN * odds_denominator {
        return None;
    }
    Some(SharedCircumstance {
        circumstance,
        failing,
        passing,
        is_upper_bound: uncounted > 0,
        chance: failing.chance_of_lead_over(passing),
    })
}

/// Whether a circumstance adds to the finding's signature and to the circumstances already named.
fn adds_information(
    circumstance: &Circumstance,
    signature: &str,
    named: &[SharedCircumstance],
) -> bool {
    let mut named = named.iter().map(|shared| &shared.circumstance);
    match circumstance {
        Circumstance::Setting { name, .. } => !named.any(
            |other| matches!(other, Circumstance::Setting { name: taken, .. } if taken == name),
        ),
        Circumstance::Line(kind) => {
            let letters = |text: &str| text.replace(|letter: char| !letter.is_alphabetic(), "");
            let is_quoted = letters(&LogKinds::kind_of(signature)).contains(&letters(kind));
            let lines = named.filter(|other| matches!(other, Circumstance::Line(_)));
            !is_quoted && lines.count() < LINES_NAMED_MAX
        }
        Circumstance::Fault(_) | Circumstance::Workload(_) => true,
    }
}

impl Circumstance {
    /// How many of `runs` had this circumstance.
    pub(super) fn runs_among(&self, runs: &CircumstanceCounts) -> u64 {
        match self {
            Circumstance::Setting { name, values } => {
                let counts = runs.settings.get(name);
                counts.map_or(0, |counts| values.runs_among(counts))
            }
            Circumstance::Fault(name) => count_of(&runs.faults, name),
            Circumstance::Workload(name) => count_of(&runs.workloads, name),
            Circumstance::Line(kind) => count_of(&runs.lines, kind),
        }
    }
}

impl ValueSet {
    fn between(low: u64, high: u64, unit: &str) -> Self {
        if low == high {
            return ValueSet::One(format!("{low}{unit}"));
        }
        let unit = unit.to_owned();
        ValueSet::Range { low, high, unit }
    }

    fn runs_among(&self, counts: &Counts) -> u64 {
        match self {
            ValueSet::One(value) => count_of(counts, value),
            ValueSet::Range { low, high, unit } => {
                total(counts.iter().filter_map(|(value, runs)| {
                    let quantity = Quantity::of(value)?;
                    let is_inside =
                        quantity.unit == unit && (*low..=*high).contains(&quantity.number);
                    is_inside.then_some(*runs)
                }))
            }
        }
    }
}

/// A value such as `40` or `250ms`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Quantity<'a> {
    unit: &'a str,
    number: u64,
}

impl<'a> Quantity<'a> {
    pub(crate) fn of(value: &'a str) -> Option<Self> {
        let digits = value.trim_end_matches(char::is_alphabetic);
        Some(Quantity {
            unit: &value[digits.len()..],
            number: digits.parse().ok()?,
        })
    }
}

/// Writes the values in the syntax of a scenario.
impl fmt::Display for ValueSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ValueSet::One(value) => f.write_str(value),
            ValueSet::Range { low, high, unit } => write!(f, "{low}..{high}{unit}"),
        }
    }
}

impl fmt::Display for Circumstance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Circumstance::Setting { name, values } => match values {
                ValueSet::One(value) if value.is_empty() => write!(f, "the default of {name}"),
                _ => write!(f, "{name} = {values}"),
            },
            Circumstance::Fault(name) => write!(f, "the fault {name}"),
            Circumstance::Workload(name) => write!(f, "the workload {name}"),
            Circumstance::Line(kind) => write!(f, "the log line \"{kind}\""),
        }
    }
}

impl SharedCircumstance {
    pub(crate) fn failing_in_words(&self) -> String {
        format!("{} of {}", self.failing.hits, self.failing.runs)
    }

    pub(crate) fn passing_in_words(&self) -> String {
        let bound = if self.is_upper_bound { "at most " } else { "" };
        format!("{bound}{} of {}", self.passing.hits, self.passing.runs)
    }
}

#[cfg(test)]
mod tests {
    use testimony_engine::Chance;

    use super::*;
    use crate::campaign::account::circumstances::Circumstances;

    /// Runs with a number, a word, one of four workloads, and some of twenty faults and lines.
    fn runs(count: usize) -> Vec<Circumstances> {
        let mut chance = Chance::new(1, "runs");
        let mut runs = vec![Circumstances::default(); count];
        for run in &mut runs {
            let wait = format!("{}ms", chance.log_uniform(5, 1_000));
            run.settings.insert("wait".to_owned(), wait);
            let engine = chance.one_of(&["lsm", "btree"]).to_owned();
            run.settings.insert("engine".to_owned(), engine);
            run.workload = chance.index(4).to_string();
            for letter in 'a'..='t' {
                run.faults
                    .extend(chance.percent(30).then(|| letter.to_string()));
                let line = chance.percent(30).then(|| format!("line {letter}"));
                run.log.kinds.extend(line);
            }
        }
        runs
    }

    fn named(runs: &[Circumstances], mut fails: impl FnMut(&Circumstances) -> bool) -> Vec<String> {
        let mut failing = CircumstanceCounts::default();
        let mut passing = CircumstanceCounts::default();
        for run in runs {
            let side = if fails(run) {
                &mut failing
            } else {
                &mut passing
            };
            side.add_run(run);
        }
        let found = find("crash: line b", &failing, &passing, 1).into_iter();
        let mut named = Vec::from_iter(found.map(|shared| shared.circumstance.to_string()));
        named.sort();
        named
    }

    #[test]
    fn what_a_failure_needs_is_named_and_nothing_else() {
        let runs = runs(400);
        assert_eq!(
            named(&runs, |run| run.faults.contains("c")
                && run.settings["engine"] == "lsm"),
            ["engine = lsm", "the fault c"]
        );
        assert_eq!(
            named(&runs, |run| run.workload == "2"
                && run.log.kinds.contains("line a")),
            ["the log line \"line a\"", "the workload 2"]
        );
        let short_wait = named(&runs, |run| run.settings["wait"].len() <= "99ms".len());
        assert!(matches!(&short_wait[..], [range] if range.starts_with("wait = 5..")));
    }

    #[test]
    fn the_line_that_a_crash_quotes_is_no_hint() {
        assert!(named(&runs(100), |run| run.log.kinds.contains("line b")).is_empty());
    }

    #[test]
    fn a_line_is_not_named_if_the_passing_runs_may_have_had_it() {
        let mut runs = runs(100);
        for run in &mut runs {
            run.log.is_incomplete = true;
        }
        assert!(named(&runs, |run| run.log.kinds.contains("line a")).is_empty());
    }

    #[test]
    fn random_outcomes_get_no_hint_in_nineteen_of_twenty_hunts() {
        let runs = runs(150);
        let mut chance = Chance::new(1, "outcomes");
        let percents = [3, 10, 25, 50].repeat(25).into_iter();
        let hints = percents.map(|percent| named(&runs, |_| chance.percent(percent)));
        assert!(hints.filter(|named| !named.is_empty()).count() <= 5);
    }
}
