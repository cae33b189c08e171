//! One module for each command.

pub(crate) mod campaigns;
pub(crate) mod clusters;
pub(crate) mod doctor;
pub(crate) mod fixing;
pub(crate) mod histories;
pub(crate) mod init;
pub(crate) mod maelstrom;
pub(crate) mod manual;
pub(crate) mod targets;
