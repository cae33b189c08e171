//! What a run's reports say first, gathered once from its history and its folder.

use std::fs;
use std::path::Path;

use testimony_checker::promises::losses::{Losses, Setting, losses};
use testimony_checker::transactions::Assessment;
use testimony_engine::Stretch;
use testimony_report::{Details, LogFile, RunReport, recap};

use super::node_logs;
use crate::files::history_file::HistoryFile;

/// Older runs lack some of its files, and their reports do without.
#[derive(Default)]
pub(super) struct Overview {
    losses: Option<Losses>,
    story: Vec<recap::Step>,
    logs: Vec<LogFile>,
    stretch: Option<Stretch>,
}

impl Overview {
    pub(super) fn of(folder: &Path, file: &HistoryFile, report: &RunReport<'_>) -> Self {
        let mut setting = Setting::default();
        (setting.initial, setting.promise) = (file.initial.as_ref(), file.promise());
        setting.has_final_reads = report.summary.final_reads.completed > 0;
        let losses = losses(&file.history, setting);
        let logs = node_logs::files(folder, report.plan);
        let read_log = |node: &str, from, to| node_logs::lines(folder, &logs, node, (from, to));
        let stretch = fs::read(folder.join(Stretch::FILE)).ok();
        Overview {
            story: recap::story(report, losses.as_ref(), &read_log),
            stretch: stretch.and_then(|bytes| serde_json::from_slice(&bytes).ok()),
            losses,
            logs,
        }
    }

    pub(super) fn details<'a>(&'a self, levels: Option<&'a Assessment>) -> Details<'a> {
        let mut details = Details::of_levels(levels);
        (details.losses, details.stretch) = (self.losses.as_ref(), self.stretch.as_ref());
        (details.story, details.logs) = (&self.story, &self.logs);
        details
    }
}
