//! Takes the connections of other nodes and hands their messages on.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use testimony_consensus::NodeId;
use tokio::io::AsyncWriteExt;
use tokio::net::tcp::OwnedReadHalf;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::counters::Counter;
use super::wire::{Decode, Frame, FrameReader, VERSION, encode_small};

/// A connection that does not name its node within this time is closed.
const HELLO_DEADLINE: Duration = Duration::from_secs(5);
/// A connection that is idle for this long is closed. A live one carries pings far more often.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// How long a pong may wait for room in the socket's buffer.
const PONG_DEADLINE: Duration = Duration::from_secs(2);
/// Pause after the system refused to accept, for instance because no descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The callback for received messages. It must not block, and drops those that it cannot take.
pub(crate) type Deliver<M> = Arc<dyn Fn(NodeId, M) + Send + Sync>;

/// Takes the connections of other nodes.
pub(crate) struct Receiver<M> {
    me: NodeId,
    received: BTreeMap<NodeId, Counter>,
    decode: Decode<M>,
    deliver: Deliver<M>,
    /// Each peer's active connection: the newest one that has carried a message.
    active: Mutex<BTreeMap<NodeId, ActiveConnection>>,
}

#[derive(Debug)]
struct ActiveConnection {
    serial: u64,
    /// Dropped to close the connection.
    _close: oneshot::Sender<()>,
}

impl<M: Send + 'static> Receiver<M> {
    pub(crate) fn new(
        me: NodeId,
        received: BTreeMap<NodeId, Counter>,
        decode: Decode<M>,
        deliver: Deliver<M>,
    ) -> Self {
        Receiver {
            me,
            received,
            decode,
            deliver,
            active: Mutex::default(),
        }
    }

    /// Accepts for ever. The connections end with this future.
    pub(crate) async fn run(self: Arc<Self>, listener: TcpListener) {
        let mut connections = JoinSet::new();
        let mut serials = 0..;
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((stream, _)) => {
                        let serial = serials.next().unwrap_or_default();
                        connections.spawn(Arc::clone(&self).serve(stream, serial));
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a connection of a peer");
                        sleep(ACCEPT_PAUSE).await;
                    }
                },
                Some(_) = connections.join_next() => {}
            }
        }
    }

    async fn serve(self: Arc<Self>, stream: TcpStream, serial: u64) {
        if let Err(error) = self.read_frames(stream, serial).await {
            tracing::debug!(%error, "the connection of a peer has ended");
        }
    }

    /// Reads an incoming connection until it ends: learns the peer's id from its hello, delivers
    /// its messages, and answers its pings. A newer connection has a higher `serial`.
    async fn read_frames(&self, stream: TcpStream, serial: u64) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let (reader, mut writer) = stream.into_split();
        let mut reader = FrameReader::new(reader);
        let from = timeout(HELLO_DEADLINE, self.hello(&mut reader)).await??;

        // With its first message, this connection hands `close_on_drop` over to become the peer's
        // active one. When a newer connection replaces it, `close_on_drop` is dropped, which ends
        // the loop.
        let (close_on_drop, mut replaced) = oneshot::channel();
        let mut close_on_drop = Some(close_on_drop);
        loop {
            let is_active = close_on_drop.is_none();
            let frame = tokio::select! {
                frame = timeout(IDLE_MAX, next_frame(&mut reader, self.decode)) => frame??,
                _ = &mut replaced, if is_active => return Ok(()),
            };

            match frame {
                None => return Ok(()),
                Some(Frame::Message(message)) => {
                    if let Some(close_on_drop) = close_on_drop.take() {
                        let connection = ActiveConnection {
                            serial,
                            _close: close_on_drop,
                        };
                        self.make_active_connection(from, connection);
                    }
                    self.receive(from, message);
                }
                Some(Frame::Ping) => {
                    let pong = encode_small(&Frame::Pong);
                    timeout(PONG_DEADLINE, writer.write_all(&pong)).await??;
                }
                Some(Frame::Hello { .. } | Frame::Pong) => return Err(invalid("out of place")),
            }
        }
    }

    async fn hello(&self, reader: &mut FrameReader<OwnedReadHalf>) -> io::Result<NodeId> {
        let Some(Frame::Hello { from, to, version }) = next_frame(reader, self.decode).await?
        else {
            return Err(invalid("no hello"));
        };
        let known = self.received.contains_key(&from);
        if to != self.me || version != VERSION || !known {
            tracing::warn!(%from, %to, version, "refused a connection: wrong node or version");
            return Err(invalid("the hello names another node"));
        }
        Ok(from)
    }

    fn receive(&self, from: NodeId, message: M) {
        if let Some(counter) = self.received.get(&from) {
            counter.add(1);
        }
        (self.deliver)(from, message);
    }

    /// Makes a connection its peer's active one, unless that is newer. The older of the two is
    /// closed.
    fn make_active_connection(&self, from: NodeId, connection: ActiveConnection) {
        let mut active = self.active.lock().unwrap_or_else(PoisonError::into_inner);
        if active
            .get(&from)
            .is_none_or(|current| current.serial < connection.serial)
        {
            active.insert(from, connection);
        }
    }
}

async fn next_frame<M>(
    reader: &mut FrameReader<OwnedReadHalf>,
    decode: Decode<M>,
) -> io::Result<Option<Frame<M>>> {
    let Some(payload) = reader.next().await? else {
        return Ok(None);
    };
    decode(payload)
        .map(Some)
        .map_err(|error| invalid(&error.to_string()))
}

fn invalid(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
