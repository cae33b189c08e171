//! Third-party systems, run from the packages of the distribution. Each has a folder of its own.

pub(crate) mod etcd;
#[cfg(test)]
mod example;
pub(crate) mod nats;
pub(crate) mod postgres;
pub(crate) mod redis;
pub(crate) mod scaffold;
pub(crate) mod zookeeper;
