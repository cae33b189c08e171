//! A run with a schedule of a few kinds of faults, and with triggers beside it if it may have any.

use super::chains::Chain;
use crate::hunt::run::Run;
use crate::plan::Scenario;

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    scenario.nemesis = run.nemesis();

    // Triggers would bring back the kinds of faults and the overlaps that the run is to lack.
    if run.recipe.dimensions.is_sparse() {
        // A fault that waits for a leader or a vote ends late, and a schedule of only such faults
        // would skip most of them. On real servers every schedule stretches.
        scenario.keys.sim.stretch |= run.hunt.is_simulated();
    } else if !run.has_only_planned_faults() {
        let triggers = Chain::new(run).with_usual_start();
        scenario.keys.triggers.extend(triggers);
    }
}
