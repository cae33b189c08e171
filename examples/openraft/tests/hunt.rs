//! Red with openraft 0.10.0-alpha.19. `SCENARIO` replaces the scenario, and `FAULTS` adds faults.

use std::env;

use openraft_node::Node;
use testimony::Options;
use testimony::audit::AuditedAsync;

// The cluster replaces its leader in 500 ms, so two seconds without progress are four failovers.
// But followers keep a throttled leader for as long as its queued messages trickle in.
const SCENARIO: &str = "
require_progress = '2s'
findings.excuses = [{ faults = ['throttle'], findings = ['stall'] }]
settings = { snapshot-every = 100, entries-kept = 100, leases = false, restore-leader = false }

[hunt.settings]
snapshot-every = ['5..1000']
entries-kept = [0, '1..1000']
leases = [true, false]
";

#[test]
fn openraft_survives_a_hunt() {
    let scenario = env::var("SCENARIO").unwrap_or(SCENARIO.to_owned());
    let faults = env::var("FAULTS").unwrap_or_default();
    let options = Options::new("openraft").scenario(&scenario).faults(&faults).seeds(0..256);
    println!("{}", testimony::hunt::<AuditedAsync<Node>>(&options).unwrap());
}
