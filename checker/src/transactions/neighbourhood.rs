//! The transactions around a violation, on which the other levels are tried first.
//!
//! One wrong answer usually breaks many levels. Each of them is refuted here in a fraction of a
//! pass over the history, and a search for the order of versions stays where the trouble is.

use testimony_core::compact::transactions::NONE;
use testimony_core::{Level, Rule, Transactions};

use super::decide::LevelDecider;
use super::decide::meter::{Meter, Setback};
use super::explain::shrink::excerpt;
use crate::spec::budget::Budget;

/// How many transactions before and after the suspects are included.
const MARGIN: u32 = 64;
/// The suspects may span one in so many of the history's transactions.
const SPAN_DIVISOR: u32 = 8;
/// The steps for one level, for each read or write of the neighbourhood.
const STEPS_EACH: u64 = 200;

/// A part of a history that keeps every level which the whole keeps.
pub(super) struct Neighbourhood {
    part: Transactions,
    /// The numbers that the part's transactions have in the whole history.
    numbers: Vec<u32>,
}

impl Neighbourhood {
    /// The transactions from the writes that the `suspects` read up to the suspects themselves.
    /// `None` if that would save little, or if what may be erased depends on the level.
    pub(super) fn around(
        decider: &LevelDecider<'_>,
        suspects: &[u32],
        budget: &Budget,
    ) -> Option<Self> {
        let history = decider.history;
        let count = history.numbers().end;
        let span_max = count / SPAN_DIVISOR;
        let is_plain =
            history.absences().is_empty() && !history.has_predicates() && history.stand_ins() == 0;
        if span_max < MARGIN || !is_plain {
            return None;
        }
        let versions = decider.versions(Rule::Serializable);
        if versions.flaws.against(Rule::Serializable).next().is_some() {
            return None;
        }

        let mut members = suspects.to_vec();
        members.retain(|&suspect| suspect != NONE);
        let last = *members.iter().max()?;
        let steps = members.iter().flat_map(|&suspect| history.steps(suspect));
        let seen = steps.filter_map(|step| history.versions().get(step.version as usize));
        let first = seen
            .map(|version| version.writer)
            .chain(members.iter().copied())
            .filter(|&earlier| earlier >= last.saturating_sub(span_max))
            .min()?;
        members.extend(first.saturating_sub(MARGIN)..count.min(last + MARGIN));

        let (part, numbers) = excerpt(versions, &members, budget)?;
        Some(Neighbourhood { part, numbers })
    }

    /// The suspects in the whole history, if a brief attempt finds the level broken here.
    pub(super) fn refute(&self, level: Level, budget: &Budget) -> Option<Vec<Vec<u32>>> {
        let mut meter = Meter::new(budget, STEPS_EACH * self.part.all_steps().len() as u64);
        let Err(Setback::Broken(mut groups)) =
            LevelDecider::new(&self.part).decide(level, &mut meter)
        else {
            return None;
        };
        for suspect in groups.iter_mut().flatten() {
            *suspect = self.numbers.get(*suspect as usize).copied().unwrap_or(NONE);
        }
        Some(groups)
    }
}
