//! One direction of one connection: reads from the sender, queues, and passes the gate in order.

use std::collections::VecDeque;
use std::io;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::gate::{Counters, Direction, Gate, GateAnswer, Offer};

/// A link holds at most this many bytes of a connection; then the sender has to wait, as it would
/// for a full socket buffer.
const QUEUE_BYTES: usize = 256 * 1024;
const READ_BYTES: usize = 16 * 1024;

/// Why a direction of a connection carries no more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PipeOutcome {
    /// The sender's shutdown or close has crossed. The other direction may go on.
    StreamEnded,
    /// The sender's reset has crossed, which ends both directions.
    Reset,
    /// The receiver takes no more. Its reset has yet to cross the other way.
    ReceiverFailed,
}

/// The proxy's socket that faces one node of a connection.
pub(crate) struct PipeEnd<'a> {
    stream: &'a TcpStream,
    /// The error of a write to the socket. The kernel reports a reset to one call only, so the
    /// direction that reads the socket would take it for an orderly end.
    write_error: watch::Sender<Option<io::ErrorKind>>,
}

impl<'a> PipeEnd<'a> {
    pub(crate) fn new(stream: &'a TcpStream) -> Self {
        let write_error = watch::Sender::new(None);
        PipeEnd {
            stream,
            write_error,
        }
    }

    /// Waits until the node has reset the connection. Bytes from before may still be unread.
    async fn reset(&self) {
        let mut write_error = self.write_error.subscribe();
        tokio::select! {
            _ = self.stream.ready(Interest::ERROR) => {}
            _ = write_error.wait_for(Option::is_some) => {}
        }
    }

    /// Whether a write has met a reset that came without a shutdown. After one, it gets `EPIPE`.
    fn was_reset_midstream(&self) -> bool {
        *self.write_error.borrow() == Some(io::ErrorKind::ConnectionReset)
    }
}

/// Forwards one direction of a TCP connection, until the sender's stream has ended or the receiver
/// has failed. Bytes wait in a queue until the link's gate, which applies cuts, delays and
/// throttles, lets them pass.
pub(crate) async fn carry(
    sender: &PipeEnd<'_>,
    receiver: &PipeEnd<'_>,
    direction: Direction<'_>,
    mut rng: ChaCha8Rng,
) -> PipeOutcome {
    let Direction { gate, counters } = direction;
    let mut fault_changes = gate.changes();
    let mut queue = Queue::default();
    let mut buffer = vec![0; READ_BYTES];
    let mut is_sender_reset = false;

    loop {
        // Mark changes as seen before asking the gate, so that any later change of the link's
        // faults ends the wait below.
        fault_changes.mark_unchanged();

        // Write until the queue is empty (`None`) or the gate names an obstacle: a delay, a cut,
        // or a receiver that is full or gone.
        let obstacle = queue.write_due_bytes(gate, counters, receiver.stream);
        match (&obstacle, queue.ending) {
            (Some(GateAnswer::Broken(error)), _) => {
                receiver.write_error.send_replace(Some(*error));
                return PipeOutcome::ReceiverFailed;
            }
            // A reset does not wait for a full window: it discards the bytes that did not fit.
            (Some(GateAnswer::Full), _) if is_sender_reset => return PipeOutcome::Reset,
            (None, Some(PipeOutcome::StreamEnded)) => {
                // This fails if the receiver is gone, which the other direction notices.
                let _ = rustix::net::shutdown(receiver.stream, rustix::net::Shutdown::Write);
                return PipeOutcome::StreamEnded;
            }
            (None, Some(ending)) => return ending,
            _ => {}
        }

        // Sleep until the sender has more, the obstacle is gone, or the link's faults change.
        tokio::select! {
            readable = sender.stream.readable(), if queue.has_room() => {
                if readable.is_ok() {
                    queue.read_from(sender, &mut buffer, counters, &mut rng);
                } else {
                    queue.end(PipeOutcome::Reset, rng.random());
                }
                is_sender_reset |= queue.ending == Some(PipeOutcome::Reset);
            }
            () = sender.reset(), if !is_sender_reset && !queue.has_room() => is_sender_reset = true,
            () = wait_until_unblocked(obstacle, receiver.stream) => {}
            // This cannot fail, because the gate outlives its connections.
            _ = fault_changes.changed() => {}
        }
    }
}

