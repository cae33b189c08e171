//! Marks a finding as new, ongoing or gone, by following it through a series of hunts.
//!
//! A finding is gone once the hunts after its last one have as many passes as `confirm --fixed`
//! would ask for at its rate, in the kinds of runs that have shown it. If it shows again after
//! that, it is new again. `trend_cases.txt` has a case for each rule.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;
use testimony_report::counted;

use super::kind_rates::KindRates;
use crate::campaign::account::counts::{Counts, count_of, total};
use crate::campaign::account::kinds::{KindRuns, RunsByKind, Sighting};
use crate::campaign::account::record::HuntRecord;
use crate::judge::rate::{RUNS_MAX, Rate};

/// A rate counts as risen if it is more than `RISE_MIN` times the earlier one, with a p-value of at
/// most `RISE_CHANCE`. The chance is small because every finding is tested every night.
const RISE_MIN: f64 = 1.5;
const RISE_CHANCE: f64 = 0.002;
/// For how many hunts a finding stays listed after it is gone or no longer tested for.
const GONE_LISTED: u64 = 7;
/// How many digits of a commit hash are shown.
const COMMIT_DIGITS: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Mark {
    New,
    Ongoing,
    /// This hunt did not show the finding, but too few runs have passed to call it gone.
    Unseen,
    Gone,
}

/// What became of a finding over several hunts.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Trend {
    /// `new`, `ongoing`, `unseen` or `gone`.
    pub(crate) mark: Mark,
    /// The finding's rate, from the first hunt that had it to the last.
    pub(crate) rate: Rate,
    /// How many hunts `rate` covers.
    pub(crate) hunts: u64,
    /// The commit of the first of those hunts, if known.
    pub(crate) first_commit: Option<String>,
    /// When the first of those hunts began.
    pub(crate) first_seen: String,
    /// Whether the finding came back after it was marked `gone`.
    pub(crate) has_returned: bool,
    /// The rate in the earlier hunts, if this hunt's is clearly higher.
    pub(crate) risen_from: Option<Rate>,
    /// How many comparable runs have passed since the finding's last hunt.
    pub(crate) passes_since: u64,
    /// How many runs had other findings meanwhile. They do not count as passes.
    pub(crate) other_findings_since: u64,
    /// For `unseen`: how many passes would show that it is gone. Null if open runs could hide it.
    pub(crate) passes_needed: Option<u64>,
    /// For `unseen`: the keys, options or kinds of runs for which this hunt does not count.
    pub(crate) differences: Vec<String>,
}

/// The runs of a series of hunts that belong to one finding.
#[derive(Clone, Copy)]
pub(super) struct TrackedFinding<'a> {
    signature: &'a str,
    part: RunsOf<'a>,
    /// The start of the first hunt in which one of the `hunt.known` entries of `part` covered a
    /// run.
    known_since: Option<&'a str>,
}

/// Selects runs with one signature. An entry of `hunt.known` splits them into the known bug and the
/// rest. Runs from before the entry existed count for the known bug.
#[derive(Clone, Copy)]
pub(super) enum RunsOf<'a> {
    All,
    Entry(&'a str),
    /// The runs that none of these entries of `hunt.known` covers.
    NoEntry(&'a BTreeSet<String>),
}

impl RunsOf<'_> {
    /// How many of the sighting's runs are covered by the `hunt.known` entries that `self` names.
    fn covered(self, sighting: &Sighting) -> u64 {
        match self {
            RunsOf::All => 0,
            RunsOf::Entry(entry) => count_of(&sighting.known, entry),
            RunsOf::NoEntry(entries) => {
                total(entries.iter().map(|entry| count_of(&sighting.known, entry)))
            }
        }
    }
}

/// The hunts since a finding first appeared, or came back after it was gone.
#[derive(Default)]
struct Episode<'a> {
    /// The hunts from the first that had the finding to the last.
    present: Vec<&'a HuntRecord>,
    /// The later hunts that could have shown the finding, and did not.
    absent: Vec<&'a HuntRecord>,
    /// For how many hunts the finding has been gone.
    hunts_gone: u64,
    /// How many hunts in a row could not count against the finding, because their scenario or
    /// options differed.
    hunts_untested: u64,
    has_returned: bool,
}

