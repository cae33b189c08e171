//! When a history that comes without its run has tested too little, and the title of its report.

use testimony_checker::Standing;
use testimony_core::{Model, Warning};

use crate::decision::{NO_WRITE_READ, UPDATES_UNREAD};
use crate::findings::report::Report;
use crate::words::phrase;

/// With this many calls or more, a tenth of them has to complete.
const MANY: u64 = 20;

/// Whether too few of the called operations completed for a pass. `least` is the share that has to
/// complete, in millionths, if not a tenth.
pub fn completes_too_few(completed: u64, called: u64, least: Option<u32>) -> bool {
    let usual = if called >= MANY { 100_000 } else { 0 };
    let least = u128::from(least.unwrap_or(usual));
    completed == 0 || u128::from(completed) * 1_000_000 < u128::from(called) * least
}

impl Report<'_> {
    pub(super) fn title_of_file(&self) -> String {
        let plain = match self.judgement.map(|judgement| judgement.verdict.standing()) {
            Some(Standing::Holds) => "is linearizable",
            Some(Standing::Violated) => "is not linearizable",
            Some(Standing::Undecided) | None => "may or may not be linearizable",
        };
        let what = if self.is_broken() {
            self.too_few()
                .unwrap_or_else(|| "was not tested".to_owned())
        } else {
            self.claim().unwrap_or_else(|| plain.to_owned())
        };
        format!("{} {what}", self.name)
    }

    /// Such as "is linearizable, but only 13 of 702 completed", if some did and too few.
    fn too_few(&self) -> Option<String> {
        let completed = self.completed;
        let called = self.judgement?.operations as u64;
        (completed > 0 && completes_too_few(completed, called, self.least_completed)).then(|| {
            format!(
                "{}, but only {} of {} completed",
                self.claim().as_deref().unwrap_or("is linearizable"),
                phrase::count(completed),
                phrase::count(called)
            )
        })
    }

    /// The reason why this file has tested too little for a pass, if there is one.
    pub(super) fn untested_file(&self) -> Option<String> {
        if let Some(too_few) = self.too_few() {
            return Some(format!(
                "The history {too_few}. That is too few for a pass; --min-completed sets the share."
            ));
        }
        if self.completed == 0 {
            let called = phrase::counted(self.judgement?.operations as u64, "operation");
            return Some(format!("0 of {called} completed, so nothing was tested."));
        }
        let mut warnings = self.recording.warnings.iter();
        warnings.find_map(|warning| match warning {
            Warning::MostlyConcurrent {
                concurrent,
                operations,
            } => Some(format!(
                "The clock is so coarse that {} of {} completed operations have no order, so that \
                 next to nothing was tested. Record finer times, or the order of events.",
                phrase::count(*concurrent),
                phrase::count(*operations)
            )),
            Warning::NothingTold if self.model == Model::Txn => Some(NO_WRITE_READ.to_owned()),
            Warning::NothingTold => Some(UPDATES_UNREAD.to_owned()),
            _ => None,
        })
    }
}
