//! Calls the other nodes. A call is never repeated, and its caller decides how long it waits.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;

use crate::http::Connection;
use crate::{decode, encode};

/// Some crates call again at once after an error, and would spin while a peer is down.
pub(crate) const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(20);

/// The connections to the other nodes.
#[derive(Clone)]
pub struct Peers(Arc<BTreeMap<u64, Peer>>);

struct Peer {
    address: SocketAddr,
    idle: Mutex<Vec<Connection>>,
}

impl Peers {
    pub(crate) fn new(addresses: BTreeMap<u64, SocketAddr>) -> Peers {
        let peer = |(id, address)| {
            let idle = Mutex::default();
            (id, Peer { address, idle })
        };
        Peers(Arc::new(addresses.into_iter().map(peer).collect()))
    }

    /// What [`Replica::answer_peer`](crate::Replica::answer_peer) of the node `to` returns.
    pub async fn call<T: DeserializeOwned>(
        &self,
        to: u64,
        kind: &str,
        request: &(impl Serialize + Sync),
        patience: Duration,
    ) -> io::Result<T> {
        let call = self.0[&to].call(kind, encode(request));
        let answer = tokio::time::timeout(patience, call).await?;
        if answer.is_err() {
            tokio::time::sleep(PAUSE_AFTER_ERROR).await;
        }
        Ok(decode(&answer?))
    }
}

impl Peer {
    async fn call(&self, kind: &str, request: String) -> io::Result<String> {
        let idle = self.idle.lock().unwrap().pop();
        let mut connection = match idle {
            Some(connection) => connection,
            None => Connection::new(TcpStream::connect(self.address).await?)?,
        };
        let first_line = format!("POST /{kind} HTTP/1.1");
        let answer = match connection.send(&first_line, &request).await {
            Ok(()) => connection.receive().await,
            Err(error) => Err(error),
        };
        let mut idle = self.idle.lock().unwrap();
        // If the peer has restarted, its other connections are dead too.
        let (status, body) = answer.inspect_err(|_| idle.clear())?;
        idle.push(connection);
        match status.as_str() {
            "200" => Ok(body),
            _ => Err(io::Error::other("the peer has stopped")),
        }
    }
}