impl<'f> TrackedFinding<'f> {
    pub(super) fn new(signature: &'f str, part: RunsOf<'f>, hunts: &[&'f HuntRecord]) -> Self {
        let first_covered = hunts.iter().find(|hunt| {
            let sighting = hunt.findings.get(signature);
            sighting.is_some_and(|sighting| part.covered(sighting) > 0)
        });
        TrackedFinding {
            signature,
            part,
            known_since: first_covered.map(|hunt| hunt.started.as_str()),
        }
    }

    /// Works out how a bug has developed over a series of hunts, such as nightly ones. Returns
    /// `None` if no hunt found it, or if it is too old to be listed.
    pub(super) fn trend_over(self, hunts: &[&HuntRecord]) -> Option<Trend> {
        let episode = self.last_episode(hunts);
        if episode.is_too_old_to_list() {
            return None;
        }
        let latest = *hunts.last()?;
        let (last_with_finding, earlier_hunts) = episode.present.split_last()?;

        let mark = self.classify(&episode, latest);
        let rates = self.rates_by_kind(&episode);
        let runs_since = RunsSince::of(&episode.absent, &rates);
        let mut trend = self.basic_trend(mark, &episode, &runs_since)?;
        match mark {
            Mark::New | Mark::Gone => {}
            Mark::Ongoing => trend.risen_from = self.earlier_rate_if_risen(earlier_hunts, latest),
            Mark::Unseen => {
                // It is too early to call the bug gone, so say what evidence is missing.
                let earlier_rate = self.rate_to_beat(&episode, &rates);
                trend.passes_needed = earlier_rate.passes_needed_beside(runs_since.open);
                trend.differences = latest.differences_from(last_with_finding);
                if trend.differences.is_empty() {
                    trend.differences.extend(rates.lack_in(&latest.kinds));
                }
            }
        }
        Some(trend)
    }

    /// The finding's status as of the `latest` hunt.
    fn classify(self, episode: &Episode<'_>, latest: &HuntRecord) -> Mark {
        if episode.is_gone() {
            Mark::Gone
        } else if !self.shows_in(latest) {
            Mark::Unseen
        } else if episode.present.len() == 1 {
            Mark::New
        } else {
            Mark::Ongoing
        }
    }

    /// A trend with the fields that apply to every mark. `None` if no hunt had the finding.
    fn basic_trend(
        self,
        mark: Mark,
        episode: &Episode<'_>,
        runs_since: &RunsSince,
    ) -> Option<Trend> {
        let first_hunt = episode.present.first()?;
        Some(Trend {
            mark,
            rate: self.rate_over(&episode.present),
            hunts: episode.present.len() as u64,
            first_commit: first_hunt.commit.clone(),
            first_seen: first_hunt.started.clone(),
            has_returned: episode.has_returned,
            risen_from: None,
            passes_since: runs_since.passed,
            other_findings_since: runs_since.with_other_findings,
            passes_needed: None,
            differences: Vec::new(),
        })
    }

    /// The finding's rate in the `earlier` hunts, if it is significantly higher in the `latest`.
    fn earlier_rate_if_risen(self, earlier: &[&HuntRecord], latest: &HuntRecord) -> Option<Rate> {
        let earlier_rate = self.rate_over(&independent(earlier));
        let latest_rate = self.rate_over(&[latest]);
        let is_higher = latest_rate.share() > RISE_MIN * earlier_rate.share();
        if is_higher && latest_rate.chance_of_lead_over(earlier_rate) <= RISE_CHANCE {
            Some(earlier_rate)
        } else {
            None
        }
    }

    /// Follows the finding through the hunts, oldest first, and returns its history since it first
    /// appeared or last came back.
    fn last_episode<'a>(self, hunts: &[&'a HuntRecord]) -> Episode<'a> {
        let mut episode = Episode::default();
        for &hunt in hunts {
            if self.shows_in(hunt) {
                episode.add_hunt_with_finding(hunt);
            } else if episode.is_gone() {
                episode.hunts_gone += 1;
            } else {
                self.add_hunt_without_finding(&mut episode, hunt);
            }
        }
        episode
    }

    /// Counts a hunt that missed the finding as evidence that it is gone.
    fn add_hunt_without_finding<'a>(self, episode: &mut Episode<'a>, hunt: &'a HuntRecord) {
        let Some(last_with_finding) = episode.present.last() else {
            return;
        };
        // A hunt with another scenario or other options cannot count against the finding.
        if !hunt.differences_from(last_with_finding).is_empty() {
            episode.hunts_untested += 1;
            return;
        }
        episode.hunts_untested = 0;
        episode.absent.push(hunt);

        // The finding is gone once too many runs have passed for its earlier rate.
        let rates = self.rates_by_kind(episode);
        let runs_since = RunsSince::of(&episode.absent, &rates);
        let earlier_rate = self.rate_to_beat(episode, &rates);
        if earlier_rate.has_fallen_after(runs_since.passed, runs_since.open) {
            episode.hunts_gone = 1;
        }
    }

    fn shows_in(self, hunt: &HuntRecord) -> bool {
        self.runs_in(hunt) > 0
    }

    fn runs_in(self, hunt: &HuntRecord) -> u64 {
        self.runs_among(hunt, &hunt.findings, &hunt.further_signatures)
    }

    fn runs_of_kind(self, hunt: &HuntRecord, runs: &KindRuns) -> u64 {
        self.runs_among(hunt, &runs.findings, &runs.further_signatures)
    }

    /// How many of these runs of `hunt` showed this finding. Once an entry of `hunt.known` splits
    /// the signature's runs, only those of `self.part` count.
    fn runs_among(
        self,
        hunt: &HuntRecord,
        findings: &BTreeMap<String, Sighting>,
        further_signatures: &Counts,
    ) -> u64 {
        let sighting = findings.get(self.signature);
        let own = sighting.map_or(0, |sighting| sighting.runs);
        let covered = sighting.map_or(0, |sighting| self.part.covered(sighting));
        let behind_others = count_of(further_signatures, self.signature);
        let has_entry = self
            .known_since
            .is_some_and(|since| *hunt.started >= *since);
        match self.part {
            RunsOf::Entry(_) if has_entry => covered.saturating_add(behind_others),
            RunsOf::NoEntry(_) if has_entry => own.saturating_sub(covered),
            RunsOf::NoEntry(_) if self.known_since.is_some() => 0,
            _ => own.saturating_add(behind_others),
        }
    }

    fn rate_over(self, hunts: &[&HuntRecord]) -> Rate {
        let rates = hunts
            .iter()
            .map(|hunt| Rate::of(self.runs_in(hunt), hunt.judged));
        rates.fold(Rate::default(), Rate::and)
    }

    /// Each of these rates has at least one hit, even if the hunt with that hit is left out for
    /// sharing seeds.
    fn rates_by_kind(self, episode: &Episode<'_>) -> KindRates {
        let mut rates = BTreeMap::new();
        for hunt in &episode.present {
            for runs in hunt.kinds.iter() {
                if self.runs_of_kind(hunt, runs) > 0 {
                    rates.insert(runs.kind, Rate::default());
                }
            }
        }
        for hunt in independent(&episode.present) {
            for runs in hunt.kinds.iter() {
                if let Some(rate) = rates.get_mut(&runs.kind) {
                    *rate = rate.and(Rate::of(self.runs_of_kind(hunt, runs), runs.judged));
                }
            }
        }
        for rate in rates.values_mut() {
            *rate = Rate::of(rate.hits.max(1), rate.runs.max(1));
        }
        KindRates(rates)
    }

    /// The rate that later passes have to disprove.
    fn rate_to_beat(self, episode: &Episode<'_>, rates: &KindRates) -> Rate {
        // The kinds count a failed first run once for each shard, and the hunts only once.
        let hits = self.rate_over(&independent(&episode.present)).hits;
        Rate::of(hits.max(1), rates.pooled().runs)
    }
}

