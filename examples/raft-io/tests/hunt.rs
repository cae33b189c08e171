//! This test is red with `raft-io` 1.0.0.

use raft_io_replica::Node;
use testimony::{Options, hunt};

/// The stale read is rare, so the default of 256 runs would often miss it.
const RUNS: u64 = 5_000;

#[test]
fn raft_io_survives_a_hunt() {
    hunt::<Node>(&Options::new("raft-io").runs(RUNS)).unwrap();
}
