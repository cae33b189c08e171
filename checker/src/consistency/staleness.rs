//! Stale answers, and the histogram of their lags.

use super::examination::{Bucket, StaleRead};

/// The operation `read` returned a value that the operation `by` shows to have been replaced. Both
/// are numbered as in the history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stale {
    pub(crate) read: u32,
    pub(crate) by: u32,
    pub(crate) lag: u64,
    pub(crate) versions: u64,
}

/// Lags in buckets of 1, 2, 5, 10, ..., without the empty ones at either end.
pub(crate) fn histogram(reads: &[StaleRead]) -> Vec<Bucket> {
    let mut buckets: Vec<Bucket> = Vec::new();
    for read in reads.iter().rev() {
        while buckets.last().is_none_or(|bucket| bucket.below <= read.lag) {
            let (from, below) = buckets
                .last()
                .map_or_else(|| around(read.lag), |bucket| around(bucket.below));
            buckets.push(Bucket {
                from,
                below,
                reads: 0,
            });
        }
        if let Some(bucket) = buckets.last_mut() {
            bucket.reads += 1;
        }
    }
    buckets
}

/// The bounds of the histogram bucket that contains `lag`.
fn around(lag: u64) -> (u64, u64) {
    let mut power = 1_u64;
    while lag / power >= 10 {
        power *= 10;
    }
    let (from, below) = match lag / power {
        0..=1 => (1, 2),
        2..=4 => (2, 5),
        _ => (5, 10),
    };
    (from * power, power.saturating_mul(below))
}
