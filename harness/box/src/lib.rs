//! The box: runs unmodified Linux programs so that a seed gives the same run again.
//!
//! A supervisor stops the programs at their system calls (seccomp and ptrace) and lets one thread
//! run at a time. It answers all that has to do with time, chance and the machine, decides every
//! wait, and leaves the rest to the kernel. Between two calls it holds a thread only at a
//! breakpoint.
//!
//! [`run`] carries an [`Order`] out and returns an [`Account`]. It starts a program that must call
//! [`supervise`]. Programs in the box can use [`inside`]. [`run_to`] stops a run for a debugger.
//!
//! The box needs Linux on x86-64; elsewhere it refuses every order.
//!
//! This crate is internal to Testimony, and any of its names may change in any release.

#![cfg_attr(
    all(target_os = "linux", target_arch = "x86_64"),
    expect(
        non_upper_case_globals,
        reason = "libc names the calls as the kernel does"
    )
)]

pub mod inside;
mod outside;
mod terms;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod clocks;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod files;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod kernel;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod machine;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod network;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod processes;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod races;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod sandbox;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod supervisor;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod waiting;

pub use outside::stopped::Stopped;
pub use outside::{Caller, run, run_to, supervise};
pub use terms::landmarks::{Act, Breakpoint, Hold, Landmark, Point, Standstill, StoppedProcess};
pub use terms::{Account, Ending, Order, Project, Sampling, paths};
