//! Times as people read them: no more decimals than keep them apart.

use testimony_core::{Answer, Call, Operation};

/// Nanoseconds as seconds, cut (not rounded, so that order survives) to some decimals.
pub(super) fn seconds(nanoseconds: u64, decimals: usize) -> String {
    let whole = nanoseconds / 1_000_000_000;
    let rest = nanoseconds % 1_000_000_000;
    let digits = format!("{rest:09}");
    format!("{whole}.{} s", &digits[..decimals])
}

/// Returns the fewest decimals of a second, 3, 6 or 9, that keep different times apart. `None` if
/// the times should not be shown.
pub(super) fn decimals(operations: &[&Operation<Call, Answer>]) -> Option<usize> {
    let mut times = consistent_times(operations)?;
    times.sort_unstable();

    for decimals in [3, 6, 9] {
        let unit = 10_u64.pow(9 - decimals);
        let keeps_apart = times
            .windows(2)
            .all(|pair| pair[0] == pair[1] || pair[0] / unit < pair[1] / unit);
        if keeps_apart {
            return Some(decimals as usize);
        }
    }
    None
}

/// Collects the times of all calls and returns. `None` if some event has no time, or if an
/// operation precedes another against their times. Under a clock error, operations overlap although
/// their times are apart, which is no reason to hide the times.
fn consistent_times(operations: &[&Operation<Call, Answer>]) -> Option<Vec<u64>> {
    let mut events = Vec::new();
    for operation in operations {
        let called = operation.call.time?;
        events.push((operation.called, false, called));
        if let (Some(returned), Some(end)) = (operation.returned, &operation.end) {
            events.push((returned, true, end.time.filter(|time| *time >= called)?));
        }
    }
    events.sort_unstable();

    // In the order of the history, no call may have an earlier time than a return before it.
    let mut last_return = 0;
    let mut times = Vec::new();
    for (_, is_return, time) in events {
        if is_return {
            last_return = last_return.max(time);
        } else if time < last_return {
            return None;
        }
        times.push(time);
    }
    Some(times)
}
