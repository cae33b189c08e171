//! The inputs of the Raft core.

use super::message::Envelope;
use crate::machine::StateMachine;
use crate::replica::Request;

/// An input of the Raft core.
#[derive(Clone, Debug, PartialEq)]
pub enum RaftInput<M: StateMachine> {
    /// A unit of time has passed.
    Tick,
    /// A message has arrived.
    Message(Envelope<M::Command>),
    /// A request of a client or an operator.
    Request {
        /// Names the request in its reply. Never given twice.
        ticket: u64,
        /// The request itself.
        request: Request<M>,
    },
}
