//! Tests of the checker's claims, on histories of all sizes. Files are tests; folders make
//! histories for them, or judge these by simpler means.

#![cfg_attr(
    not(slow_tests),
    expect(dead_code, unused_imports, reason = "the slow tests use them")
)]

mod brute;
mod columns;
mod concluding;
mod corpus;
mod counterexample_size;
mod cross_check;
mod determinism;
mod examination;
mod examination_of_collections;
mod followed;
mod increments;
mod judged_again;
mod large_histories;
mod load;
mod metamorphic;
mod one_pass;
mod promised;
mod promises;
mod queue_drains;
mod ranked;
mod relaxed;
mod scripted;
#[cfg(slow_tests)]
mod shrinking_long_histories;
mod simulated;
#[cfg(slow_tests)]
mod stop_flag;
mod streaming;
mod timeless;
mod timeouts;
mod transactions;
mod updates;
mod watches;
mod wide;
mod work;
