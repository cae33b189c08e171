//! Draws the clients that keep a watch or a subscription open for a whole run.

use crate::hunt::run::Run;
use crate::plan::Scenario;

/// Each node gets this many subscribers, so that the one which falls behind has some too.
const PER_NODE: u32 = 2;
/// Subscribers are at most this part of the clients, if the scenario has fixed their number.
const FIXED_CLIENT_PARTS: u32 = 3;

impl Run<'_> {
    /// Adds subscribers to a run of real servers whose workload has any. A simulated node keeps
    /// nothing for a client.
    pub(in crate::hunt) fn draw_subscribers(&self, scenario: &mut Scenario) {
        let hunt = self.hunt;
        let drawn = scenario
            .workload
            .as_ref()
            .and_then(|workload| workload.name);
        let workload = drawn.unwrap_or(hunt.usual.workload.name);
        if hunt.is_simulated() || !hunt.load.is_drawn || !workload.row().has_subscribers {
            return;
        }

        let keys = &mut scenario.keys;
        if hunt.promises.takes_future_watches {
            keys.future_watches.get_or_insert(true);
        }
        if keys.subscribers.is_some() {
            return;
        }
        let wanted = PER_NODE * self.nodes;
        let clients = scenario.clients.unwrap_or(hunt.usual.clients);
        if hunt.scenario.clients.is_some() {
            keys.subscribers = Some(wanted.min(clients / FIXED_CLIENT_PARTS));
        } else {
            keys.subscribers = Some(wanted);
            scenario.clients = Some(clients + wanted);
        }
    }
}
