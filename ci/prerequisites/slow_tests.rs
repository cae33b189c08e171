//! The build script of each crate that has slow tests. It sets `cfg(slow_tests)` in an optimised
//! build, and with the feature `slow-tests`. It also says how the `testimony` program is linked.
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

    // The loader would relocate 94,000 addresses of a position-independent program, which takes a
    // fifth of the time of a small check. A static program is linked in its own way.
    let has = |name: &str, word: &str| {
        env::var(name).is_ok_and(|words| words.split(',').any(|other| other == word))
    };
    if has("CARGO_PKG_NAME", "testimony")
        && has("CARGO_CFG_TARGET_OS", "linux")
        && has("CARGO_CFG_TARGET_ENV", "gnu")
        && !has("CARGO_CFG_TARGET_FEATURE", "crt-static")
    {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
