//! The node of `docs/guides/your-protocol.md`, which answers before it has saved.

use std::time::Duration;

use testimony::protocol::{store::Command, *};

pub(crate) struct Node {
    role: Role,
    store: Store,
    unsaved: Vec<Command>,
}

impl Replica for Node {
    type Machine = Store;
    type Message = ();
    type Record = Command;
    type Disk = Records<Command>;
    type Audit = NoAudit;
    const SESSIONS: bool = false;

    fn start(setup: &Setup, disk: &Self::Disk) -> Result<Self, StartError> {
        let mut store = Store::default();
        for command in disk.iter() {
            store.apply(command);
        }
        let role = if setup.id == NodeId(1) {
            Role::Leader
        } else {
            Role::Follower
        };
        Ok(Node {
            role,
            store,
            unsaved: Vec::new(),
        })
    }

    fn step(&mut self, _now: Duration, input: Input<Self>, outputs: &mut Vec<Output<Self>>) {
        let Input::Request { ticket, request } = input else {
            return outputs.extend(self.unsaved.drain(..).map(Output::Save));
        };
        let reply = match request {
            _ if self.role != Role::Leader => Reply::NotLeader {
                leader: Some(NodeId(1)),
            },
            Request::Query(query) => Reply::Answer(self.store.query(&query)),
            Request::Apply { command, .. } => {
                // The fix: outputs.push(Output::Save(command.clone()));
                self.unsaved.push(command.clone());
                Reply::Applied(self.store.apply(&command))
            }
            _ => Reply::Refused("not supported".to_owned()),
        };
        outputs.push(Output::Reply { ticket, reply });
    }

    fn view(&self) -> View {
        View {
            role: self.role,
            ..View::default()
        }
    }
}
