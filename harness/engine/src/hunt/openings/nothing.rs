//! A run at the full rate and without faults, since a bug such as `torn-cas` needs none.

use std::time::Duration;

use crate::hunt::run::Run;
use crate::plan::Scenario;
use crate::plan::draft::NemesisDraft;

/// A scenario that chooses its faults has them in every run.
pub(super) fn fits(run: &Run<'_>) -> bool {
    let draft = &run.hunt.scenario.draft;
    draft.injections.is_none() && draft.nemesis.is_none()
}

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    scenario.draft.nemesis = Some(NemesisDraft::only([]));

    // No leader is replaced here, so slow elections are no reason for a longer run.
    if run.hunt.has_lengths() {
        let time = run.recipe.length.time(Duration::ZERO);
        scenario.draft.time = Some(time.max(run.hunt.load.time_needed()));
    }
}
