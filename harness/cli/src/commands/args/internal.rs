//! The arguments of hidden subcommands, with which this program starts servers and enters a lab.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;

use crate::campaign::schedule::shard::{Shard, parse_shard};

#[derive(Debug, Args)]
pub(crate) struct NodeArguments {
    /// The name of a bundled protocol, with `:MODE` for one of its modes.
    pub(crate) protocol: String,
    /// This node's name, n1, n2, ...
    #[arg(long)]
    pub(crate) id: String,
    /// The folder for the node's data.
    #[arg(long)]
    pub(crate) data: PathBuf,
    /// Where other nodes connect.
    #[arg(long)]
    pub(crate) peer_listen: SocketAddr,
    /// Where clients connect.
    #[arg(long)]
    pub(crate) http_listen: SocketAddr,
    /// Another node and its addresses: n2=PEER_ADDRESS/HTTP_ADDRESS. Repeat for each.
    #[arg(long = "peer", value_name = "ID=PEER/HTTP")]
    pub(crate) peers: Vec<String>,
    /// A member of the cluster at its very first start. Repeat for each; leave out this node if it
    /// joins later.
    #[arg(long = "member", value_name = "ID")]
    pub(crate) members: Vec<String>,
    /// A setting of the protocol; `testimony targets` lists them. Repeat for each.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub(crate) settings: Vec<String>,
    /// Plant one bug. Never in production: the answers are then wrong on purpose.
    #[arg(long)]
    pub(crate) bug: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct ExecArguments {
    /// The process to die with.
    #[arg(long)]
    pub(crate) parent: u32,
    /// The network namespace to enter.
    #[arg(long)]
    pub(crate) net: Option<PathBuf>,
    /// The data of a program that refuses to be root.
    #[arg(long)]
    pub(crate) unprivileged: Option<PathBuf>,
    /// Announce each save on standard input, so that the lab can fail or delay it.
    #[arg(long)]
    pub(crate) announce_saves: bool,
    /// The program and its arguments.
    #[arg(last = true, required = true)]
    pub(crate) program: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct EnterArguments {
    /// The process to die with.
    pub(crate) parent: u32,
    /// What to do there.
    #[arg(last = true, required = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct FirstArguments {
    /// What to do.
    #[arg(last = true, required = true)]
    pub(crate) words: Vec<OsString>,
}

#[derive(Debug, Args)]
pub(crate) struct WorkerArguments {
    /// The folder that holds the order, and takes the answer.
    pub(crate) folder: PathBuf,
}

#[derive(Debug, Args)]
pub(crate) struct ShardArguments {
    /// Which shard this is.
    #[arg(long, value_parser = parse_shard)]
    pub(crate) shard: Shard,
    /// The word of the command that names its scenario, whose text is in the environment.
    #[arg(long)]
    pub(crate) scenario: Option<String>,
    /// A variable that the submitter's environment has set, and whose value the job lacks.
    #[arg(long)]
    pub(crate) needs: Vec<String>,
    /// The command.
    #[arg(last = true, required = true)]
    pub(crate) words: Vec<String>,
}
