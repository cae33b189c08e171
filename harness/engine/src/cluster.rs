//! A cluster as data: the names of its nodes, their sites and status, and the place of its clients.

pub(crate) mod damage;
pub(crate) mod disk;
pub(crate) mod node;
pub(crate) mod place;
pub(crate) mod site;
pub(crate) mod status;
