//! `testimony replay`: the same plan again. On real processes that fixes the plan, not the
//! interleaving, so a violation may take several tries.

use testimony_report::{RunOutcome, counted};

use crate::files::run_folder::RunFolder;
use crate::files::runs::Runs;
use crate::running::performer::Performer;
use crate::shell::args::ReplayArguments;
use crate::shell::failure::Failure;
use crate::shell::terminal;

/// Repeats a run until a violation, or as often as asked, and says how many were red.
pub(crate) fn run(arguments: &ReplayArguments) -> Result<RunOutcome, Failure> {
    let earlier = RunFolder::open(&arguments.run)?;
    let plan = earlier.leftovers()?.plan;
    let mut performer = Performer {
        require_recovery: arguments.require_recovery,
        ..Performer::new(Runs::new(&arguments.keeping), &arguments.limits)
    };
    let mut outcome = RunOutcome::Pass;
    let (mut runs, mut red) = (0, 0);
    while runs < arguments.until_violation {
        let judged = performer.repeat(&plan, &earlier)?;
        runs += 1;
        outcome = outcome.worse(judged.outcome);
        terminal::verdict(&judged.text());
        if judged.outcome == RunOutcome::Violation {
            red += 1;
            break;
        }
        if judged.is_interrupted() {
            break;
        }
    }
    terminal::verdict(&format!(
        "{red} of {} found a violation\n",
        counted(runs.into(), "run")
    ));
    Ok(outcome)
}
