//! Reserved ports and a retrying client for the tests of whole clusters.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use prerequisites::FreePort;
use serde_json::{Value, json};
use testimony_consensus::NodeId;
use testimony_node::{NodeOptions, PeerAddress};
use tokio::time::{Instant, sleep, timeout_at};

/// The timeout for anything that a healthy cluster does, even on a busy machine.
pub(crate) const DEADLINE: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(10);

/// The addresses of a cluster.
#[derive(Debug)]
pub(crate) struct AddressBook(BTreeMap<NodeId, [FreePort; 2]>);

impl AddressBook {
    /// Addresses for the nodes n1 to n`nodes`.
    pub(crate) fn new(nodes: u64) -> Self {
        let reserve = |id| (NodeId(id), [FreePort::claim(), FreePort::claim()]);
        AddressBook((1..=nodes).map(reserve).collect())
    }

    pub(crate) fn ids(&self) -> Vec<NodeId> {
        self.0.keys().copied().collect()
    }

    pub(crate) fn http(&self, id: NodeId) -> SocketAddr {
        let [_, http] = &self.0[&id];
        http.address
    }

    /// The options of node `id`; `members` are the initial members.
    pub(crate) fn options(&self, id: NodeId, folder: &Path, members: &[NodeId]) -> NodeOptions {
        let [peer, http] = &self.0[&id];
        let data = folder.join(id.to_string());
        let mut options = NodeOptions::new("raft", id, data, peer.address, http.address);
        options.nodes = members.iter().copied().collect();
        options.peers = self.peers(id);
        options
    }

    fn peers(&self, me: NodeId) -> BTreeMap<NodeId, PeerAddress> {
        let others = self.0.iter().filter(|(id, _)| **id != me);
        others
            .map(|(id, [peer, http])| {
                (
                    *id,
                    PeerAddress {
                        peer: peer.address,
                        http: http.address,
                    },
                )
            })
            .collect()
    }
}

/// An answer: its status and its body.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) body: Value,
}

/// Asks nodes over HTTP. Follows redirects.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    http: reqwest::Client,
    nodes: Vec<SocketAddr>,
}

impl Client {
    /// A client of all nodes in `book`.
    pub(crate) fn new(book: &AddressBook) -> Self {
        Client::of(book.ids().into_iter().map(|id| book.http(id)).collect())
    }

    /// A client of these nodes, and of those that they redirect to.
    pub(crate) fn of(nodes: Vec<SocketAddr>) -> Self {
        let http = reqwest::Client::builder().no_proxy().build().unwrap();
        Client { http, nodes }
    }

    /// One request to one node.
    pub(crate) async fn post(&self, node: SocketAddr, path: &str, body: &Value) -> Option<Answer> {
        let request = self.http.post(format!("http://{node}{path}")).json(body);
        let response = request.timeout(Duration::from_secs(5)).send().await.ok()?;
        let status = response.status().as_u16();
        let body = response.json().await.ok()?;
        Some(Answer { status, body })
    }

    /// Asks one node after the other until one answers with success.
    pub(crate) async fn post_until_ok(&self, path: &str, body: &Value) -> Value {
        let deadline = Instant::now() + DEADLINE;
        let mut last = None;
        for node in self.nodes.iter().cycle() {
            assert!(
                Instant::now() < deadline,
                "{path} {body}: last answer {last:?}"
            );
            match self.post(*node, path, body).await {
                Some(answer) if answer.status == 200 => return answer.body,
                other => last = other,
            }
            sleep(PAUSE).await;
        }
        unreachable!("a cluster has nodes")
    }

    pub(crate) async fn read(&self, key: &str) -> Value {
        let body = json!({"f": "read", "key": key});
        self.post_until_ok("/v1/operation", &body).await["value"].clone()
    }

    /// The status that a node reports; `None` if it does not answer.
    pub(crate) async fn status(&self, node: SocketAddr) -> Option<Value> {
        let request = self.http.get(format!("http://{node}/status"));
        let response = request.timeout(Duration::from_secs(5)).send().await.ok()?;
        response.json().await.ok()
    }

    /// Waits until a node's status satisfies a condition; `what` names it.
    pub(crate) async fn wait(
        &self,
        node: SocketAddr,
        what: &str,
        condition: impl Fn(&Value) -> bool,
    ) -> Value {
        let deadline = Instant::now() + DEADLINE;
        loop {
            let status = timeout_at(deadline, self.status(node)).await.ok().flatten();
            if let Some(status) = &status
                && condition(status)
            {
                return status.clone();
            }
            assert!(
                Instant::now() < deadline,
                "{node} is not {what}: {status:?}"
            );
            sleep(PAUSE).await;
        }
    }

    /// Waits until a node reports that it leads, and returns its address.
    pub(crate) async fn leader(&self) -> SocketAddr {
        let deadline = Instant::now() + DEADLINE;
        loop {
            for node in &self.nodes {
                let answer = self.status(*node).await;
                if answer.is_some_and(|status| status["role"] == "leader") {
                    return *node;
                }
            }
            assert!(Instant::now() < deadline, "no node leads");
            sleep(PAUSE).await;
        }
    }
}

/// A client's session: numbers its updates.
#[derive(Debug)]
pub(crate) struct Session {
    client: Client,
    id: Value,
    sequence: u64,
}

impl Session {
    pub(crate) async fn open(client: &Client) -> Self {
        let id = client.post_until_ok("/v1/session", &json!({})).await["session"].clone();
        assert!(id.is_u64(), "a session is a number, not {id}");
        Session {
            client: client.clone(),
            id,
            sequence: 0,
        }
    }

    /// The body of the next update.
    pub(crate) fn body(&mut self, f: &str, key: &str, value: &Value) -> Value {
        self.sequence += 1;
        let session = &self.id;
        let sequence = self.sequence;
        json!({"session": session, "sequence": sequence, "f": f, "key": key, "value": value})
    }

    /// Updates, with as many attempts as it takes.
    pub(crate) async fn update(&mut self, f: &str, key: &str, value: Value) -> Value {
        let body = self.body(f, key, &value);
        self.client.post_until_ok("/v1/operation", &body).await
    }
}
