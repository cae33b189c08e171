//! Locks with fencing tokens: a state machine, the operations of its clients, and its model.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use testimony::protocol::*;

/// Changes a lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Command {
    Acquire { lock: u64 },
    Release { lock: u64, token: u64 },
}

/// Asks about a lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Query {
    Inspect { lock: u64 },
}

/// What a client is told.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    Granted(u64),
    Released,
    Denied,
    Held(u64),
    Free,
}

/// One lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Lock {
    last_token: u64,
    is_held: bool,
}

/// All locks. With the planted bug, a snapshot leaves out those that are free.
#[derive(Debug, Default, PartialEq)]
pub struct Locks<const HAS_BUG: bool> {
    locks: BTreeMap<u64, Lock>,
}

impl<const HAS_BUG: bool> StateMachine for Locks<HAS_BUG> {
    type Command = Command;
    type Query = Query;
    type Response = Response;

    fn apply(&mut self, command: &Command) -> Response {
        let (Command::Acquire { lock } | Command::Release { lock, .. }) = command;
        let lock = self.locks.entry(*lock).or_default();
        match command {
            Command::Acquire { .. } if !lock.is_held => {
                lock.last_token += 1;
                lock.is_held = true;
                Response::Granted(lock.last_token)
            }
            Command::Release { token, .. } if lock.is_held && *token == lock.last_token => {
                lock.is_held = false;
                Response::Released
            }
            _ => Response::Denied,
        }
    }

    fn query(&self, Query::Inspect { lock }: &Query) -> Response {
        match self.locks.get(lock) {
            Some(lock) if lock.is_held => Response::Held(lock.last_token),
            _ => Response::Free,
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        let mut kept = self.locks.clone();
        if HAS_BUG {
            kept.retain(|_, lock| lock.is_held);
        }
        serde_json::to_vec(&kept).expect("locks are plain data")
    }

    fn restore(bytes: &[u8]) -> Result<Self, MalformedSnapshot> {
        let locks = serde_json::from_slice(bytes);
        Ok(Locks { locks: locks.map_err(|error| MalformedSnapshot(error.to_string()))? })
    }
}

impl<const HAS_BUG: bool> Operations for Locks<HAS_BUG> {
    type Model = FencedLock;

    fn generate(draw: &mut Draw<'_>, last: Option<Completed<Self>>) -> Operation<Command, Query> {
        if let Some(last) = last
            && let Operation::Command(Command::Acquire { lock }) = last.operation
            && let Response::Granted(token) = last.response
        {
            return Operation::Command(Command::Release { lock, token });
        }
        if draw.below(3) == 0 {
            Operation::Query(Query::Inspect { lock: draw.key })
        } else {
            Operation::Command(Command::Acquire { lock: draw.key })
        }
    }
}

/// What one lock promises: it has one holder at a time, and each holder gets the next token.
#[derive(Default)]
pub struct FencedLock;

impl Model for FencedLock {
    type Input = Operation<Command, Query>;
    type Output = Response;
    type State = Lock;

    fn init(&self) -> Lock {
        Lock::default()
    }

    fn step(&self, lock: &Lock, input: &Self::Input, seen: Option<&Response>) -> Option<Lock> {
        let holder = lock.is_held.then_some(lock.last_token);
        let mut next = *lock;
        let right = match input {
            Operation::Query(_) => holder.map_or(Response::Free, Response::Held),
            Operation::Command(Command::Acquire { .. }) if holder.is_none() => {
                next = Lock { last_token: lock.last_token + 1, is_held: true };
                Response::Granted(next.last_token)
            }
            Operation::Command(Command::Release { token, .. }) if holder == Some(*token) => {
                next.is_held = false;
                Response::Released
            }
            Operation::Command(_) => Response::Denied,
        };
        seen.is_none_or(|seen| *seen == right).then_some(next)
    }

    fn is_pure(&self, input: &Self::Input, seen: Option<&Response>) -> bool {
        matches!(input, Operation::Query(_)) || seen == Some(&Response::Denied)
    }

    fn key(&self, input: &Self::Input) -> Option<Key> {
        let (Operation::Command(Command::Acquire { lock } | Command::Release { lock, .. })
        | Operation::Query(Query::Inspect { lock })) = input;
        Some(Key::str(&format!("lock{lock}")))
    }
}
