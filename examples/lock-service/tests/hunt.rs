//! Hunts the lock service, as it is and with its planted bug.

use lock_service::Locks;
use testimony::consensus::raft::Raft;
use testimony::{Options, hunt};

/// The comparison of the replicas is off, since it would find the bug before the model does.
const SCENARIO: &str = "settings.snapshot-every = 10\nfindings.divergence = false";

#[test]
fn the_locks_survive_a_hunt() {
    hunt::<Raft<Locks<false>>>(&Options::new("locks").scenario(SCENARIO)).unwrap();
}

#[test]
fn a_snapshot_without_the_free_locks_repeats_a_token() {
    let options = Options::new("forgetful-locks").scenario(SCENARIO);
    let report = hunt::<Raft<Locks<true>>>(&options).unwrap_err().to_string();
    println!("{report}");
    assert!(report.contains("not linearizable") && report.contains("Granted"));
}
