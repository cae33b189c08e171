//! Notices a function that has stopped completing while the cluster serves others, as when only
//! its reads hang.

use std::collections::BTreeMap;
use std::time::Duration;

use testimony_core::{Ending, Function};

use super::lapses::Threshold;
use super::owed::OwedTime;

/// A function is no longer waited for once no client has called it for this long.
const UNCALLED_MAX: Duration = Duration::from_secs(2);

/// The lapses of the functions that clients have called, by their names.
#[derive(Clone, Debug, Default)]
pub(in crate::finding) struct FunctionLapses(BTreeMap<String, FunctionLapse>);

#[derive(Clone, Debug, Default)]
struct FunctionLapse {
    has_ever_completed: bool,
    open_calls: u32,
    /// Whether the last call that ended has failed.
    has_failed: bool,
    owed: OwedTime,
    uncalled_for: Duration,
}

impl FunctionLapse {
    fn is_owed(&self) -> bool {
        let keeps_failing = self.has_failed && self.uncalled_for < UNCALLED_MAX;
        self.has_ever_completed && (self.open_calls > 0 || keeps_failing)
    }
}

impl FunctionLapses {
    pub(in crate::finding) fn call_began(&mut self, function: &Function) {
        // Any other call may rightly wait for another client, as the acquire of a lock does.
        if !is_unconditional(function) && *function != Function::Cas {
            return;
        }

        // This runs for every call, and `entry` would copy the name each time.
        let lapse = match self.0.get_mut(function.name()) {
            Some(lapse) => lapse,
            None => self.0.entry(function.name().to_owned()).or_default(),
        };
        lapse.open_calls += 1;
        lapse.uncalled_for = Duration::ZERO;
    }

    pub(in crate::finding) fn call_ended(&mut self, function: &Function, ending: &Ending) {
        let Some(lapse) = self.0.get_mut(function.name()) else {
            return;
        };
        lapse.open_calls = lapse.open_calls.saturating_sub(1);

        if is_failure(function, ending) {
            lapse.has_failed = true;
        } else if matches!(ending, Ending::Ok(_)) {
            lapse.has_ever_completed = true;
            lapse.has_failed = false;
            lapse.owed.answered();
        }
    }

    /// This much time has passed under no fault, and with no election under way.
    pub(in crate::finding) fn pass(&mut self, time: Duration) {
        for lapse in self.0.values_mut() {
            if lapse.is_owed() {
                lapse.owed.length += time;
            }
            lapse.uncalled_for += time;
        }
    }

    /// Whether some function has stopped completing, and has not used up its patience.
    pub(in crate::finding) fn is_any_awaited(
        &self,
        threshold: Threshold,
        patience: Duration,
    ) -> bool {
        self.0.values().any(|lapse| {
            lapse.is_owed() && lapse.owed.exceeds(threshold.sudden) && lapse.owed.length < patience
        })
    }

    /// The names of the functions that have used up their patience.
    pub(in crate::finding) fn overdue(&self, patience: Duration) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter(move |(_, lapse)| lapse.owed.length >= patience)
            .map(|(name, _)| name.as_str())
    }
}

/// Whether a call has ended without an answer. Some systems report a false condition as a failure,
/// and that is an answer.
pub(crate) fn is_failure(function: &Function, ending: &Ending) -> bool {
    match ending {
        Ending::Ok(_) => false,
        Ending::Fail(_) => is_unconditional(function),
        Ending::Info(_) => true,
    }
}

fn is_unconditional(function: &Function) -> bool {
    matches!(
        function,
        Function::Read | Function::Write | Function::Append | Function::Add | Function::Enqueue
    )
}

#[cfg(test)]
mod tests {
    use testimony_core::Answer;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const PATIENCE: Duration = Duration::from_secs(10);

    fn read(lapses: &mut FunctionLapses, completes: bool) {
        let ending = if completes {
            Ending::Ok(Answer::default())
        } else {
            Ending::Fail("status-500".into())
        };
        lapses.call_began(&Function::Read);
        lapses.call_ended(&Function::Read, &ending);
        lapses.pass(SECOND);
    }

    fn is_awaited(lapses: &FunctionLapses) -> bool {
        lapses.is_any_awaited(Threshold::FOR_PLANNED, PATIENCE)
    }

    #[test]
    fn a_function_that_has_worked_is_awaited_until_its_patience_is_over() {
        let mut lapses = FunctionLapses::default();
        read(&mut lapses, false);
        assert!(!is_awaited(&lapses));

        read(&mut lapses, true);
        for _ in 0..9 {
            read(&mut lapses, false);
            assert!(is_awaited(&lapses));
        }
        read(&mut lapses, false);
        assert!(!is_awaited(&lapses));
        assert_eq!(lapses.overdue(PATIENCE).next(), Some("read"));
    }

    #[test]
    fn a_function_that_is_no_longer_called_is_not_awaited() {
        let mut lapses = FunctionLapses::default();
        read(&mut lapses, true);
        read(&mut lapses, false);
        for _ in 0..20 {
            lapses.pass(SECOND);
        }
        assert!(!is_awaited(&lapses));
        assert_eq!(lapses.overdue(PATIENCE).next(), None);
    }
}
