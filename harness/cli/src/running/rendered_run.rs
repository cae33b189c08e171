//! A decided run in every format, which can be handed from one process to another.

use serde::{Deserialize, Serialize};
use testimony_report::junit::Case;

use crate::answer::Answer;
use crate::judge::decided_run::DecidedRun;
use crate::shell::escaping::Destination;

#[derive(Serialize, Deserialize)]
pub(crate) struct RenderedRun {
    pub(crate) folder: String,
    pub(crate) text: String,
    pub(crate) harm: Option<String>,
    pub(crate) answer: Answer,
    pub(crate) case: Case,
    pub(crate) annotation: String,
    pub(crate) warnings: Vec<String>,
    pub(crate) markdown: String,
}

impl RenderedRun {
    pub(crate) fn render(run: &DecidedRun) -> Self {
        let report = run.report_here();
        let (warnings, markdown) = if Destination::here(false).is_github {
            (report.warnings(), report.to_markdown())
        } else {
            Default::default()
        };
        RenderedRun {
            folder: run.folder().display().to_string(),
            text: run.text(),
            harm: report.harm_in_words(),
            answer: run.answer(),
            case: report.to_junit(),
            annotation: report.to_annotation(),
            warnings,
            markdown,
        }
    }
}
