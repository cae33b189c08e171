//! Tests the client of ZooKeeper against the real server.

use testimony_core::{Model, Value};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::caller::{Caller, pair, test_map};
use crate::cluster::{Running, running_with};

#[tokio::test]
async fn one_session_does_it_all_at_every_server() {
    // Sessions end after two seconds without a word.
    let settings = [("tick", "100ms"), ("sync-limit", "20")];
    let zookeeper = running_with("zookeeper", Some("quorum-reads"), &settings).await;
    let Some(zookeeper) = zookeeper else {
        return;
    };
    let mut map = Caller::of(&zookeeper, 1, Model::Kv);
    test_map(&mut map).await;
    // A znode that was removed and recreated is a different one, though its version is the same.
    map.ok("n1", "remove", None).await;
    map.ok("n2", "write", Some(7.into())).await;
    let other = map.ok("n3", "cas", pair("1,2,", 8)).await;
    assert_eq!((other.swapped, other.actual), (Some(false), Some(7.into())));
    let reply = map.call("n3", "read", None).await;
    assert!(reply.extra.iter().any(|(name, _)| &**name == "reach"));
    assert_eq!(map.ok("n1", "read", None).await.value, Some(7.into()));
    map.ok("n1", "remove", None).await;

    let mut queue = Caller::of(&zookeeper, 2, Model::Queue);
    queue.ok("n1", "enqueue", Some(1.into())).await;
    queue.ok("n2", "enqueue", Some(2.into())).await;
    for expected in [1.into(), 2.into(), Value::Null] {
        let taken = queue.ok("n3", "dequeue", None).await;
        assert_eq!(taken.value, Some(expected));
    }
    map.ok("n1", "remove", None).await;
    let mut counter = Caller::of(&zookeeper, 3, Model::Counter);
    counter.ok("n1", "add", Some(5.into())).await;
    let sum = counter.ok("n2", "add", Some((-2).into())).await;
    assert_eq!(sum.result, Some(3.into()));
    map.ok("n1", "remove", None).await;

    let mut one = Caller::of(&zookeeper, 4, Model::Mutex);
    let mut two = Caller::of(&zookeeper, 5, Model::Mutex);
    one.ok("n1", "acquire", None).await;
    let refused = two.ok("n2", "acquire", None).await;
    assert_eq!(refused.result, Some(false.into()));
    assert_eq!(two.failed("n2", "release", None).await, "not the holder");
    one.ok("n3", "release", None).await;
    two.ok("n2", "acquire", None).await;

    // No call was made for so long that a silent client's session expires.
    a_silent_session_ends(&zookeeper).await;
    two.ok("n2", "release", None).await;
}

/// Begins a session by hand and says nothing more until the server has closed the connection.
async fn a_silent_session_ends(zookeeper: &Running) {
    let address = zookeeper.cluster.nodes[0].client_listen;
    let mut server = TcpStream::connect(address).await.unwrap();
    // The length; a version and what it has seen; the timeout; no session yet, and no password.
    let record = [
        &[0, 0, 0, 44][..],
        &[0; 12],
        &i32::MAX.to_be_bytes(),
        &[0; 8],
        &[0, 0, 0, 16],
        &[0; 16],
    ];
    server.write_all(&record.concat()).await.unwrap();
    let mut heard = Vec::new();
    server.read_to_end(&mut heard).await.unwrap();
    assert!(!heard.is_empty(), "no session was given");
}
