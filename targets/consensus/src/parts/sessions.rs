//! Client sessions, which execute a repeated command only once (dissertation section 6.3).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::machine::StateMachine;
use crate::replica::Reply;

/// All open sessions. Every node has the same: they change by entries of the log only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sessions<R> {
    open: BTreeMap<u64, Session<R>>,
}

/// The session of one client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Session<R> {
    /// The index of the log entry that last used the session.
    used: u64,
    /// The last command's number and what it was answered with.
    last: Option<(u64, R)>,
}

/// Whether a command has been executed before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Known<R> {
    /// The command was never executed.
    New,
    /// The command was the session's last one, and had this response.
    Done(R),
    /// A later command of the session was executed, so any response to this one is forgotten.
    Superseded,
    /// The session has expired, or was never opened.
    NoSession,
}

impl<R> Default for Sessions<R> {
    fn default() -> Self {
        Sessions {
            open: BTreeMap::new(),
        }
    }
}

impl<R: Clone> Sessions<R> {
    pub(crate) fn len(&self) -> usize {
        self.open.len()
    }

    /// Opens a session at the log entry `index`. If more than `max` are then open, drops the least
    /// recently used one, which takes time linear in their number.
    pub(crate) fn open(&mut self, session: u64, index: u64, max: usize) {
        let fresh = Session {
            used: index,
            last: None,
        };
        self.open.insert(session, fresh);
        while self.open.len() > max {
            let oldest = self.open.iter().min_by_key(|(_, session)| session.used);
            let Some(oldest) = oldest.map(|(id, _)| *id) else {
                return;
            };
            self.open.remove(&oldest);
        }
    }

    /// Notes that an entry uses a session, and tells what is known of its command.
    pub(crate) fn look_up(&mut self, session: u64, sequence: u64, index: u64) -> Known<R> {
        let Some(session) = self.open.get_mut(&session) else {
            return Known::NoSession;
        };
        session.used = index;
        match &session.last {
            Some((last, response)) if *last == sequence => Known::Done(response.clone()),
            Some((last, _)) if *last > sequence => Known::Superseded,
            _ => Known::New,
        }
    }

    /// Remembers the response to a command.
    pub(crate) fn done(&mut self, session: u64, sequence: u64, response: R) {
        if let Some(session) = self.open.get_mut(&session) {
            session.last = Some((sequence, response));
        }
    }
}

impl<R: Clone> Sessions<R> {
    /// Executes a command at the log entry `index`, unless its session has already reached this
    /// sequence number.
    pub(crate) fn execute<M: StateMachine<Response = R>>(
        &mut self,
        machine: &mut M,
        session: u64,
        sequence: u64,
        command: &M::Command,
        index: u64,
    ) -> Reply<M> {
        match self.look_up(session, sequence, index) {
            Known::New => {
                let response = machine.apply(command);
                self.done(session, sequence, response.clone());
                Reply::Applied(response)
            }
            Known::Done(response) => Reply::Applied(response),
            Known::Superseded => Reply::Uncertain,
            Known::NoSession => Reply::SessionExpired,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_known_by_its_number() {
        let mut sessions = Sessions::default();
        sessions.open(7, 7, 2);
        assert_eq!(sessions.look_up(7, 1, 8), Known::New);
        sessions.done(7, 1, "one");
        assert_eq!(sessions.look_up(7, 1, 9), Known::Done("one"));
        assert_eq!(sessions.look_up(7, 4, 10), Known::New);
        sessions.done(7, 4, "four");
        assert_eq!(sessions.look_up(7, 1, 11), Known::Superseded);
        assert_eq!(sessions.look_up(8, 1, 12), Known::NoSession);
    }

    #[test]
    fn the_session_that_was_not_used_for_longest_goes() {
        let mut sessions = Sessions::<()>::default();
        sessions.open(1, 1, 2);
        sessions.open(2, 2, 2);
        assert_eq!(sessions.look_up(1, 1, 3), Known::New);
        sessions.open(4, 4, 2);
        assert_eq!(sessions.look_up(2, 1, 5), Known::NoSession);
        assert_eq!(sessions.look_up(1, 1, 6), Known::New);
        assert_eq!(sessions.len(), 2);
    }
}
