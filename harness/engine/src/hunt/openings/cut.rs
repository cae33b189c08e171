//! A run whose episodes begin with a triggered fault, mostly a partition that cuts the leader off.

use super::chains::Chain;
use crate::hunt::run::Run;
use crate::plan::Scenario;

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    let triggers = Chain::new(run).with_usual_start();
    scenario.nemesis = run.nemesis_beside(&triggers);
    scenario.keys.triggers.extend(triggers);
}
