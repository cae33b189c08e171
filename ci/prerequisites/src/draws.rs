//! How many cases a random test draws.
//!
//! A plain `cargo test` draws few, because it runs unoptimised code. `cargo xtask verify` and
//! `cargo xtask soak` multiply them with `TESTIMONY_TIMES`.

use std::env;
use std::ops::Range;

/// The number of cases of a test that draws `usual` by default.
///
/// # Panics
/// If `TESTIMONY_TIMES` is no positive number.
pub fn cases(usual: u32) -> u32 {
    let times = number("TESTIMONY_TIMES").unwrap_or(1);
    assert!(times > 0, "TESTIMONY_TIMES is 0, which would test nothing");
    u32::try_from(times.saturating_mul(usual.into())).unwrap_or(u32::MAX)
}

/// One seed for each of the [`cases`].
pub fn seeds(usual: u32) -> Range<u64> {
    0..cases(usual).into()
}

/// The [`seeds`] of a test that runs clusters, unless `TESTIMONY_SEEDS` gives their number.
pub fn cluster_seeds(usual: u32) -> Range<u64> {
    number("TESTIMONY_SEEDS").map_or_else(|| seeds(usual), |count| 0..count)
}

/// The [`seeds`] of a test that judges `each` histories for every seed, or enough for
/// `TESTIMONY_CROSS_CHECK` histories. They start at `TESTIMONY_FIRST_SEED`, so that a long run can
/// resume.
pub fn history_seeds(usual: u32, each: u64) -> Range<u64> {
    let asked = number("TESTIMONY_CROSS_CHECK").map(|histories| histories.div_ceil(each));
    let first = number("TESTIMONY_FIRST_SEED").unwrap_or(0);
    first..first + asked.unwrap_or_else(|| seeds(usual).end)
}

/// The number of histories of a test that draws one for each seed, unless `TESTIMONY_CROSS_CHECK`
/// gives it.
pub fn histories(usual: u32) -> u64 {
    number("TESTIMONY_CROSS_CHECK").unwrap_or_else(|| seeds(usual).end)
}

fn number(variable: &str) -> Option<u64> {
    let text = env::var(variable).ok()?;
    let number = text.parse();
    Some(number.unwrap_or_else(|_| panic!("{variable} is {text:?}; give a whole number")))
}
