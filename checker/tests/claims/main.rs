//! Tests of the checker's claims, on histories of all sizes. Files are tests; folders make
//! histories for them, or judge these by simpler means.

mod brute;
mod columns;
mod corpus;
mod cross_check;
mod determinism;
mod drained;
mod examination;
mod followed;
mod growing;
mod incremented;
mod judged_again;
mod large;
mod load;
#[cfg(feature = "slow-tests")]
mod long;
mod metamorphic;
mod one_pass;
mod promised;
mod promises;
mod ranked;
mod relaxed;
mod released_api;
mod scripted;
mod shrink_log;
mod simulated;
mod small;
#[cfg(feature = "slow-tests")]
mod stopping;
mod streaming;
mod timeless;
mod timeouts;
mod transactions;
mod updates;
mod watched;
mod wide;
mod work;
