//! What the key-value servers around consensus crates share: the state machine, a durable log, and
//! HTTP for clients and peers. A server implements [`Replica`] and calls [`run`].
//!
//! These servers are test subjects. They end with a panic if their disk or their arguments fail.

mod api;
mod disk;
mod http;
mod log_lines;
mod mail;
mod node;
mod peers;
mod store;
mod verdicts;

pub use api::{Refusal, Replica, Status, run};
pub use disk::{Change, Disk};
pub use mail::{Delivery, Mail};
pub use node::{Node, setting};
pub use peers::Peers;
pub use store::{Answer, Command, Store};
pub use tracing::info;
pub use verdicts::{log_conflict, log_vote};

/// Makes any panic end the process. A crate that runs on the server's own tasks is unusable after
/// one.
pub fn exit_at_a_panic() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        std::process::exit(101)
    }));
}

/// The JSON text of a value.
pub fn encode(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).expect("every key of a map is a string or a number")
}

/// The value that another node or an earlier process has [`encode`]d.
pub fn decode<T: serde::de::DeserializeOwned>(text: &str) -> T {
    serde_json::from_str(text).expect("the same program wrote this text")
}
