//! Testimony.

// Much of the lower floors serves only the commands. The full build finds what nothing uses.
#![cfg_attr(
    not(feature = "cli"),
    expect(unused, reason = "the commands are left out")
)]

mod campaign;
#[cfg(feature = "cli")]
mod commands;
mod files;
mod judge;
mod running;
mod search;
mod shell;

#[cfg(feature = "cli")]
#[doc(hidden)]
pub use commands::dispatch::main;
