//! A run whose episodes begin with an operator's request: a transfer of leadership, a change of the
//! members, or a snapshot.

use super::chains::Chain;
use crate::chance::Chance;
use crate::hunt::run::Run;
use crate::plan::Scenario;
use crate::trigger::Strike;

/// The percentage of runs whose episodes begin only with requests. The others mix in faults, since
/// a request during a failover is as likely to go wrong.
const ONLY_REQUESTS_PERCENT: u32 = 50;
/// The percentage of runs with brief chains of faults. Long chains leave a run few requests.
const SHORT_EPISODE_PERCENT: u32 = 60;

pub(super) fn fits(run: &Run<'_>) -> bool {
    !run.hunt.repertoire.requests(run.nodes).is_empty()
}

pub(super) fn draw(run: &Run<'_>, scenario: &mut Scenario) {
    let mut chain = Chain::with_requests(run, |chance| some_requests(run, chance));
    chain.short_episode_percent = SHORT_EPISODE_PERCENT;
    let triggers = if chain.chance.percent(ONLY_REQUESTS_PERCENT) {
        let requests = chain.requests.clone();
        chain.starting_with(requests)
    } else {
        chain.with_usual_start()
    };
    scenario.nemesis = run.nemesis_beside(&triggers);
    scenario.keys.triggers.extend(triggers);
}

/// Draws one or more of the admin requests and declared faults that the scenario allows.
fn some_requests(run: &Run<'_>, chance: &mut Chance) -> Vec<Strike> {
    let mut requests = run.hunt.repertoire.requests(run.nodes);
    chance.shuffle(&mut requests);
    requests.truncate(1 + chance.index(requests.len()));
    requests
}
