//! Calls a system through a program of the user's; `docs/guides/clients.md` defines the protocol.
//!
//! A slow answer makes one outcome unknown. A program that dies, hangs or breaks the protocol ends
//! the run without a verdict, because its earlier answers cannot be trusted either.

pub(super) mod announcement;
pub(super) mod client;
pub(super) mod protocol;
pub(super) mod session;
