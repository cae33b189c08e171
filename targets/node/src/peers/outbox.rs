//! The messages that wait for one peer. Adding one never blocks: beyond the bounds the oldest are
//! dropped, which the protocol takes for a lossy network.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use tokio::sync::Notify;

use super::connection::Writer;
use super::counters::Counter;

const FRAMES_MAX: usize = 1024;
const BYTES_MAX: usize = 16 * 1024 * 1024;
/// About this many bytes are handed to the socket at once.
const BATCH_BYTES: usize = 64 * 1024;

/// A bounded queue of encoded frames, and the connection that they leave by.
#[derive(Debug)]
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    /// Wakes the link when the socket has not taken everything.
    stuck: Notify,
    sent: Counter,
}

#[derive(Debug, Default)]
struct Queue {
    frames: VecDeque<Vec<u8>>,
    bytes: usize,
    writer: Weak<Writer>,
}

/// Several frames on their way to the socket.
#[derive(Debug, Default, PartialEq, Eq)]
struct Batch {
    bytes: Vec<u8>,
    frames: u64,
}

impl Outbox {
    pub(crate) fn new(sent: Counter) -> Self {
        Outbox {
            queue: Mutex::default(),
            stuck: Notify::new(),
            sent,
        }
    }

    /// Adds a frame and drops the oldest ones if that is too much. Returns how many were dropped.
    pub(crate) fn push(&self, frame: Vec<u8>) -> usize {
        self.lock().push(frame)
    }

    /// Writes the frames from the caller's thread, which saves waking another one. What the socket
    /// does not take at once is left to the link, and so is an error.
    pub(crate) fn flush(&self) {
        let mut queue = self.lock();
        if queue.frames.is_empty() {
            return;
        }
        let Some(writer) = queue.writer.upgrade() else {
            return;
        };
        let is_written = self.write(&mut queue, &writer).unwrap_or(false);
        if !is_written {
            self.stuck.notify_one();
        }
    }

    /// Writes queued frames to this connection until it breaks. Dropping the future loses none.
    pub(crate) async fn feed(&self, writer: &Arc<Writer>) -> io::Result<Infallible> {
        self.lock().writer = Arc::downgrade(writer);
        loop {
            let is_written = self.write(&mut self.lock(), writer)?;
            if is_written {
                self.stuck.notified().await;
            } else {
                writer.flush().await?;
            }
        }
    }

    /// Writes as much as the socket takes without waiting. Returns whether that was everything.
    fn write(&self, queue: &mut Queue, writer: &Writer) -> io::Result<bool> {
        let mut has_room = writer.write(&[])?;
        while has_room && !queue.frames.is_empty() {
            let batch = queue.take();
            self.sent.add(batch.frames);
            has_room = writer.write(&batch.bytes)?;
        }
        Ok(has_room)
    }

    /// Takes the lock even if it is poisoned, because no panic leaves the queue half changed.
    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Queue {
    fn push(&mut self, frame: Vec<u8>) -> usize {
        self.bytes += frame.len();
        self.frames.push_back(frame);
        let before = self.frames.len();
        while self.frames.len() > 1 && (self.frames.len() > FRAMES_MAX || self.bytes > BYTES_MAX) {
            self.pop();
        }
        before - self.frames.len()
    }

    fn take(&mut self) -> Batch {
        let mut batch = Batch::default();
        while batch.bytes.len() < BATCH_BYTES
            && let Some(frame) = self.pop()
        {
            batch.bytes.extend_from_slice(&frame);
            batch.frames += 1;
        }
        batch
    }

    fn pop(&mut self) -> Option<Vec<u8>> {
        let frame = self.frames.pop_front()?;
        self.bytes -= frame.len();
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_leave_in_the_order_in_which_they_came() {
        let mut queue = Queue::default();
        queue.push(vec![1, 2]);
        queue.push(vec![3]);
        assert_eq!(
            queue.take(),
            Batch {
                bytes: vec![1, 2, 3],
                frames: 2
            }
        );
    }

    #[test]
    fn the_oldest_frames_are_dropped_when_there_are_too_many() {
        let mut queue = Queue::default();
        let frames = [0, 1, 2]
            .into_iter()
            .chain(std::iter::repeat_n(3, FRAMES_MAX));
        let dropped: usize = frames.map(|byte| queue.push(vec![byte])).sum();
        assert_eq!(dropped, 3);
        assert_eq!(queue.take().bytes[0], 3);
    }

    #[test]
    fn the_newest_frame_is_kept_however_large() {
        let mut queue = Queue::default();
        queue.push(vec![0; 10]);
        assert_eq!(queue.push(vec![0; BYTES_MAX + 1]), 1);
        assert_eq!(queue.take().bytes.len(), BYTES_MAX + 1);
    }
}
