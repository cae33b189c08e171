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

    /// Serves a peer's connection until it ends or a newer one replaces it: delivers its messages,
    /// and answers its pings. A newer connection has a higher `serial`.
    async fn read_frames(&self, stream: TcpStream, serial: u64) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let (reader, mut writer) = stream.into_split();
        let mut reader = FrameReader::new(reader);
        let peer = timeout(HELLO_DEADLINE, self.hello(&mut reader)).await??;

        let mut replaced = ReplacementSignal::new();
        while let Some(frame) = self.read_unless(&mut replaced, &mut reader).await? {
            match frame {
                Frame::Message(message) => {
                    self.activate_on_first_message(peer, serial, &mut replaced);
                    self.receive(peer, message);
                }
                Frame::Ping => {
                    let pong = encode_small(&Frame::Pong);
                    timeout(PONG_DEADLINE, writer.write_all(&pong)).await??;
                }
                Frame::Hello { .. } | Frame::Pong => return Err(invalid("out of place")),
            }
        }
        Ok(())
    }

    /// Reads the next frame. `None` if the connection has ended, or a newer one has replaced it.
    async fn read_unless(
        &self,
        replaced: &mut ReplacementSignal,
        reader: &mut FrameReader<OwnedReadHalf>,
    ) -> io::Result<Option<Frame<M>>> {
        let is_active = replaced.fire_on_drop.is_none();
        tokio::select! {
            frame = timeout(IDLE_MAX, next_frame(reader, self.decode)) => frame?,
            _ = &mut replaced.fired, if is_active => Ok(None),
        }
    }

    /// Offers a connection as its peer's active one. Only the first call has an effect.
    fn activate_on_first_message(
        &self,
        peer: NodeId,
        serial: u64,
        replaced: &mut ReplacementSignal,
    ) {
        if let Some(fire_on_drop) = replaced.fire_on_drop.take() {
            let connection = ActiveConnection {
                serial,
                _close: fire_on_drop,
            };
            self.make_active_connection(peer, connection);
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

/// Tells a connection that a newer one of the same peer has replaced it.
struct ReplacementSignal {
    /// The first message moves this into an [`ActiveConnection`], which is dropped when replaced.
    fire_on_drop: Option<oneshot::Sender<()>>,
    fired: oneshot::Receiver<()>,
}

impl ReplacementSignal {
    fn new() -> Self {
        let (sender, receiver) = oneshot::channel();
        ReplacementSignal {
            fire_on_drop: Some(sender),
            fired: receiver,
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
