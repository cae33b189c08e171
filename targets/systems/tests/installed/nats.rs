//! Tests the client of NATS against the real server.

use futures_util::future::join_all;
use serde_json::Value as Json;
use testimony_core::{Answer, Ending, Model, Reach, Value};
use testimony_engine::{AdminAction, NodeName};

use crate::caller::Caller;
use crate::cluster::{DEADLINE, Running, running};

fn pair(old: impl Into<Value>, new: impl Into<Value>) -> Option<Value> {
    Some(Value::list([old.into(), new.into()]))
}

#[tokio::test]
async fn a_bucket_read_at_its_leader_behaves_as_a_map() {
    let Some(nats) = running("nats", Some("leader")).await else {
        return;
    };
    let read = nats.answer("n1", "read", None).await;
    assert_eq!(read.value, Some(Value::Null));
    nats.answer("n2", "remove", None).await;

    let created = nats.answer("n3", "cas", pair(Value::Null, 1)).await;
    assert_eq!(created.swapped, Some(true));
    let again = nats.answer("n1", "cas", pair(Value::Null, 2)).await;
    assert_eq!((again.swapped, again.actual), (Some(false), Some(1.into())));
    let right = nats.answer("n2", "cas", pair(1, 2)).await;
    assert_eq!(right.swapped, Some(true));
    assert_eq!(nats.answer("n3", "read", None).await.value, Some(2.into()));
    nats.answer("n1", "remove", None).await;
    let there = nats.answer("n2", "contains", None).await;
    assert_eq!(there.result, Some(false.into()));

    nats.answer("n1", "append", Some("a,".into())).await;
    nats.answer("n2", "append", Some("b,".into())).await;
    let read = nats.answer("n3", "read", None).await;
    assert_eq!(read.value, Some("a,b,".into()));
}

#[tokio::test]
async fn what_is_written_reaches_every_replica_with_its_sequence() {
    let Some(nats) = running("nats", None).await else {
        return;
    };
    nats.answer("n1", "write", Some(5.into())).await;
    nats.answer("n1", "cas", pair(5, 6)).await;
    let reply = nats.call("n1", Model::Kv, "write", Some(7.into())).await;
    assert!(matches!(reply.ending, Ending::Ok(_)), "{reply:?}");
    let sequence = reply.extra.clone();
    for node in ["n1", "n2", "n3"] {
        nats.wait_for(|status| {
            let node = &status.nodes[&node.into()];
            let reach = |applied| Reach::new("sequence", applied).to_entry();
            node.applied.map(reach).as_ref() == sequence.first()
        })
        .await;
        let read = nats.call(node, Model::Kv, "read", None).await;
        assert_eq!(read.extra, [&sequence[..], &[Reach::relayed()]].concat());
    }
}

#[tokio::test]
async fn a_counter_counts() {
    let Some(nats) = running("nats", Some("leader")).await else {
        return;
    };
    let add = |node, by: i64| nats.call(node, Model::Counter, "add", Some(by.into()));
    add("n1", 5).await;
    let Ending::Ok(answer) = add("n2", -2).await.ending else {
        panic!("no answer");
    };
    assert_eq!(answer.result, Some(3.into()));
    what_many_change_at_once_is_never_unknown(&nats).await;
}

/// Several clients add to one counter at once. A conflict is a certain failure, so each retries
/// until it succeeds.
async fn what_many_change_at_once_is_never_unknown(nats: &Running) {
    let add = async |process: u64| {
        let mut caller = Caller::of(nats, 100 + process, Model::Counter);
        for _ in 0..20 {
            caller.ok("n1", "add", Some(1.into())).await;
        }
    };
    join_all((0..6).map(add)).await;
}

