//! Random runs of a cluster without bugs. `TESTIMONY_SEEDS` says how many seeds are tried.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::nemesis::{Profile, Run};

fn seeds() -> u64 {
    prerequisites::cluster_seeds(15).end
}

/// Runs one seed, and returns how many reads and writes were answered.
fn run(seed: u64) -> (u64, u64) {
    let mut run = Run::new(Profile::draw(seed), None);
    let has_recovered = run.run();
    assert!(
        has_recovered,
        "no rest: {:?} {:?}",
        run.profile, run.world.unanswered
    );
    assert_eq!(run.clients.violation, None, "{:?}", run.profile);
    (run.clients.reads, run.clients.writes)
}

#[test]
fn the_five_properties_hold_and_clients_see_one_list_whatever_happens() {
    let mut reads = 0;
    let mut writes = 0;
    for seed in 0..seeds() {
        match catch_unwind(AssertUnwindSafe(|| run(seed))) {
            Ok((answered_reads, answered_writes)) => {
                reads += answered_reads;
                writes += answered_writes;
            }
            Err(_) => panic!("seed {seed} fails"),
        }
    }
    assert!(
        reads > 10 * seeds() && writes > 10 * seeds(),
        "{reads} reads, {writes} writes"
    );
}
