//! Faults on programs as they are, each seen from outside: on this machine's kernel, in namespaces
//! that the test makes where it needs any. And the links, and the bytes of a simulation.

#![expect(clippy::unwrap_used, reason = "whatever fails here fails a test")]

mod bytes;
#[cfg(target_os = "linux")]
mod clocks;
#[cfg(target_os = "linux")]
mod disks;
mod links;
#[cfg(target_os = "linux")]
mod namespace;
#[cfg(target_os = "linux")]
mod packets;
#[cfg(target_os = "linux")]
mod power;
mod simulated;
