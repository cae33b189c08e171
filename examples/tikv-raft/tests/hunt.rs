//! `SEEDS=0..20000 cargo test --release` hunts for longer.

use testimony::Options;
use tikv_raft_replica::Node;

const SCENARIO: &str = "
[settings]
pre-vote = 'false'
check-quorum = 'false'
follower-reads = 'false'
append-bytes = '4096'
log-limit = '1000'

[hunt.settings]
pre-vote = ['false', 'true']
check-quorum = ['false', 'true']
follower-reads = ['false', 'true']
append-bytes = ['64..4096']
log-limit = ['2..200']
";

#[test]
fn tikv_raft_survives_a_hunt() -> Result<(), Box<dyn std::error::Error>> {
    let mut options =
        Options::new("tikv-raft").faults("snapshot-now,transfer-leader").scenario(SCENARIO);
    if let Ok(seeds) = std::env::var("SEEDS") {
        let (first, end) = seeds.split_once("..").ok_or("SEEDS has the form A..B")?;
        options = options.seeds(first.parse()?..end.parse()?);
    }
    println!("{}", testimony::hunt::<Node>(&options)?);
    Ok(())
}
