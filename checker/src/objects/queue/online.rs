//! Follows the queues of a stream with two models. The [loose] one has few states, but does not
//! cover operations that only their process's order separates. The exact one does, so it runs
//! alongside until it has too many states.

pub(crate) mod drains;
mod loose;

use testimony_core::{Answer, Call, Origin, Outcome};

use super::model::Queue;
use crate::online::keys::WatchedKeys;
use crate::online::{
    EventId, Following, Lost, StreamLimits, StreamSize, Ticket, Violation, Watched,
};
use loose::LooseQueue;

/// The watcher with the exact queue model gets the stream's limits on steps and configurations
/// divided by this number.
const EXACT_DIVISOR: usize = 4;

/// All queues of a stream.
pub(crate) struct Queues {
    /// The watcher with the loose model. It is dropped at the first operation with an `after` link.
    loose: Option<WatchedKeys<LooseQueue>>,
    exact: WatchedKeys<Queue>,
}

impl Queues {
    pub(super) fn new(queue: &Queue, limits: StreamLimits) -> Self {
        let less = StreamLimits {
            configurations: limits.configurations.div_ceil(EXACT_DIVISOR),
            steps: limits.steps.div_ceil(EXACT_DIVISOR as u64),
            ..limits
        };
        Queues {
            loose: Some(WatchedKeys::new(LooseQueue(queue.clone()), limits)),
            exact: WatchedKeys::new(queue.clone(), less),
        }
    }

    fn decisive(&self) -> &dyn Following {
        match &self.loose {
            Some(loose) => loose,
            None => &self.exact,
        }
    }
}

impl Watched for Queues {
    /// Both watchers give an operation the same ticket, even after one of them has given up.
    fn call(&mut self, process: u64, call: &Call, after: &[Ticket]) -> Ticket {
        if !after.is_empty() && self.found().is_none() {
            self.loose = None;
        }
        let ticket = self.exact.call(process, call, after);
        if let Some(loose) = &mut self.loose {
            let same = loose.call(process, call, after);
            assert_eq!(ticket, same, "an operation has one number");
        }
        ticket
    }

    fn end(&mut self, ticket: Ticket, call: &Call, outcome: &Outcome<Answer>, event: Origin) {
        self.exact.end(ticket, call, outcome, event);
        if let Some(loose) = &mut self.loose {
            loose.end(ticket, call, outcome, event);
        }
    }

    fn catch_up(&mut self) {
        self.exact.catch_up();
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
        let exact = self.exact.size();
        let loose = self
            .loose
            .as_ref()
            .map(WatchedKeys::size)
            .unwrap_or_default();
        StreamSize {
            keys: exact.keys,
            events: exact.events + loose.events,
            configurations: exact.configurations + loose.configurations,
            bytes: exact.bytes + loose.bytes,
        }
    }
}

impl Following for Queues {
    fn steps(&self, key: u32) -> u64 {
        self.decisive().steps(key)
    }

    fn give_up(&mut self, key: u32) {
        self.exact.give_up(key);
        if let Some(loose) = &mut self.loose {
            loose.give_up(key);
        }
    }
}
