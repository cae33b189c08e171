//! `testimony report`: a run's verdict and page again, from its recording.

use testimony_report::RunOutcome;

use crate::commands::args::ReportArguments;
use crate::commands::terminal;
use crate::files::browser;
use crate::files::run_folder::RunFolder;
use crate::judge::decided_run::DecidedRun;
use crate::running::scenario_file::check_model_program;
use crate::shell::failure::Failure;

/// Judges the recording again and writes everything that follows from it.
pub(crate) fn run(arguments: &ReportArguments) -> Result<RunOutcome, Failure> {
    let folder = RunFolder::open(&arguments.run)?;
    check_model_program(&folder)?;
    let mut decided = DecidedRun::load(folder, &arguments.limits)?;
    decided.write();
    terminal::conclude(arguments.format, &decided.text(), &decided.answer());
    if let Some(page) = decided.page()
        && arguments.open
    {
        browser::open(page.as_ref());
    }
    Ok(decided.outcome())
}
