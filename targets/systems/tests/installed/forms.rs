//! Each form of an operation gives the answer of the plain one, on the real servers.

use testimony_core::{Answer, Call, Ending, Function, Model, Value};
use testimony_engine::{Client, ClientOptions, NodeName, ProcessId};
use tokio::time::{Duration, Instant, sleep};

use crate::caller::pair;
use crate::cluster::{DEADLINE, running_with};

/// About half of these keys get a container of their own, and each call draws its form anew.
const KEYS: i64 = 12;

struct KeyCaller<'a> {
    client: &'a mut dyn Client,
    key: i64,
}

impl KeyCaller<'_> {
    /// A failed call has had no effect, and a new bucket may fail its first ones.
    async fn ok(&mut self, f: &str, value: Option<Value>) -> Answer {
        let call = Call {
            f: Function::from_name(f),
            key: Some(format!("k{}", self.key).as_str().into()),
            value,
        };
        let deadline = Instant::now() + DEADLINE / 10;
        loop {
            match self.client.invoke(&NodeName::new("n1"), &call).await.ending {
                Ending::Ok(answer) => return answer,
                Ending::Fail(_) if Instant::now() < deadline => {
                    sleep(Duration::from_millis(20)).await;
                }
                other => panic!("{call:?}: {other:?}"),
            }
        }
    }
}

async fn check_forms(name: &str, mode: Option<&str>) {
    let Some(running) = running_with(name, mode, &[("forms", "fresh")]).await else {
        return;
    };
    let options = ClientOptions {
        timeout: DEADLINE,
        model: Model::Kv,
        apart: false,
    };
    let mut client = running
        .target
        .client(&running.cluster, ProcessId(1), &options);
    for key in 0..KEYS {
        let client = client.as_mut();
        let mut map = KeyCaller { client, key };
        assert_eq!(map.ok("read", None).await.value, Some(Value::Null));
        let created = map.ok("cas", pair(Value::Null, 1)).await;
        assert_eq!(created.swapped, Some(true));
        map.ok("write", Some(2.into())).await;
        assert_eq!(map.ok("cas", pair(2, 3)).await.swapped, Some(true));
        let refused = map.ok("cas", pair(Value::Null, 4)).await;
        assert_eq!(refused.actual, Some(3.into()));
        assert_ne!(map.ok("remove", None).await.result, Some(false.into()));
        assert_eq!(map.ok("contains", None).await.result, Some(false.into()));
        map.ok("write", Some(key.into())).await;
    }
    // No form has touched another key.
    for key in 0..KEYS {
        let client = client.as_mut();
        let read = KeyCaller { client, key }.ok("read", None).await;
        assert_eq!(read.value, Some(key.into()));
    }
}

#[tokio::test]
async fn of_etcd() {
    check_forms("etcd", None).await;
}

#[tokio::test]
async fn of_nats() {
    check_forms("nats", Some("leader")).await;
}

#[tokio::test]
async fn of_postgres() {
    check_forms("postgres", None).await;
}

#[tokio::test]
async fn of_redis() {
    check_forms("redis", None).await;
}

#[tokio::test]
async fn of_zookeeper() {
    check_forms("zookeeper", None).await;
}