impl<'a> Episode<'a> {
    /// Whether enough runs have passed without the finding to call it gone.
    fn is_gone(&self) -> bool {
        self.hunts_gone > 0
    }

    /// Whether the finding has been gone or untested for more than [`GONE_LISTED`] hunts.
    fn is_too_old_to_list(&self) -> bool {
        if self.is_gone() {
            self.hunts_gone > GONE_LISTED
        } else {
            self.hunts_untested > GONE_LISTED
        }
    }

    /// Records a hunt that showed the finding. If the finding was gone, it is new again.
    fn add_hunt_with_finding(&mut self, hunt: &'a HuntRecord) {
        if self.is_gone() {
            *self = Episode {
                has_returned: true,
                ..Episode::default()
            };
        }
        // The bug was there in the hunts that missed it, so they count for its rate.
        self.present.append(&mut self.absent);
        self.present.push(hunt);
        self.hunts_untested = 0;
    }
}

/// The runs of the hunts that did not have a finding.
struct RunsSince {
    /// The passes that count against the finding.
    passed: u64,
    with_other_findings: u64,
    open: u64,
}

impl RunsSince {
    fn of(hunts: &[&HuntRecord], rates: &KindRates) -> Self {
        let hunts = independent(hunts);
        let mut kinds = RunsByKind::default();
        for runs in hunts.iter().flat_map(|hunt| hunt.kinds.iter()) {
            let sum = kinds.entry(runs.kind);
            sum.passed = sum.passed.saturating_add(runs.passed);
        }
        let sum = |of: fn(&&HuntRecord) -> u64| total(hunts.iter().map(of)).min(RUNS_MAX);
        RunsSince {
            passed: rates.passes_in(&kinds),
            with_other_findings: sum(|hunt| hunt.judged.saturating_sub(hunt.passed)),
            open: sum(|hunt| hunt.open),
        }
    }
}

