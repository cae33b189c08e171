//! Chooses the runs that check each node's part in a majority, and how they take nodes away.

use crate::fault::FaultKind;
use crate::finding::TakeAway;
use crate::hunt::deck::Cards;
use crate::hunt::run::Run;
use crate::plan::Plan;
use crate::plan::Scenario;
use crate::trigger::Strike;

/// Taking a node away can cure a replica that is behind, so most runs compare replicas without it.
const IS_CHECKED: &[(bool, Cards)] = &[(true, Cards::new(7, 0)), (false, Cards::new(13, 20))];
/// The ways that leave most of a node's state as it is come first.
const WAYS: [TakeAway; 3] = [TakeAway::Pause, TakeAway::Partition, TakeAway::Kill];

impl Run<'_> {
    /// Sets `findings.take_away` in some runs, unless the scenario has it. The scenario must have
    /// its faults and its load already.
    pub(in crate::hunt) fn draw_take_away(&self, scenario: &mut Scenario) {
        // Nothing else can show a follower that is behind, if the scenario reads no replicas.
        let system = self.hunt.usual.system.as_ref();
        let is_only_check = system.is_some_and(|system| system.replica.is_none());
        let is_wanted = is_only_check || self.dealer().deal(IS_CHECKED, "hunt majorities");
        if !is_wanted || scenario.keys.findings.take_away.is_some() {
            return;
        }
        let Ok(plan) = Plan::resolve(scenario.clone(), &self.hunt.target) else {
            return;
        };
        let has_faults = plan.fault_kinds().next().is_some();
        // An absence lasts as long as it has to, which a scenario may have ruled out.
        if !has_faults || !plan.can_take_away() || !self.hunt.bounds.are_unrestricted() {
            return;
        }

        let excuses = &plan.keys.findings.excuses;
        for way in WAYS {
            let Some(strike) = way.strike() else { continue };
            let is_excused = excuses
                .iter()
                .any(|excuse| strike.kind().is_among(&excuse.faults));
            if !is_excused && self.may_take_away(strike, plan.nodes) {
                scenario.keys.findings.take_away = Some(way);
                return;
            }
        }
    }

    /// Whether the scenario allows this fault against the largest minority of followers.
    fn may_take_away(&self, strike: Strike, nodes: u32) -> bool {
        let hunt = self.hunt;
        let kinds = hunt.fault_kinds();
        let is_allowed = match hunt.scenario.injections {
            // Listed faults may spare a primary, and only a known leader can be spared too.
            Some(_) => !hunt.target.leaderless && strike.kind().is_among(&kinds),
            None => hunt.repertoire.allows(strike, nodes),
        };
        let is_one_node = (nodes - 1) / 2 == 1;
        let allows_minority = match strike {
            Strike::Isolate => kinds.contains(&FaultKind::Halves),
            _ => kinds.contains(&FaultKind::KillMinority),
        };
        is_allowed && (is_one_node || allows_minority)
    }
}