/// Waits until a reset has crossed from a sender whose stream has ended. A node that has closed its
/// socket answers further bytes with one.
pub(crate) async fn carry_late_reset(sender: &PipeEnd<'_>, direction: Direction<'_>) {
    sender.reset().await;
    let offer = Offer {
        bytes: &[],
        arrived: Instant::now(),
        jitter_share: 0.0,
        counters: direction.counters,
    };
    let mut fault_changes = direction.gate.changes();
    loop {
        let obstacle = match direction.gate.pass_end(&offer, Instant::now()) {
            GateAnswer::Passed(_) => return,
            obstacle => obstacle,
        };
        tokio::select! {
            () = wait_until_unblocked(Some(obstacle), sender.stream) => {}
            _ = fault_changes.changed() => {}
        }
    }
}

/// Waits for what the gate asked to wait for; the caller watches for changes and new bytes.
async fn wait_until_unblocked(answer: Option<GateAnswer>, receiver: &TcpStream) {
    match answer {
        Some(GateAnswer::Until(time)) => sleep_until(time).await,
        Some(GateAnswer::Full) => drop(receiver.writable().await),
        Some(GateAnswer::Passed(_) | GateAnswer::Broken(_)) => {}
        Some(GateAnswer::Cut) | None => std::future::pending().await,
    }
}

/// Reads the available bytes without blocking. A short read has emptied the socket, so it clears
/// tokio's readiness flag. That saves one in five of a link's system calls.
fn read_once(sender: &TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
    let mut read = None;
    let tried = sender.try_io(Interest::READABLE, || {
        let length = *read.insert(rustix::io::read(sender, &mut *buffer)?);
        if (1..buffer.len()).contains(&length) {
            Err(io::ErrorKind::WouldBlock.into())
        } else {
            Ok(length)
        }
    });
    read.map_or(tried, Ok)
}

/// Bytes on their way, in the order in which they came.
#[derive(Default)]
struct Queue {
    pieces: VecDeque<Piece>,
    bytes: usize,
    /// How the sender's stream has ended, once the last piece says so.
    ending: Option<PipeOutcome>,
}

struct Piece {
    /// The data of this chunk. An empty chunk marks the end of the stream.
    bytes: Vec<u8>,
    passed: usize,
    arrived: Instant,
    jitter_share: f64,
}

impl Queue {
    fn has_room(&self) -> bool {
        self.ending.is_none() && self.bytes < QUEUE_BYTES
    }

    fn read_from(
        &mut self,
        sender: &PipeEnd<'_>,
        buffer: &mut [u8],
        counters: &Counters,
        rng: &mut ChaCha8Rng,
    ) {
        match read_once(sender.stream, buffer) {
            Ok(0) if sender.was_reset_midstream() => self.end(PipeOutcome::Reset, rng.random()),
            Ok(0) => self.end(PipeOutcome::StreamEnded, rng.random()),
            Ok(read) => {
                counters.arrived(&buffer[..read]);
                self.bytes += read;
                self.push(buffer[..read].to_vec(), rng.random());
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(_) => self.end(PipeOutcome::Reset, rng.random()),
        }
    }

    /// Queues the end of the stream, which is delayed like data.
    fn end(&mut self, ending: PipeOutcome, jitter_share: f64) {
        self.ending = Some(ending);
        self.push(Vec::new(), jitter_share);
    }

    fn push(&mut self, bytes: Vec<u8>, jitter_share: f64) {
        self.pieces.push_back(Piece {
            bytes,
            passed: 0,
            arrived: Instant::now(),
            jitter_share,
        });
    }

    /// Passes as much as the gate allows; says what the first piece that stays waits for.
    fn write_due_bytes(
        &mut self,
        gate: &Gate,
        counters: &Counters,
        receiver: &TcpStream,
    ) -> Option<GateAnswer> {
        while let Some(piece) = self.pieces.front_mut() {
            match piece.offer(gate, counters, receiver) {
                GateAnswer::Passed(written) => {
                    piece.passed += written;
                    self.bytes -= written;
                    if piece.passed == piece.bytes.len() {
                        self.pieces.pop_front();
                    }
                }
                answer => return Some(answer),
            }
        }
        None
    }
}

impl Piece {
    fn offer(&self, gate: &Gate, counters: &Counters, receiver: &TcpStream) -> GateAnswer {
        let bytes = &self.bytes[self.passed..];
        let offer = Offer {
            bytes,
            arrived: self.arrived,
            jitter_share: self.jitter_share,
            counters,
        };
        if self.bytes.is_empty() {
            gate.pass_end(&offer, Instant::now())
        } else {
            gate.pass(&offer, Instant::now(), receiver)
        }
    }
}
