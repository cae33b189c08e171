//! What follows from the ledger: the rate of each finding, what its runs share, how it compares
//! with earlier hunts, and what was never covered. It is pure, and changes no outcome.

pub(crate) mod reach;
pub(crate) mod shared;
pub(crate) mod suggestion;
pub(crate) mod trend;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use testimony_report::RunOutcome;

use crate::campaign::account::Account;
use crate::campaign::account::cause::Cause;
use crate::campaign::account::circumstances::CircumstanceCounts;
use crate::campaign::account::counts::add_to;
use crate::campaign::account::record::HuntRecord;
use crate::campaign::results::Results;
use crate::campaign::subject::Method;
use crate::judge::rate::Rate;
use reach::Reach;
use shared::SharedCircumstance;
use suggestion::Suggestion;
use trend::{Mark, TrackedFinding, Trend};

/// The runs of so many findings are compared with the passing ones, the most frequent first.
const COMPARED_MAX: usize = 50;

/// Results, with all that their text, page and JSON say of them.
pub(crate) struct Review<'a> {
    pub(crate) results: &'a Results,
    /// The new ones first, and otherwise in the order of their first runs.
    pub(crate) findings: Vec<Group>,
    /// The findings that `hunt.known` covers.
    pub(crate) known: Vec<Group>,
    /// The runs that were undecided or broken, the worst first.
    pub(crate) troubles: Vec<Group>,
    pub(crate) earlier_findings: Vec<EarlierFinding>,
    pub(crate) reach: Option<Reach>,
}

/// The runs of all shards that did not pass for one reason.
pub(crate) struct Group {
    pub(crate) cause: Cause,
    /// Only a finding has a rate, which is taken over the runs that were judged.
    pub(crate) rate: Option<Rate>,
    pub(crate) shared: Vec<SharedCircumstance>,
    pub(crate) trend: Option<Trend>,
    pub(crate) suggestion: Option<Suggestion>,
}

/// A finding of earlier hunts that no run of this one counts for.
#[derive(Serialize)]
pub(crate) struct EarlierFinding {
    /// Its kind, such as `linearizability` or `crash`.
    pub(crate) kind: String,
    /// Its signature.
    #[serde(rename = "cause")]
    pub(crate) signature: String,
    /// What became of it. It is `ongoing` if it showed behind another finding.
    pub(crate) trend: Trend,
}

impl<'a> Review<'a> {
    pub(crate) fn of(results: &'a Results) -> Self {
        let groups = |causes: Vec<Cause>| causes.into_iter().map(Group::of);
        let is_finding = |group: &Group| group.cause.outcome == RunOutcome::Violation;
        let (findings, troubles) = groups(results.causes()).partition(is_finding);
        let mut review = Review {
            results,
            findings,
            known: groups(results.known_causes()).collect(),
            troubles,
            earlier_findings: Vec::new(),
            reach: Reach::of(results),
        };
        review.compare_with_passes();
        if let Some(earlier) = &results.earlier {
            review.compare_with(earlier);
        }
        review.findings.sort_by_key(|finding| {
            let cause = &finding.cause;
            (
                finding.mark(),
                cause.first_runs.is_empty(),
                cause.seeds.first().copied(),
            )
        });
        review
    }

    fn compare_with_passes(&mut self) {
        let mut passing = CircumstanceCounts::default();
        for account in &self.results.accounts {
            passing.add(&account.passing);
        }
        let judged = self.results.judged();
        let is_hunt = self.results.subject.method == Method::Hunt;
        let compared = COMPARED_MAX.min(self.findings.len() + self.known.len());
        for (place, finding) in self.findings.iter_mut().chain(&mut self.known).enumerate() {
            let cause = &finding.cause;
            finding.rate = Some(Rate::of(cause.count, judged));
            if place < compared {
                let failing = &cause.circumstances;
                finding.shared = shared::find(&cause.signature, failing, &passing, compared);
            }
            if is_hunt && cause.known.is_none() {
                finding.suggestion = Some(Suggestion::of(cause, &finding.shared));
            }
        }
    }

    fn compare_with(&mut self, earlier: &[HuntRecord]) {
        let own = self.record();
        let hunts = Vec::from_iter(earlier.iter().chain([&own]));
        let trend_of =
            |signature: &str, except| TrackedFinding { signature, except }.through(&hunts);
        let no_entries = &BTreeSet::new();
        let reach = self.reach.as_ref();
        let entries = reach.map_or(no_entries, |reach| &reach.facts.known_entries);
        for finding in &mut self.findings {
            finding.trend = trend_of(&finding.cause.signature, entries);
        }
        for finding in &mut self.known {
            finding.trend = trend_of(&finding.cause.signature, no_entries);
        }
        let sightings = BTreeMap::from_iter(earlier.iter().flat_map(|hunt| &hunt.findings));
        for (signature, sighting) in sightings {
            if !own.findings.contains_key(signature)
                && let Some(trend) = trend_of(signature, no_entries)
            {
                self.earlier_findings.push(EarlierFinding {
                    kind: sighting.kind.clone(),
                    signature: signature.clone(),
                    trend,
                });
            }
        }
        self.earlier_findings
            .sort_by_key(|finding| finding.trend.mark);
    }

    /// What later hunts remember of this one.
    pub(crate) fn record(&self) -> HuntRecord {
        let results = self.results;
        let first_seed = results.first_seed();
        let undecided = results.count(RunOutcome::Undecided);
        let mut record = HuntRecord {
            seeds: first_seed..first_seed.saturating_add(results.runs().max(1)),
            judged: results.judged(),
            passed: results.count(RunOutcome::Pass),
            open: results.open_runs().saturating_add(undecided),
            ..HuntRecord::default()
        };
        if let Some(reach) = &self.reach {
            record.started.clone_from(&reach.facts.started);
            record.commit = reach.facts.commit();
            record.scope = reach.scope();
        }
        record
            .scope
            .insert(format!("the {} lab", results.subject.lab));
        for Group { cause, .. } in self.findings.iter().chain(&self.known) {
            let sighting = record.findings.entry(cause.signature.clone()).or_default();
            sighting.kind.clone_from(&cause.smallest.finding);
            sighting.runs = sighting.runs.saturating_add(cause.count);
            if let Some(known) = &cause.known {
                add_to(&mut sighting.known, &known.entry, cause.count);
            }
        }
        let further = |account: &Account| account.further_signatures.clone();
        record.further_signatures = results.accounts.iter().flat_map(further).collect();
        record
    }

    /// How many findings have each mark, if the hunt was compared with earlier ones.
    pub(crate) fn marks(&self) -> Option<BTreeMap<Mark, u64>> {
        self.results.earlier.as_ref()?;
        let own = self
            .findings
            .iter()
            .chain(&self.known)
            .filter_map(Group::mark);
        let earlier = self
            .earlier_findings
            .iter()
            .map(|finding| finding.trend.mark);
        let mut counts = BTreeMap::from([(Mark::New, 0)]);
        for mark in own.chain(earlier) {
            *counts.entry(mark).or_default() += 1;
        }
        Some(counts)
    }
}

impl Group {
    fn of(cause: Cause) -> Self {
        Group {
            cause,
            rate: None,
            shared: Vec::new(),
            trend: None,
            suggestion: None,
        }
    }

    pub(crate) fn mark(&self) -> Option<Mark> {
        self.trend.as_ref().map(|trend| trend.mark)
    }
}
