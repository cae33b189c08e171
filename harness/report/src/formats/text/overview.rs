//! The first lines of a report on a terminal: the harm and its story, or what was exercised.

use crate::formats::text::blocks::{MARGIN, Page};
use crate::overview::coverage::Coverage;
use crate::overview::harm::Harm;
use crate::overview::recap::Step;
use crate::words::phrase;

/// Characters of a quoted log line where the terminal's width is not known.
const LOG_WIDTH: usize = 160;

pub(super) fn harm(page: &mut Page, harm: Option<Harm>) {
    if let Some(harm) = harm {
        page.strong(&format!("{}.", harm.headline));
        page.gap();
    }
}

pub(super) fn story(page: &mut Page, steps: &[Step]) {
    for step in steps {
        page.entry(&step.at(), &step.text);
        for line in &step.log {
            let quoted = format!("  {}| {}", step.node.as_deref().unwrap_or(""), line.text);
            let quoted = phrase::printable(&phrase::shorten(&quoted, page.room(LOG_WIDTH)));
            let quoted = page.paint.faint(&quoted);
            page.line(&format!("{:MARGIN$}{quoted}", ""));
        }
    }
    if !steps.is_empty() {
        page.gap();
    }
}

pub(super) fn coverage(page: &mut Page, coverage: &Coverage) {
    for warning in &coverage.warnings {
        page.strong(&format!("Warning: {warning}"));
        page.gap();
    }
    for (word, text) in &coverage.lines {
        page.entry(word, text);
    }
}
