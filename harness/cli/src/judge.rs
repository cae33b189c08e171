//! Takes a history to its report. A history is *judged*, its run is *decided*, and that run is
//! *rendered*. In every command a verdict passes these types in this order, as far as it needs:
//!
//! 1. `Judgement` is the checker's answer, which the history's row in [`properties`] asks for.
//! 2. `DetailedJudgement` adds the details that a report shows.
//! 3. `JudgedHistory` adds the file. The check of a bare history ends here.
//! 4. `DecidedRun` adds all else that a run has recorded, and the decision on its outcome.
//! 5. `RenderedRun`, in `running`, has that run's reports, which a campaign keeps.

pub(crate) mod ambiguity;
pub(crate) mod decided_run;
mod detailed_judgement;
pub(crate) mod judged_history;
#[cfg(feature = "cli")]
pub(crate) mod live;
mod losses;
pub(crate) mod own_coverage;
pub(crate) mod properties;
pub(crate) mod rate;
mod run_facts;
mod simplest_key;
pub(crate) mod simulated;
