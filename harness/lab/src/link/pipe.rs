//! One direction of one connection: reads from the sender, queues, and passes the gate in order.

use std::collections::VecDeque;
use std::io;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until};

use super::gate::{Counters, Direction, Gate, GateAnswer, Offer};

/// A link holds at most this many bytes of a connection; then the sender has to wait, as it would
/// for a full socket buffer.
const QUEUE_BYTES: usize = 256 * 1024;
const READ_BYTES: usize = 16 * 1024;

/// Why a direction of a connection carries no more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PipeOutcome {
    /// The end of the sender's stream has crossed.
    StreamEnded,
    /// The receiver takes no more.
    ReceiverFailed,
}

/// Forwards one direction of a TCP connection, until the sender's stream has ended or the receiver
/// has failed. Bytes wait in a queue until the link's gate, which applies cuts, delays and
/// throttles, lets them pass.
pub(crate) async fn carry(
    sender: &TcpStream,
    receiver: &TcpStream,
    direction: Direction<'_>,
    mut rng: ChaCha8Rng,
) -> PipeOutcome {
    let Direction { gate, counters } = direction;
    let mut fault_changes = gate.changes();
    let mut queue = Queue::default();
    let mut buffer = vec![0; READ_BYTES];

    loop {
        // Mark changes as seen before asking the gate, so that any later change of the link's
        // faults ends the wait below.
        fault_changes.mark_unchanged();

        // Write until the queue is empty (`None`) or the gate names an obstacle: a delay, a cut,
        // or a receiver that is full or gone.
        let obstacle = queue.write_due_bytes(gate, counters, receiver);
        if matches!(obstacle, Some(GateAnswer::Broken)) {
            return PipeOutcome::ReceiverFailed;
        }
        if queue.finished() {
            return PipeOutcome::StreamEnded;
        }

        // Sleep until the sender has more, the obstacle is gone, or the link's faults change.
        tokio::select! {
            readable = sender.readable(), if queue.has_room() => {
                if readable.is_ok() {
                    queue.read_from(sender, &mut buffer, counters, &mut rng);
                } else {
                    // An error ends the stream. That end is delayed like data, with a jitter.
                    let jitter_share = rng.random();
                    queue.close(jitter_share);
                }
            }
            () = wait_until_unblocked(obstacle, receiver) => {}
            // This cannot fail, because the gate outlives its connections.
            _ = fault_changes.changed() => {}
        }
    }
}

/// Waits for what the gate asked to wait for; the caller watches for changes and new bytes.
async fn wait_until_unblocked(answer: Option<GateAnswer>, receiver: &TcpStream) {
    match answer {
        Some(GateAnswer::Until(time)) => sleep_until(time).await,
        Some(GateAnswer::Full) => drop(receiver.writable().await),
        Some(GateAnswer::Passed(_) | GateAnswer::Broken) => {}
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
    closed: bool,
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
        !self.closed && self.bytes < QUEUE_BYTES
    }

    /// Everything has crossed, the end of the stream included.
    fn finished(&self) -> bool {
        self.closed && self.pieces.is_empty()
    }

    fn read_from(
        &mut self,
        sender: &TcpStream,
        buffer: &mut [u8],
        counters: &Counters,
        rng: &mut ChaCha8Rng,
    ) {
        match read_once(sender, buffer) {
            Ok(0) => self.close(rng.random()),
            Ok(read) => {
                counters.arrived(&buffer[..read]);
                self.bytes += read;
                self.push(buffer[..read].to_vec(), rng.random());
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(_) => self.close(rng.random()),
        }
    }

    fn close(&mut self, jitter_share: f64) {
        self.closed = true;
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
