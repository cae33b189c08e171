//! Tests the clients against the real servers. A test whose server is missing is skipped.

#[cfg(test)]
mod caller;
#[cfg(test)]
mod cluster;
#[cfg(test)]
mod etcd;
#[cfg(test)]
mod forms;
#[cfg(test)]
mod nats;
#[cfg(test)]
mod postgres;
#[cfg(test)]
mod redis;
#[cfg(test)]
mod zookeeper;
