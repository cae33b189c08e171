//! Red with openraft 0.10.0-alpha.19. `SCENARIO` adds keys to the scenario.

use openraft_node::Node;
use testimony::Options;
use testimony::protocol::Async;

const SETTINGS: &str = "
settings = { snapshot-every = 100, entries-kept = 100, leases = false }
hunt.settings = { snapshot-every = ['5..1000'], entries-kept = [0, '1..1000'] }
";

#[test]
fn openraft_survives_a_hunt() {
    let scenario = std::env::var("SCENARIO").unwrap_or(SETTINGS.to_owned());
    let options = Options::new("openraft").faults("transfer-leader").scenario(&scenario);
    println!("{}", testimony::hunt::<Async<Node>>(&options).unwrap());
}
