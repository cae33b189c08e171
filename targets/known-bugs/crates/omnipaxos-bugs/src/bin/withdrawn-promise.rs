//! Shows the bug of docs/omnipaxos-withdrawn-promise.md, and exits with 1 if it has. With overflow
//! checks the leader panics before that.

use std::process::ExitCode;

use omnipaxos_bugs::{ALL_ROUNDS, Cluster};

fn main() -> ExitCode {
    let mut cluster = Cluster::new(5);

    // Nodes 1 to 3 accept an entry, and only node 1 learns that it is decided.
    cluster.append(1, 1);
    cluster.deliver(2, |_, to| to <= 3);
    cluster.deliver(1, |_, _| false);

    // Node 4 campaigns. Node 1 promises, reconnects, and is not heard again.
    cluster.node(4).try_become_leader();
    cluster.deliver(2, |from, to| from == 1 || to == 1);
    cluster.node(1).reconnected(4);
    cluster.deliver(2, |from, _| from == 1);
    for pid in [2, 3, 5] {
        cluster.node(pid).reconnected(4);
    }
    cluster.deliver(ALL_ROUNDS, |from, to| from != 1 && to != 1);
    cluster.append(4, 2);
    cluster.deliver(ALL_ROUNDS, |from, to| from != 1 && to != 1);

    let logs = cluster.show_decided();
    ExitCode::from(u8::from(!logs[3].starts_with(&logs[4])))
}
