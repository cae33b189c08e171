//! The requests that wait for a reply.

use std::collections::HashMap;

use testimony_consensus::machine::store::Store;
use testimony_consensus::replica::Reply;
use tokio::sync::oneshot;

/// Requests whose clients have left are swept out after this many were added.
const SWEEP_EVERY: usize = 1024;
/// The low bits of a ticket count requests, and the high bits identify the node's start.
const LIFE_BITS: u32 = 32;

/// The reply channels of the requests that the core has not answered yet.
#[derive(Default)]
pub(crate) struct Waiting {
    replies: HashMap<u64, oneshot::Sender<Reply<Store>>>,
    tickets: u64,
    swept: usize,
}

impl Waiting {
    /// An empty table for the start numbered `life`. No two starts share a ticket, because a
    /// protocol may still know a request by its ticket after a crash.
    pub(crate) fn in_life(life: u64) -> Self {
        Waiting {
            tickets: life << LIFE_BITS,
            ..Waiting::default()
        }
    }

    /// Registers the reply channel of a request, and returns its new ticket.
    pub(crate) fn add(&mut self, reply: oneshot::Sender<Reply<Store>>) -> u64 {
        if self.replies.len() >= self.swept + SWEEP_EVERY {
            self.replies.retain(|_, reply| !reply.is_closed());
            self.swept = self.replies.len();
        }
        self.tickets += 1;
        self.replies.insert(self.tickets, reply);
        self.tickets
    }

    /// Sends the reply for `ticket`, if its client still waits.
    pub(crate) fn answer(&mut self, ticket: u64, reply: Reply<Store>) {
        if let Some(waiting) = self.replies.remove(&ticket) {
            drop(waiting.send(reply));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn those_who_wait_no_longer_are_forgotten() {
        let mut waiting = Waiting::default();
        for _ in 0..SWEEP_EVERY * 3 {
            let (sender, _) = oneshot::channel();
            waiting.add(sender);
        }
        assert!(waiting.replies.len() <= SWEEP_EVERY);
        let (sender, mut reply) = oneshot::channel();
        let ticket = waiting.add(sender);
        waiting.answer(ticket, Reply::Session(4));
        assert!(matches!(reply.try_recv(), Ok(Reply::Session(4))));
        waiting.answer(ticket, Reply::Session(4));
    }

    #[test]
    fn no_ticket_is_given_in_two_lives() {
        let add = |life| {
            let (sender, _) = oneshot::channel();
            Waiting::in_life(life).add(sender)
        };
        assert!(add(1) + (1 << 31) < add(2));
    }
}
