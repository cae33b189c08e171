//! One connection that this node opened to another: it writes frames and listens for pongs.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

use testimony_consensus::NodeId;
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

use super::wire::{Frame, FrameReader, VERSION, encode_small};

/// An open connection, on which the hello frame was sent.
#[derive(Debug)]
pub(crate) struct Connection {
    reader: FrameReader<OwnedReadHalf>,
    pub(crate) writer: Arc<Writer>,
}

/// The writing half of a connection. Any thread may write to it.
#[derive(Debug)]
pub(crate) struct Writer {
    half: OwnedWriteHalf,
    unwritten: Mutex<Vec<u8>>,
}

/// The two ends of a connection, and the address to dial.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Route {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) address: SocketAddr,
}

impl Connection {
    /// Connects and says hello.
    pub(crate) async fn open(route: Route) -> io::Result<Self> {
        let stream = TcpStream::connect(route.address).await?;
        stream.set_nodelay(true)?;
        let (reader, half) = stream.into_split();
        let hello = Frame::Hello {
            from: route.from,
            to: route.to,
            version: VERSION,
        };
        let unwritten = Mutex::new(encode_small(&hello));
        let writer = Arc::new(Writer { half, unwritten });
        writer.flush().await?;
        let reader = FrameReader::new(reader);
        Ok(Connection { reader, writer })
    }

    /// Connects, and waits until the other side has answered a ping: bytes get through both ways.
    pub(crate) async fn open_proven(route: Route) -> io::Result<Self> {
        let mut connection = Connection::open(route).await?;
        connection.ping()?;
        connection.writer.flush().await?;
        connection.pong().await?;
        Ok(connection)
    }

    /// Queues a ping after the bytes that are not written yet.
    pub(crate) fn ping(&self) -> io::Result<()> {
        self.writer.write(&encode_small(&Frame::Ping)).map(drop)
    }

    /// Waits for a pong. Dropping the future loses nothing.
    ///
    /// # Errors
    /// When the connection has ended.
    pub(crate) async fn pong(&mut self) -> io::Result<()> {
        let Some(payload) = self.reader.next().await? else {
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        match serde_json::from_slice::<Frame<()>>(payload) {
            Ok(Frame::Pong) => Ok(()),
            _ => Err(io::Error::new(io::ErrorKind::InvalidData, "not a pong")),
        }
    }
}

impl Writer {
    /// Adds bytes behind the unwritten ones, and writes as many as the socket takes without
    /// waiting. Returns whether that was all of them.
    pub(crate) fn write(&self, bytes: &[u8]) -> io::Result<bool> {
        let mut unwritten = self
            .unwritten
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        unwritten.extend_from_slice(bytes);
        while !unwritten.is_empty() {
            match self.half.try_write(&unwritten) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => drop(unwritten.drain(..written)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Writes all that is unwritten. Dropping the future loses nothing.
    pub(crate) async fn flush(&self) -> io::Result<()> {
        while !self.write(&[])? {
            self.half.writable().await?;
        }
        Ok(())
    }
}
