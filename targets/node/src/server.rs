//! Assembles storage, transport, runner and HTTP interface into a node, and runs it as a process.

pub(crate) mod http_server;
pub(crate) mod node;
pub(crate) mod process;
pub(crate) mod protocol;
