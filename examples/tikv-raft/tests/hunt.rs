//! `SEEDS=0..20000 cargo test --release` hunts for longer.

use testimony::Options;
use tikv_raft_replica::Node;

const FAULTS: &str = "snapshot-now,transfer-leader,membership,replace-node";
const SCENARIO: &str = "
[settings]
pre-vote = false
check-quorum = false
batch-append = false
skip-commit-broadcast = false
follower-reads = false
append-bytes = 4096
appends-in-flight = 256
log-limit = 1000
apply-ticks = 0

[hunt.settings]
pre-vote = [false, true]
check-quorum = [false, true]
batch-append = [false, true]
skip-commit-broadcast = [false, true]
follower-reads = [false, true]
append-bytes = ['64..4096']
appends-in-flight = ['1..256']
log-limit = ['2..200']
apply-ticks = [0, '1..5']
";

#[test]
fn tikv_raft_survives_a_hunt() -> Result<(), Box<dyn std::error::Error>> {
    let mut options = Options::new("tikv-raft").faults(FAULTS).scenario(SCENARIO);
    if let Ok(seeds) = std::env::var("SEEDS") {
        let (first, end) = seeds.split_once("..").ok_or("SEEDS has the form A..B")?;
        options = options.seeds(first.parse()?..end.parse()?);
    }
    println!("{}", testimony::hunt::<Node>(&options)?);
    Ok(())
}
