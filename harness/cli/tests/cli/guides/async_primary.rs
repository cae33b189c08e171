//! The async node of `docs/guides/async-protocol.md`, which answers before it has saved.

use testimony::protocol::*;
use tokio::sync::Mutex;

pub(crate) struct Node {
    role: Role,
    host: Host<Self>,
    store: Mutex<Store>,
}

impl AsyncNode for Node {
    type Machine = Store;
    type Message = ();
    type Disk = Records<store::Command>;

    async fn start(setup: Setup, host: Host<Self>) -> StartResult<Self> {
        let mut store = Store::default();
        for command in host.read(|records| records.clone()) {
            store.apply(&command);
        }
        let role = if setup.id == NodeId(1) {
            Role::Leader
        } else {
            Role::Follower
        };
        Ok(Node {
            role,
            host,
            store: Mutex::new(store),
        })
    }

    async fn receive(&self, _from: NodeId, _message: ()) -> Option<()> {
        None
    }

    async fn serve(&self, request: Request<Store>) -> Reply<Store> {
        let mut store = self.store.lock().await;
        match request {
            _ if self.role != Role::Leader => Reply::NotLeader {
                leader: Some(NodeId(1)),
            },
            Request::Query(query) => Reply::Answer(store.query(&query)),
            Request::Apply { command, .. } => {
                let durable = self.host.save(command.clone());
                tokio::spawn(durable); // The fix: durable.await;
                Reply::Applied(store.apply(&command))
            }
            _ => Reply::Refused("not supported".to_owned()),
        }
    }

    fn view(&self) -> View {
        View {
            role: self.role,
            ..View::default()
        }
    }
}
