//! Shows the second bug of docs/omnipaxos-lagging-replica.md, and exits with 1 if it has.

use std::process::ExitCode;

use omnipaxos_bugs::{ALL_ROUNDS, Cluster};

fn main() -> ExitCode {
    // The election prefers the highest id, so node 3 takes over.
    let mut cluster = Cluster::new(3);
    cluster.wait();

    // Node 1 gets Prepare twice, and reconnects in between.
    cluster.node(1).reconnected(3);
    cluster.node(1).reconnected(3);
    let requests = cluster.sent(1, 3);
    cluster.receive(requests);
    let mut prepares = cluster.sent(3, 1).into_iter();
    cluster.receive(prepares.next());
    cluster.node(1).reconnected(3);
    cluster.receive(prepares);

    // It sends Promise, PrepareReq and Promise. The leader decides an entry before the last.
    let mut answers = cluster.sent(1, 3);
    let second_promise = answers.pop();
    cluster.receive(answers);
    let first_sync = cluster.sent(3, 1);
    cluster.append(3, 1);
    cluster.deliver(ALL_ROUNDS, |_, _| true);
    cluster.receive(second_promise);
    cluster.receive(first_sync);

    cluster.wait();
    let logs = cluster.show_decided();
    ExitCode::from(u8::from(logs[0] != logs[2]))
}