/// Keeps only the largest of the hunts that share seeds. A seed always gives the same plan, so they
/// are not independent samples.
fn independent<'a>(hunts: &[&'a HuntRecord]) -> Vec<&'a HuntRecord> {
    let mut by_seed = hunts.to_vec();
    by_seed.sort_by_key(|hunt| hunt.seeds.start);
    let mut counted: Vec<&HuntRecord> = Vec::new();
    for hunt in by_seed {
        match counted.last_mut() {
            Some(last) if last.shares_seeds_with(hunt) => {
                if hunt.judged >= last.judged {
                    *last = hunt;
                }
            }
            _ => counted.push(hunt),
        }
    }
    counted
}

impl Mark {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Mark::New => "new",
            Mark::Ongoing => "ongoing",
            Mark::Unseen => "unseen",
            Mark::Gone => "gone",
        }
    }
}

/// The first digits of each commit in the text.
pub(crate) fn short_commit(commits: &str) -> String {
    let short = |commit: &str| String::from_iter(commit.chars().take(COMMIT_DIGITS));
    Vec::from_iter(commits.split(' ').map(short)).join(" or ")
}

/// Describes the trend, without its mark.
impl fmt::Display for Trend {
    /// Writes, for example, "3 of 200 runs in 2 hunts; first seen on 2026-05-01".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let runs = counted(self.rate.runs, "run");
        let hunts = counted(self.hunts, "hunt");
        write!(f, "{} of {runs} in {hunts}", self.rate.hits)?;

        self.write_first_appearance(f)?;
        if let Some(earlier_rate) = self.risen_from {
            write!(f, "; its rate has risen from {earlier_rate}")?;
        }
        if matches!(self.mark, Mark::Unseen | Mark::Gone) {
            write!(f, "; {} passed since", counted(self.passes_since, "run"))?;
        }
        match self.mark {
            Mark::Unseen => self.write_why_not_gone(f),
            Mark::Gone if self.other_findings_since > 0 => {
                write!(f, ", and {} had other findings", self.other_findings_since)
            }
            Mark::New | Mark::Ongoing | Mark::Gone => Ok(()),
        }
    }
}

impl Trend {
    /// Writes the day and the commit at which the finding appeared, as far as they are known.
    fn write_first_appearance(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((day, _time)) = self.first_seen.split_once('T') {
            let verb = if self.has_returned {
                "came back"
            } else {
                "first seen"
            };
            write!(f, "; {verb} on {day}")?;
        }
        if let Some(commit) = &self.first_commit {
            write!(f, " at commit {}", short_commit(commit))?;
        }
        Ok(())
    }

