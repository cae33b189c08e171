//! Asks the services whether they are ready, while the run waits for nodes that need them.

use std::sync::Arc;
use std::time::Duration;

use testimony_engine::Nanos;
use testimony_engine::finding::Monitor;
use tokio::task::JoinSet;

use crate::lab::Lab;

const INTERVAL: Duration = Duration::from_secs(1);
/// An answer is overdue after this time, or after `MARGIN` times the slowest answer so far.
const ANSWER_TIME_MIN: Duration = Duration::from_secs(1);
const MARGIN: u32 = 3;

#[derive(Default)]
pub(super) struct ServiceWatch {
    question: JoinSet<bool>,
    asked_at: Nanos,
    slowest_answer: Duration,
}

impl ServiceWatch {
    pub(super) fn poll(&mut self, now: Nanos, monitor: &mut Monitor, lab: &Arc<dyn Lab>) {
        if !monitor.asks_services(now) {
            self.question = JoinSet::new();
            return;
        }

        let waited = now.since(self.asked_at);
        if self.question.is_empty() {
            if waited >= INTERVAL {
                let lab = Arc::clone(lab);
                self.question
                    .spawn(async move { lab.are_services_ready().await });
                self.asked_at = now;
            }
            return;
        }

        match self.question.try_join_next() {
            Some(Ok(true)) => self.slowest_answer = self.slowest_answer.max(waited),
            None if waited < ANSWER_TIME_MIN.max(self.slowest_answer * MARGIN) => {}
            _ => monitor.service_failed(self.asked_at, now),
        }
    }
}
