//! The requests that a scenario sends, and the trait through which they reach a consensus crate.

use serde::Serialize;
use serde_json::json;

use crate::log_lines::LogLines;
use crate::{Answer, Command, Node, encode, http};

/// Why a command has no answer.
#[derive(Debug)]
pub enum Refusal {
    /// Nothing was proposed, and another node may do better.
    NotLeader,
    /// The command may still take effect.
    Unknown(String),
}

impl Refusal {
    pub fn unknown(error: impl ToString) -> Refusal {
        Refusal::Unknown(error.to_string())
    }
}

/// The status that a node reports.
#[derive(Debug, Serialize)]
pub struct Status {
    /// `Leader`, `Follower`, `Candidate` or another word of the crate.
    pub role: String,
    pub term: u64,
    pub voters: Vec<u64>,
}

/// A node of a consensus crate.
pub trait Replica: Sized + Sync + 'static {
    fn start(node: Node) -> impl Future<Output = Self>;

    /// Executes a command linearizably. It may wait for ever.
    fn execute(&self, command: Command) -> impl Future<Output = Result<Answer, Refusal>> + Send;

    fn status(&self) -> Status;

    /// The configuration in effect, if [`Status::voters`] does not tell every two apart.
    fn membership(&self) -> Option<String> {
        None
    }

    /// The position up to which the node's own state is applied, and the digest of that state.
    fn digest(&self) -> (u64, u64);

    /// Answers [`Peers::call`](crate::Peers::call) with JSON, unless the node has stopped.
    fn answer_peer(&self, kind: &str, request: &str)
    -> impl Future<Output = Option<String>> + Send;

    /// Carries out an operator's request about a node: `leave`, `join` or `transfer`.
    fn operate(
        &self,
        action: &str,
        _node: u64,
    ) -> impl Future<Output = Result<(), Refusal>> + Send {
        async move { Err(Refusal::unknown(format!("this server cannot {action}"))) }
    }
}

/// Runs the node that the program's arguments describe.
pub fn run<R: Replica>() {
    tracing::subscriber::set_global_default(LogLines).expect("there is no other subscriber");
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.expect("cannot start tokio").block_on(async {
        let (node, [clients, peers]) = Node::from_arguments();
        let replica: &R = Box::leak(Box::new(R::start(node).await));
        let answer_peer = move |path: String, body: String| async move {
            let answer = replica.answer_peer(path.trim_matches('/'), &body).await;
            answer.map_or((503, String::new()), |answer| (200, answer))
        };
        tokio::join!(
            http::serve(clients, move |path, body| answer_client(
                replica, path, body
            )),
            http::serve(peers, answer_peer),
        );
    });
}

async fn answer_client(replica: &impl Replica, path: String, body: String) -> (u16, String) {
    let answer = match Vec::from_iter(path.split('/').skip(1))[..] {
        ["status"] => {
            // The keys are sorted, so `voters` stays last, where the scenarios' `grep` expects it.
            let mut body = json!(replica.status());
            if let Some(membership) = replica.membership() {
                body["membership"] = membership.into();
            }
            return (200, encode(&body));
        }
        ["digest"] => {
            let (applied, digest) = replica.digest();
            let body = json!({ "applied": applied, "digest": format!("{digest:016x}") });
            return (200, body.to_string());
        }
        ["kv"] => match serde_json::from_str(&body) {
            Ok(command) => replica.execute(command).await,
            Err(error) => return (400, error.to_string()),
        },
        [action, node] => match node.parse() {
            Ok(node) => replica.operate(action, node).await.map(|()| Answer::Done),
            Err(error) => return (400, error.to_string()),
        },
        _ => return (400, format!("there is no {path}")),
    };
    match answer {
        Ok(Answer::Done) => (200, "{}".to_owned()),
        Ok(Answer::Value(None) | Answer::Mismatch(None)) => (404, "{}".to_owned()),
        Ok(Answer::Value(value)) => (200, json!({ "value": value }).to_string()),
        Ok(Answer::Mismatch(value)) => (409, json!({ "value": value }).to_string()),
        Err(Refusal::NotLeader) => (421, "this node does not lead".to_owned()),
        Err(Refusal::Unknown(why)) => (500, why),
    }
}
