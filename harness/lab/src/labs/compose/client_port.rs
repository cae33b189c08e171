//! The port on this machine at which clients call a node.
//!
//! The engine's published port accepts a connection even while nothing listens in the container. A
//! client could then not tell a call that was refused from one that was lost, and would not ask the
//! next node. So this port is open only while the node listens, and leads to the published one.

use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinSet;

use crate::os::process::ReservedPort;

const BACKLOG: u32 = 1_024;

pub(super) struct ClientPort {
    reserved: ReservedPort,
    /// The task that accepts, while the port is open.
    acceptor: Mutex<JoinSet<()>>,
}

impl ClientPort {
    /// Reserves a port, which is closed at first.
    pub(super) fn new() -> io::Result<Self> {
        Ok(ClientPort {
            reserved: ReservedPort::for_the_lab()?,
            acceptor: Mutex::default(),
        })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.reserved.address()
    }

    pub(super) fn open(&self, published: SocketAddr) -> io::Result<()> {
        let mut acceptor = self.acceptor();
        if acceptor.is_empty() {
            let socket = TcpSocket::new_v4()?;
            socket.set_reuseport(true)?;
            socket.set_reuseaddr(true)?;
            socket.bind(self.address())?;
            acceptor.spawn(accept(socket.listen(BACKLOG)?, published));
        }
        Ok(())
    }

    /// Refuses new connections. The node itself ends those that it has.
    pub(super) async fn close(&self) {
        let mut acceptor = std::mem::take(&mut *self.acceptor());
        acceptor.shutdown().await;
    }

    fn acceptor(&self) -> MutexGuard<'_, JoinSet<()>> {
        self.acceptor.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn accept(listener: TcpListener, published: SocketAddr) {
    loop {
        match listener.accept().await {
            Ok((client, _)) => drop(tokio::spawn(forward(client, published))),
            // The process is out of file descriptors until a connection ends.
            Err(_) => tokio::time::sleep(std::time::Duration::from_millis(10)).await,
        }
    }
}

async fn forward(mut client: TcpStream, published: SocketAddr) -> io::Result<()> {
    let mut node = TcpStream::connect(published).await?;
    client.set_nodelay(true)?;
    node.set_nodelay(true)?;
    copy_bidirectional(&mut client, &mut node).await.map(drop)
}
