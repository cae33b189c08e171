//! A simulated run has the same bytes in a debug and in a release build, and on every machine.
//! `cargo xtask verify` runs this a second time with everything that simulates compiled without
//! checks, as a release is.

use std::time::Duration;

use testimony_engine::{Plan, Scenario};
use testimony_sim::{SimOptions, simulate};

const SEED: u64 = 7;
const TIME: Duration = Duration::from_secs(8);

/// FNV-1a, 64 bits.
fn fingerprint(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// A change of a protocol, of the nemesis or of the lab changes these, and is seen to do so.
#[test]
fn a_plan_gives_these_bytes_everywhere() {
    let mut lines = Vec::new();
    for target in testimony_systems::targets() {
        // Only some builds have this one.
        if target.name == "tikv-raft" || !target.labs.iter().any(|lab| lab == "sim") {
            continue;
        }
        let draft = Scenario {
            seed: Some(SEED),
            target: Some(target.name.clone()),
            lab: Some("sim".to_owned()),
            time: Some(TIME),
            ..Scenario::default()
        };
        let plan = Plan::resolve(draft, &target).expect("the plan is possible");
        let options = SimOptions {
            story: true,
            ..SimOptions::default()
        };
        let run = simulate(&plan, options).expect("it can be simulated");
        let history = fingerprint(&run.history);
        let story = fingerprint(&run.story);
        lines.push(format!("{:18} {history:016x} {story:016x}", target.name));
    }
    insta::assert_snapshot!(lines.join("\n"));
}
