//! Violations that rest on the clocks of the machines that recorded them.

use testimony_checker::examination::{Answer, Examination};

use super::is_linearizable;
use crate::files::history_file::HistoryFile;
use crate::shell::limits::Limits;

/// Clocks that are further apart than an hour are no excuse.
const MOST: u64 = 3_600_000_000_000;

/// Longer histories would take too long to be judged a dozen times.
const OPERATIONS_MOST: usize = 100_000;

/// Whether clocks may be to blame: not where one client contradicts itself, for it has one clock.
pub(super) fn may_excuse(examined: Option<&Result<Examination, String>>) -> bool {
    let Some(Ok(examination)) = examined else {
        return true;
    };
    let kept = &examination.guarantees.sequential_consistency;
    !matches!(kept, Answer::Broken { .. })
}

/// How far clocks would have to be apart to explain the history, if they can explain it.
pub(super) fn explain(file: &HistoryFile, limits: &Limits) -> Option<String> {
    if !file.is_by_clocks || file.history.len() > OPERATIONS_MOST {
        return None;
    }
    let mut with_error = file.with_clock_errors()?;
    let mut excuses =
        |error| with_error(error).is_some_and(|it| is_linearizable(file, &it, limits));
    if !excuses(MOST) {
        return None;
    }
    // The least of 1, 2, 5, 10, 20, ... nanoseconds that does.
    let steps: Vec<u64> = (0..13)
        .flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)))
        .take_while(|&step| step < MOST)
        .collect();
    let least = steps.partition_point(|&step| !excuses(step));
    let error = steps.get(least).copied().unwrap_or(MOST);
    let typed = humantime::format_duration(std::time::Duration::from_nanos(error)).to_string();
    Some(format!(
        "This violation rests on the clients' clocks: an error of {typed} would explain \
         everything (`--clock-error {}`).",
        typed.replace(' ', "")
    ))
}
