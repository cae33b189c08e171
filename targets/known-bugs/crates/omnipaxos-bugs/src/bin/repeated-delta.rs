//! Shows the bug of docs/omnipaxos-repeated-delta.md, and exits with 1 if it has.

use std::process::ExitCode;

use omnipaxos_bugs::Cluster;

fn main() -> ExitCode {
    let mut cluster = Cluster::with_lagging_follower();
    cluster.node(3).reconnected(1);
    cluster.node(3).reconnected(1);
    let requests = cluster.sent(3, 1);
    cluster.receive(requests);
    reconnect_between_messages(&mut cluster);
    // The leader gets Promise, PrepareReq and Promise, and sends AcceptSync, Prepare and
    // AcceptSync.
    let promises = cluster.sent(3, 1);
    cluster.receive(promises);
    reconnect_between_messages(&mut cluster);
    let logs = cluster.show_decided();
    ExitCode::from(u8::from(logs[2].ends_with(&[3, 3])))
}

/// Node 3 gets the leader's messages in their order, and reconnects after the first.
fn reconnect_between_messages(cluster: &mut Cluster) {
    let mut messages = cluster.sent(1, 3).into_iter();
    cluster.receive(messages.next());
    cluster.node(3).reconnected(1);
    cluster.receive(messages);
}
