//! The planted bug of a server that acknowledges before the disk has it.

use std::time::{Duration, Instant};

/// How long staged records are held back from the disk.
const PERIOD: Duration = Duration::from_millis(800);

/// Keeps data that should be durable in memory for a while, so that a kill loses it.
#[derive(Debug, Default)]
pub(crate) struct WriteDelay {
    since: Option<Instant>,
}

impl WriteDelay {
    /// Whether what is staged has been kept back long enough.
    pub(super) fn is_over(&mut self, has_staged: bool, now: Instant) -> bool {
        if !has_staged {
            self.since = None;
            return false;
        }
        let since = *self.since.get_or_insert(now);
        let over = now.saturating_duration_since(since) >= PERIOD;
        if over {
            self.since = None;
        }
        over
    }
}

#[cfg(test)]
mod tests {
    use super::super::now;
    use super::*;

    #[test]
    fn it_holds_back_for_its_period_and_begins_anew() {
        let start = now();
        let mut write_delay = WriteDelay::default();
        assert!(!write_delay.is_over(false, start));
        assert!(!write_delay.is_over(true, start + PERIOD));
        assert!(!write_delay.is_over(true, start + PERIOD * 3 / 2));
        assert!(write_delay.is_over(true, start + PERIOD * 2));
        assert!(!write_delay.is_over(true, start + PERIOD * 5 / 2));
        assert!(!write_delay.is_over(false, start + PERIOD * 9));
    }
}
