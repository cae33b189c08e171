//! Third-party systems, run from the packages of the distribution. Each has a folder of its own.

pub mod etcd;
#[cfg(test)]
mod example;
pub mod nats;
pub mod postgres;
pub mod redis;
pub(crate) mod scaffold;
pub mod zookeeper;
