//! Red with OmniPaxos 0.2.4. `SEEDS=0..20000 cargo test --release` hunts for longer.

use omnipaxos_replica::Node;
use testimony::Options;

#[test]
fn omnipaxos_survives_a_hunt() -> Result<(), Box<dyn std::error::Error>> {
    let mut options = Options::new("omnipaxos").faults("snapshot-now");
    if let Ok(seeds) = std::env::var("SEEDS") {
        let (first, end) = seeds.split_once("..").ok_or("SEEDS has the form A..B")?;
        options = options.seeds(first.parse()?..end.parse()?);
    }
    println!("{}", testimony::hunt::<Node>(&options)?);
    Ok(())
}
