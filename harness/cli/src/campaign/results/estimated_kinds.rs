//! Estimates the kinds of the runs in results that have counted none, such as those of `run`.

use std::ops::Range;

use testimony_engine::LabKind;
use testimony_engine::hunt::{Hunt, Length};

use super::Results;
use crate::campaign::account::kinds::{RunKind, RunsByKind};
use crate::campaign::account::record::HuntRecord;

/// The key of a hunt's scope that notes a fixed length where no kinds were counted.
const FIXED_TIME: &str = "whether time is set";

impl Results {
    /// Estimates how many runs of each kind a hunt had, if it did not count them. `hunt` is
    /// this hunt, or an earlier one that it remembers.
    ///
    /// Each finding is assumed to need the longest runs, and breakpoints if this hunt had any.
    pub(crate) fn estimated_kinds(&self, hunt: &HuntRecord) -> RunsByKind {
        let races = self.hunt_facts().and_then(|facts| facts.races);
        let base_kind = RunKind {
            has_breakpoints: races.is_some_and(|races| races.instructions > 0),
            ..RunKind::default()
        };
        let has_one_length =
            LabKind::of(&self.subject.lab).is_simulated() || hunt.scope.contains_key(FIXED_TIME);

        let mut kinds = RunsByKind::default();
        let longest_kind = if has_one_length {
            kinds.entry(base_kind).passed = hunt.passed;
            base_kind
        } else {
            split_passes_by_length(hunt, base_kind, &mut kinds)
        };

        // The rate stays that of the whole hunt, since shorter runs may have had the finding too.
        let longest = kinds.entry(longest_kind);
        longest.judged = hunt.judged;
        longest.findings.clone_from(&hunt.findings);
        longest
            .further_signatures
            .clone_from(&hunt.further_signatures);
        kinds
    }
}

/// Enters a hunt's passes into `kinds` by the runs' lengths, which follow from their seeds. Returns
/// `kind` with the longest length that occurred.
fn split_passes_by_length(hunt: &HuntRecord, mut kind: RunKind, kinds: &mut RunsByKind) -> RunKind {
    // It is not known which seeds failed, so all failures are subtracted from each length.
    let all_seeds = hunt.seeds.end.saturating_sub(hunt.seeds.start);
    let failed = all_seeds.saturating_sub(hunt.passed);
    for length in Length::ALL {
        let seeds = count_seeds(&hunt.seeds, length);
        if seeds > 0 {
            kind.length = Some(length);
            kinds.entry(kind).passed = seeds.saturating_sub(failed);
        }
    }
    kind
}

fn count_seeds(seeds: &Range<u64>, length: Length) -> u64 {
    count_seeds_below(seeds.end, length).saturating_sub(count_seeds_below(seeds.start, length))
}

fn count_seeds_below(end: u64, length: Length) -> u64 {
    let mut count = 0;
    for place in 0..Hunt::ROUND {
        if Length::of_seed(place) == length {
            count += end.saturating_sub(place).div_ceil(Hunt::ROUND);
        }
    }
    count
}
