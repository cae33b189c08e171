//! Converts the simulator's requests to the types of one state machine, and its replies back.

use testimony_consensus::machine::StateMachine;
use testimony_consensus::machine::store::{Response, Store};
use testimony_consensus::replica;

use super::own::{self, Operation, OwnCalls, OwnOperations};
use super::{Asked, Reply, Request};

/// The conversions between the clients' calls and the types of the state machine `M`.
pub(crate) struct Vocabulary<M: StateMachine> {
    operation: fn(Asked) -> Operation<M::Command, M::Query>,
    response: fn(M::Response) -> Response,
    /// The generator and decoder of a user's own calls. `None` for the built-in map, whose calls
    /// come from the plan's workload.
    pub(crate) own_calls: Option<OwnCalls>,
}

impl Vocabulary<Store> {
    pub(crate) const OF_STORE: Self = Vocabulary {
        operation: |asked| match asked {
            Asked::Command(command) => Operation::Command(command),
            Asked::Query(query) => Operation::Query(query),
            Asked::Own { .. } => unreachable!("the clients of a map have no calls of their own"),
        },
        response: |response| response,
        own_calls: None,
    };
}

impl<M: StateMachine> Vocabulary<M> {
    pub(crate) fn of_own<O: OwnOperations<Machine = M>>() -> Self {
        Vocabulary {
            operation: |asked| {
                let Asked::Own { call, .. } = asked else {
                    unreachable!("only the clients of a map call a map");
                };
                own::decode_call::<M>(&call).expect("the client has decoded it before")
            },
            response: |response| Response::Value(own::encode_response::<M>(&response)),
            own_calls: Some(OwnCalls::of::<O>()),
        }
    }

    pub(crate) fn request(&self, request: Request) -> replica::Request<M> {
        match request {
            Request::Call {
                session,
                sequence,
                asked,
            } => match (self.operation)(asked) {
                Operation::Command(command) => replica::Request::Apply {
                    session,
                    sequence,
                    command,
                },
                Operation::Query(query) => replica::Request::Query(query),
            },
            Request::OpenSession => replica::Request::OpenSession,
            Request::AddNode(node) => replica::Request::AddNode(node),
            Request::RemoveNode(node) => replica::Request::RemoveNode(node),
            Request::Transfer(node) => replica::Request::Transfer(node),
            Request::Snapshot => replica::Request::Snapshot,
        }
    }

    pub(crate) fn reply(&self, reply: replica::Reply<M>) -> Reply {
        match reply {
            replica::Reply::Applied(response) => Reply::Applied((self.response)(response)),
            replica::Reply::Answer(response) => Reply::Answer((self.response)(response)),
            replica::Reply::Session(session) => Reply::Session(session),
            replica::Reply::Done => Reply::Done,
            replica::Reply::NotLeader { leader } => Reply::NotLeader { leader },
            replica::Reply::SessionExpired => Reply::SessionExpired,
            replica::Reply::Uncertain => Reply::Uncertain,
            replica::Reply::Refused(why) => Reply::Refused(why),
        }
    }
}