#[tokio::test]
async fn a_queue_hands_out_each_message_once_and_says_when_it_is_empty() {
    let Some(nats) = running("nats", None).await else {
        return;
    };
    let mut worker = Caller::of(&nats, 1, Model::Queue);
    for element in [3, 1, 2] {
        worker.ok("n1", "enqueue", Some(element.into())).await;
    }
    for (node, element) in [
        ("n2", Value::Int(3)),
        ("n3", 1.into()),
        ("n1", 2.into()),
        ("n2", Value::Null),
    ] {
        let taken = dequeue(&mut worker, node).await;
        assert_eq!(taken.value, Some(element));
    }
    let kept = kept_from_others(&nats).await;
    assert!(kept > DEADLINE.as_nanos(), "its taker may confirm it later");
}

/// Dequeues at `node`, and once more if that fails, which promises that nothing was removed.
///
/// A server that is slow for a moment does not answer: nats-server 2.9.10 drops a request for a
/// message that expires before the message is ready (`nextWaiting` in server/consumer.go).
async fn dequeue(worker: &mut Caller, node: &str) -> Answer {
    match worker.call(node, "dequeue", None).await.ending {
        Ending::Ok(answer) => answer,
        Ending::Fail(_) => worker.ok(node, "dequeue", None).await,
        other => panic!("dequeue at {node}: {other:?}"),
    }
}

/// For how many nanoseconds a server keeps a message of the only queue from others.
async fn kept_from_others(nats: &Running) -> u128 {
    let ip = nats.cluster.nodes[0].ip;
    let url = format!("http://{ip}:8222/jsz?accounts=true&streams=true&consumers=true&config=true");
    let http = reqwest::Client::builder().no_proxy().build().unwrap();
    let told = http.get(url).send().await.unwrap().bytes().await.unwrap();
    let told: Json = serde_json::from_slice(&told).unwrap();
    let streams = told["account_details"][0]["stream_detail"].as_array();
    let consumers = streams
        .unwrap()
        .iter()
        .map(|stream| &stream["consumer_detail"][0]);
    let kept = consumers.filter_map(|consumer| consumer["config"]["ack_wait"].as_u64());
    kept.min().unwrap().into()
}

#[tokio::test]
async fn the_sequences_of_a_stream_are_the_offsets_of_a_log() {
    let Some(nats) = running("nats", Some("leader")).await else {
        return;
    };
    let mut caller = Caller::of(&nats, 1, Model::Log);
    for (offset, element) in [(0, 3), (1, 1), (2, 2)] {
        let appended = caller.ok("n1", "append", Some(element.into())).await;
        assert_eq!(appended.result, Some(Value::Int(offset)));
    }
    let whole = caller.ok("n2", "read", None).await;
    let elements = [3, 1, 2].map(Value::Int);
    assert_eq!(whole.value, Some(Value::list(elements)));
    for (offset, element) in [(1, Value::Int(1)), (3, Value::Null)] {
        let read = caller.ok("n3", "read", Some(offset.into())).await;
        assert_eq!(read.result, Some(element));
    }
}

#[tokio::test]
async fn a_lock_is_held_by_who_created_its_key_until_it_is_removed() {
    let Some(nats) = running("nats", Some("leader")).await else {
        return;
    };
    let mut one = Caller::of(&nats, 1, Model::Mutex);
    let mut two = Caller::of(&nats, 2, Model::Mutex);
    let first = one.ok("n1", "acquire", None).await.result;
    let refused = two.ok("n2", "acquire", None).await;
    assert_eq!(refused.result, Some(false.into()));
    assert_eq!(two.failed("n2", "release", None).await, "not the holder");
    one.ok("n3", "release", None).await;
    let second = two.ok("n1", "acquire", None).await.result;
    assert!(second > first, "{second:?} after {first:?}");
}

#[tokio::test]
async fn the_bucket_gets_the_leader_that_is_asked_for() {
    let Some(nats) = running("nats", None).await else {
        return;
    };
    for to in ["n2", "n1", "n3"].map(NodeName::new) {
        let action = AdminAction::Transfer(to.clone());
        nats.target.admin(&nats.cluster, &action).await.unwrap();
        nats.wait_for(|status| status.leader() == Some(&to)).await;
    }
}
