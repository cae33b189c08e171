//! Shows the first bug of docs/omnipaxos-lagging-replica.md, and exits with 1 if it has.

use std::process::ExitCode;

use omnipaxos::storage::Storage;
use omnipaxos_bugs::Cluster;
use omnipaxos_storage::memory_storage::MemoryStorage;

fn main() -> ExitCode {
    // The election prefers the highest id, so node 3 takes over.
    let mut cluster = Cluster::new(3);
    cluster.wait();

    // Node 1 saves a higher ballot, and dies before another node has heard of it.
    let accepted = cluster.node(1).get_promise();
    cluster.node(1).try_become_leader();
    let promised = cluster.node(1).get_promise();
    let mut saved = MemoryStorage::default();
    saved.set_accepted_round(accepted).expect("it is in memory");
    saved.set_promise(promised).expect("it is in memory");
    cluster.restart(1, saved);
    for peer in [2, 3] {
        cluster.node(1).reconnected(peer);
        cluster.node(peer).reconnected(1);
    }

    for number in 1..=3 {
        cluster.wait();
        cluster.append(3, number);
    }
    cluster.wait();
    let logs = cluster.show_decided();
    ExitCode::from(u8::from(logs[0] != logs[2]))
}