    /// Writes why the passes so far do not show that the finding is gone.
    fn write_why_not_gone(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.differences.is_empty() {
            let differences = self.differences.join(", ");
            write!(
                f,
                "; this hunt does not count, as it differs in {differences}"
            )
        } else if let Some(needed) = self.passes_needed {
            write!(
                f,
                ", and {needed} with different seeds would show that it is gone"
            )
        } else {
            write!(f, ", but the open runs could hide it")
        }
    }
}

#[cfg(test)]
mod tests {
    use testimony_engine::hunt::Length;

    use super::*;
    use crate::campaign::account::kinds::RunKind;
    use crate::campaign::results::Results;

    fn hunt(night: u64, words: &str) -> HuntRecord {
        let number = |name: &str| {
            let mut pairs = words.split(' ').filter_map(|word| word.split_once('='));
            let (_, number) = pairs.find(|(key, _)| *key == name)?;
            number.parse::<u64>().ok()
        };
        let count = |name| number(name).unwrap_or(0);
        let judged = count("hits") + count("passed") + count("other");
        let first_seed = number("seed").unwrap_or(night * 1_000_000);
        let mut hunt = HuntRecord {
            started: night.to_string(),
            commit: Some(night.to_string()),
            seeds: first_seed..first_seed + judged,
            scope: [("time".to_owned(), count("time").to_string())].into(),
            judged,
            passed: count("passed"),
            open: count("open"),
            ..HuntRecord::default()
        };
        if let Some(runs) = number("hits") {
            let sighting = hunt.findings.entry("crash".to_owned()).or_default();
            sighting.runs = runs;
            sighting.known.insert("entry".to_owned(), count("known"));
        }
        if count("behind") > 0 {
            hunt.further_signatures
                .insert("crash".to_owned(), count("behind"));
        }
        let mut results = Results::default();
        results.subject.lab = if words.contains("older") {
            "process"
        } else {
            "sim"
        }
        .to_owned();
        hunt.kinds = results.estimated_kinds(&hunt);
        hunt
    }

    fn hunt_with_kinds(night: u64, words: &str) -> HuntRecord {
        let Some((whole, parts)) = words.split_once(" of ") else {
            return hunt(night, words);
        };
        let mut kinds = RunsByKind::default();
        for part in parts.split(" + ") {
            let kind = RunKind {
                length: Length::ALL
                    .into_iter()
                    .find(|length| part.contains(length.name())),
                has_breakpoints: part.contains("breakpoints"),
                has_large_values: part.contains("large"),
                is_in_real_time: part.contains("real-time"),
            };
            let runs = hunt(night, part).kinds.entry(RunKind::default()).clone();
            *kinds.entry(kind) = KindRuns { kind, ..runs };
        }
        HuntRecord {
            kinds,
            ..hunt(night, &format!("{whole} {parts}"))
        }
    }

    fn marked(nights: &str) -> String {
        let entries = ["entry".to_owned()].into();
        let part = if nights.starts_with("entry: ") {
            RunsOf::Entry("entry")
        } else {
            RunsOf::NoEntry(&entries)
        };
        let nights = (1..).zip(nights.split(" | "));
        let hunts = Vec::from_iter(nights.map(|(night, words)| hunt_with_kinds(night, words)));
        let hunts = Vec::from_iter(&hunts);
        let Some(trend) = TrackedFinding::new("crash", part, &hunts).trend_over(&hunts) else {
            return "not listed".to_owned();
        };
        let Rate { hits, runs } = trend.rate;
        let since = trend.first_commit.unwrap();
        let mut words = format!("{} {hits}/{runs} since {since}", trend.mark.name());
        words.extend(trend.risen_from.map(|_| ", risen"));
        words.extend(trend.has_returned.then_some(", back"));
        words
    }

    #[test]
    fn every_case_gets_its_mark() {
        let lines = include_str!("trend_cases.txt").lines();
        let cases = Vec::from_iter(lines.filter_map(|line| line.split_once(" => ")));
        assert!(cases.len() > 15);
        for (nights, expected) in cases {
            assert_eq!(marked(nights), expected, "{nights}");
        }
    }
}
