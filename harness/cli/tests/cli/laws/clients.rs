//! Clients that call a correct system through a bad network.

use serde_json::Value;
use testimony_engine::Chance;

use super::history::{Call, FINAL, Operation, Outcome};
use super::system::System;

/// The distance between consecutive events, so that a law can put others between them.
pub(super) const STEP: i64 = 10;

/// What the clients do.
#[derive(Clone, Copy)]
pub(super) struct Load {
    pub(super) clients: usize,
    pub(super) calls: usize,
    /// The percentage of calls that fail and are retried. About as many time out.
    pub(super) trouble: u32,
}

enum Client {
    Idle,
    Retrying(Call),
    /// The number of its operation, and the answer once the call has taken effect.
    Waiting(usize, Option<Value>),
}

struct Run<'a> {
    system: &'a mut System,
    chance: &'a mut Chance,
    trouble: u32,
    operations: Vec<Operation>,
    /// The operations that have timed out, and may still reach the system.
    delayed: Vec<usize>,
    place: i64,
}

/// Records the calls of the clients, and after a quiet time the final calls of the first.
pub(super) fn record(system: &mut System, load: Load, chance: &mut Chance) -> Vec<Operation> {
    let processes = system.names.processes;
    let mut run = Run {
        system,
        chance,
        trouble: load.trouble,
        operations: Vec::new(),
        delayed: Vec::new(),
        place: 0,
    };
    let mut clients = Vec::from_iter((0..load.clients).map(|_| Client::Idle));
    let is_waiting = |client: &Client| matches!(client, Client::Waiting(..));
    while run.operations.len() < load.calls || clients.iter().any(is_waiting) {
        // The first client is slow, so its answers are late.
        let number = run.chance.index(2 * load.clients - 1).div_ceil(2);
        if run.operations.len() < load.calls || is_waiting(&clients[number]) {
            let client = std::mem::replace(&mut clients[number], Client::Idle);
            clients[number] = run.advance(processes[number], client);
        }
        if !run.delayed.is_empty() && run.chance.percent(5) {
            let number = run.delayed.swap_remove(0);
            run.apply(number);
        }
    }
    run.place = run.place.max(FINAL);
    run.trouble = 0;
    for key in run.system.names.keys.into_iter().take(2) {
        for call in run.system.final_calls(key) {
            let mut client = Client::Retrying(call);
            while !matches!(client, Client::Idle) {
                client = run.advance(processes[0], client);
            }
        }
    }
    run.operations
}

impl Run<'_> {
    fn advance(&mut self, process: u64, client: Client) -> Client {
        self.place += STEP;
        let is_troubled = self.chance.percent(self.trouble);
        match client {
            Client::Idle => Client::Retrying(self.system.draw(process, self.chance)),
            Client::Retrying(call) => {
                self.operations.push(Operation {
                    process,
                    call,
                    outcome: Outcome::Unknown,
                    invoked: self.place,
                    returned: self.place,
                });
                Client::Waiting(self.operations.len() - 1, None)
            }
            Client::Waiting(number, None) if is_troubled => {
                self.end(number, Outcome::Failed);
                Client::Retrying(self.operations[number].call.clone())
            }
            Client::Waiting(number, None) if self.chance.percent(self.trouble) => {
                self.end(number, Outcome::Unknown);
                if self
                    .system
                    .may_apply_unanswered(&self.operations[number].call)
                {
                    // A consumer keeps its place itself, so a poll that it gave up cannot move it.
                    if self.chance.percent(50) || self.operations[number].call.f == "poll" {
                        self.apply(number);
                    } else {
                        self.delayed.push(number);
                    }
                }
                Client::Idle
            }
            Client::Waiting(number, None) => Client::Waiting(number, Some(self.apply(number))),
            Client::Waiting(number, Some(Value::Null)) => {
                self.end(number, Outcome::Failed);
                Client::Idle
            }
            Client::Waiting(number, Some(answer)) => {
                self.end(number, Outcome::Completed(answer));
                Client::Idle
            }
        }
    }

    fn apply(&mut self, number: usize) -> Value {
        let operation = &self.operations[number];
        self.system.apply(operation.process, &operation.call)
    }

    fn end(&mut self, number: usize, outcome: Outcome) {
        let operation = &mut self.operations[number];
        operation.outcome = outcome;
        operation.returned = self.place;
    }
}
