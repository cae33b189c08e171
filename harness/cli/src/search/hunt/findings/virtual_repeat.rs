//! Tries to repeat a finding of a run in real time in the virtual lab, where it replays exactly.

use std::time::Duration;

use testimony_engine::{LabKind, NodeSource};
use testimony_report::counted;

use crate::campaign::results::Results;
use crate::campaign::review::Review;
use crate::campaign::schedule::RunId;
use crate::campaign::workers::{StopRequest, Workers};
use crate::files::run_folder::RunFolder;
use crate::running::machine::LabSupport;
use crate::running::planning::targets::for_the_virtual_lab;
use crate::running::runner::Runner;
use crate::shell::failure::Failure;
use crate::shell::stopwatch::Stopwatch;
use crate::shell::{console, interrupts};

/// The most interleavings that are tried, and the most time for all of them.
const INTERLEAVINGS: u64 = 20;
const TIME_MAX: Duration = Duration::from_secs(120);

/// The folder of a virtual run that has the plan of `found_in`, and the hunt's first finding.
/// Whatever else those runs show changes nothing about the hunt.
pub(super) fn folder(
    runner: Runner<'_>,
    results: &Results,
    found_in: &str,
    time_left: Option<Duration>,
) -> Option<String> {
    let time = time_left.map_or(TIME_MAX, |left| left.min(TIME_MAX));
    let review = Review::new(results);
    let signature = &review.findings.first()?.cause.signature;
    look_for(runner, found_in, signature, time).unwrap_or_else(|failure| {
        console::progress(&format!(
            "the virtual lab cannot repeat this run: {failure}"
        ));
        None
    })
}

/// Tries to reproduce the finding of the run folder `found_in` in the virtual lab, under several
/// thread interleavings and within `time`. Returns the folder of the first run with `signature`.
fn look_for(
    runner: Runner<'_>,
    found_in: &str,
    signature: &str,
    time: Duration,
) -> Result<Option<String>, Failure> {
    let earlier = RunFolder::open(found_in.as_ref())?;
    let lab = earlier.plan().map_err(Failure::usage)?.lab_kind();
    let can_move = lab.row().nodes == NodeSource::Started;
    if time.is_zero() || !can_move || LabSupport::find_out(LabKind::Virtual).obstacle().is_some() {
        return Ok(None);
    }

    let plan = for_the_virtual_lab(&earlier)?;
    let workers = Workers::in_processes(runner, Some(earlier), 1);
    let watch = Stopwatch::start();
    let stop_request = || StopRequest::at(watch, Some(time), plan.lab_kind());

    console::progress("repeating the finding in the virtual lab, to shrink it there");
    let mut tries = 0;
    while tries < INTERLEAVINGS && stop_request() == StopRequest::None && interrupts::count() == 0 {
        console::detail(&format!("trying interleaving {tries}"));
        let id = RunId {
            seed: plan.seed,
            interleaving: Some(tries),
            first_run: None,
        };
        let run = workers.perform_until(id, plan.interleaved(tries), &stop_request)?;
        tries += 1;

        if run.signatures.contains(signature)
            && !run.is_interrupted
            && let Some(folder) = run.folder()
        {
            console::tell(&format!("the virtual lab repeats the finding in {folder}"));
            return Ok(Some(folder.to_owned()));
        }
        if !run.has_answered() {
            break;
        }
    }

    console::tell(&format!(
        "the finding did not recur in {} of the virtual lab",
        counted(tries, "interleaving")
    ));
    Ok(None)
}
