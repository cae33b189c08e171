//! Queues of a stream: followed as [loose] ones, which are in few states, until
//! a process turns out to have done several things at one time. These do not cover that, and the
//! states of a queue proper do. So it is followed as well, until it is in too many.

pub(crate) mod drains;
mod loose;

use testimony_history::{Answer, Call, Origin, Outcome};

use super::model::Queue;
use crate::online::keys::WatchedKeys;
use crate::online::{
    EventId, Following, Lost, StreamLimits, StreamSize, Ticket, Violation, Watched,
};
use loose::LooseQueue;

/// An exact queue gets the limits of a loose one, divided by this.
const PART: usize = 4;

/// All queues of a stream.
pub(crate) struct Queues {
    /// Until positions do not say all about the order.
    loose: Option<WatchedKeys<LooseQueue>>,
    proper: WatchedKeys<Queue>,
}

impl Queues {
    pub(super) fn new(queue: &Queue, limits: StreamLimits) -> Self {
        let less = StreamLimits {
            configurations: limits.configurations.div_ceil(PART),
            steps: limits.steps.div_ceil(PART as u64),
            ..limits
        };
        Queues {
            loose: Some(WatchedKeys::new(LooseQueue(queue.clone()), limits)),
            proper: WatchedKeys::new(queue.clone(), less),
        }
    }

    fn decisive(&self) -> &dyn Following {
        match &self.loose {
            Some(loose) => loose,
            None => &self.proper,
        }
    }
}

impl Watched for Queues {
    /// Both number operations alike, also when one of them has given up.
    fn call(&mut self, process: u64, call: &Call, after: &[Ticket]) -> Ticket {
        if !after.is_empty() && self.found().is_none() {
            self.loose = None;
        }
        let ticket = self.proper.call(process, call, after);
        if let Some(loose) = &mut self.loose {
            let same = loose.call(process, call, after);
            assert_eq!(ticket, same, "an operation has one number");
        }
        ticket
    }

    fn end(&mut self, ticket: Ticket, call: &Call, outcome: &Outcome<Answer>, event: Origin) {
        self.proper.end(ticket, call, outcome, event);
        if let Some(loose) = &mut self.loose {
            loose.end(ticket, call, outcome, event);
        }
    }

    fn catch_up(&mut self) {
        self.proper.catch_up();
        if let Some(loose) = &mut self.loose {
            loose.catch_up();
        }
    }

    fn found(&self) -> Option<&(EventId, Violation)> {
        self.decisive().found()
    }

    fn lost(&self) -> &[u32] {
        self.decisive().lost()
    }

    fn why_lost(&self, key: u32) -> Option<Lost> {
        self.decisive().why_lost(key)
    }

    fn size(&self) -> StreamSize {
        let proper = self.proper.size();
        let loose = self
            .loose
            .as_ref()
            .map(WatchedKeys::size)
            .unwrap_or_default();
        StreamSize {
            keys: proper.keys,
            events: proper.events + loose.events,
            configurations: proper.configurations + loose.configurations,
            bytes: proper.bytes + loose.bytes,
        }
    }
}

impl Following for Queues {
    fn steps(&self, key: u32) -> u64 {
        self.decisive().steps(key)
    }

    fn give_up(&mut self, key: u32) {
        self.proper.give_up(key);
        if let Some(loose) = &mut self.loose {
            loose.give_up(key);
        }
    }
}
