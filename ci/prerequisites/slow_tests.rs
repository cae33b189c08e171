//! The build script of each crate that has slow tests. It sets `cfg(slow_tests)` in an optimised
//! build, and with the feature `slow-tests`.
//!
//! A feature alone would make cargo compile the crate's library again, and all that depend on it.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(slow_tests)");

    let is_optimised = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    if is_optimised || cfg!(feature = "slow-tests") {
        println!("cargo::rustc-cfg=slow_tests");
    }
}
