//! The command line: its arguments, its terminal, and one module for each command.

mod args;
pub(crate) mod campaigns;
pub(crate) mod clusters;
pub(crate) mod dispatch;
pub(crate) mod doctor;
pub(crate) mod fixing;
pub(crate) mod histories;
pub(crate) mod init;
pub(crate) mod maelstrom;
pub(crate) mod manual;
pub(crate) mod targets;
mod terminal;
