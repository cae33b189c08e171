//! The side of a node that clients see, whichever service answers behind it.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::serve::ListenerExt;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::error::NodeError;
use crate::http::{self, HttpState};
use crate::listen::listen;
use crate::options::NodeOptions;
use crate::service::Service;

/// How long requests that are under way at the end may still take.
const DRAIN: Duration = Duration::from_secs(1);

/// Listens for clients.
pub(crate) struct HttpServer {
    listener: TcpListener,
    address: SocketAddr,
    state: HttpState,
}

impl HttpServer {
    /// Listens where the options say.
    pub(crate) fn open(
        options: &NodeOptions,
        service: Box<dyn Service>,
    ) -> Result<Self, NodeError> {
        let listener = listen(options.http_listen, "clients")?;
        let no_address = "cannot learn the address of a socket";
        let address = listener.local_addr();
        Ok(HttpServer {
            address: address.map_err(NodeError::system(no_address))?,
            listener,
            state: HttpState::new(options, service),
        })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until `over` resolves, and then gives the requests in flight a short time to finish.
    pub(crate) async fn run(self, over: impl Future<Output = ()>) {
        let (drain, drained) = oneshot::channel();
        let mut task = self.start(drained);
        over.await;
        drop(drain);
        drop(timeout(DRAIN, task.join_next()).await);
    }

    fn start(self, drained: oneshot::Receiver<()>) -> JoinSet<io::Result<()>> {
        let listener = self
            .listener
            .tap_io(|stream| drop(stream.set_nodelay(true)));
        let server = axum::serve(listener, http::router(Arc::new(self.state)))
            .with_graceful_shutdown(async { drop(drained.await) });
        let mut task = JoinSet::new();
        task.spawn(server.into_future());
        task
    }
}
