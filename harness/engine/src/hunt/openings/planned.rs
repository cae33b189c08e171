//! A run with a schedule of a few kinds of faults, and with triggers beside it if it may have any.

use crate::hunt::chains::Chain;
use crate::hunt::run::Run;
use crate::plan::Scenario;

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    scenario.draft.nemesis = run.nemesis();
    if !run.has_only_planned_faults() {
        let triggers = Chain::new(run).with_usual_start();
        scenario.keys.triggers.extend(triggers);
    }
}
