//! Shows the bug of docs/omnipaxos-delta-snapshot.md, and exits with 1 if it has.

use std::process::ExitCode;

use omnipaxos_bugs::{ALL_ROUNDS, Cluster};

fn main() -> ExitCode {
    let mut cluster = Cluster::with_lagging_follower();
    cluster.node(3).reconnected(1);
    cluster.deliver(ALL_ROUNDS, |_, _| true);
    let logs = cluster.show_decided();
    ExitCode::from(u8::from(!logs[0].starts_with(&logs[2])))
}
