//! What a person sees while a run goes on: a bar on a terminal, a few quiet lines otherwise.

use indicatif::ProgressBar;
use testimony_engine::{Phase, Plan};
use testimony_lab::Progress;

use crate::shell::terminal;

/// Shows how a run goes, on stderr.
pub(crate) struct Display {
    bar: Option<ProgressBar>,
    phase: Option<Phase>,
}

impl Display {
    pub(crate) fn new(plan: &Plan) -> Self {
        let length = (plan.warm_up + plan.time).as_millis();
        let bar = terminal::bar(u64::try_from(length).unwrap_or(u64::MAX), TEMPLATE);
        Display { bar, phase: None }
    }

    /// Called about ten times a second.
    pub(crate) fn show(&mut self, progress: &Progress) {
        match &self.bar {
            Some(bar) => {
                let passed = u64::try_from(progress.elapsed.as_millis()).unwrap_or(u64::MAX);
                bar.set_position(passed.min(bar.length().unwrap_or(passed)));
                bar.set_message(line(progress));
                if progress.phase == Phase::Done {
                    bar.finish_and_clear();
                }
            }
            None => self.tell_phase(progress),
        }
    }

    fn tell_phase(&mut self, progress: &Progress) {
        if self.phase.replace(progress.phase) != Some(progress.phase) {
            let at = progress.elapsed.as_secs_f64();
            terminal::progress(&format!("{at:6.1}s  {}", line(progress)));
        }
    }
}

/// A bar that a killed or interrupted run leaves behind would be in the way.
impl Drop for Display {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

const TEMPLATE: &str = "{wide_msg}";

fn line(progress: &Progress) -> String {
    let leader = match (&progress.leader, progress.term) {
        (Some(leader), Some(term)) => format!("{leader} leads term {term}"),
        (Some(leader), None) => format!("{leader} leads"),
        // The nodes do not tell which one leads, or the system has no leader.
        (None, _) if progress.leaderless => String::new(),
        (None, _) => "no leader".to_owned(),
    };
    let faults: Vec<&str> = progress.faults.iter().map(|kind| kind.name()).collect();
    let faults = if faults.is_empty() {
        String::new()
    } else {
        format!("  [{}]", faults.join(" "))
    };
    format!(
        "{}  {} ok {} failed {} unknown  {}/s{}{leader}{faults}",
        progress.phase,
        progress.completed,
        progress.failed,
        progress.unknown,
        progress.operations_per_second,
        if leader.is_empty() { "" } else { "  " },
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use indicatif::ProgressStyle;

    use super::*;

    #[test]
    fn the_template_of_the_bar_is_one() {
        assert!(ProgressStyle::with_template(TEMPLATE).is_ok());
    }

    #[test]
    fn a_line_tells_phase_counts_leader_and_faults() {
        let progress = Progress {
            phase: Phase::Faults,
            elapsed: Duration::from_secs(3),
            operations_per_second: 210,
            completed: 600,
            failed: 4,
            unknown: 2,
            leader: Some("n2".into()),
            term: Some(7),
            leaderless: false,
            faults: vec![testimony_engine::FaultKind::Halves],
        };
        let text = line(&progress);
        assert_eq!(
            text,
            "faults  600 ok 4 failed 2 unknown  210/s  n2 leads term 7  [halves]"
        );
        let led_by_nobody = Progress {
            leader: None,
            term: None,
            ..progress
        };
        assert!(line(&led_by_nobody).contains("210/s  no leader  [halves]"));
        let leaderless = Progress {
            leaderless: true,
            ..led_by_nobody
        };
        assert!(line(&leaderless).ends_with("210/s  [halves]"));
    }
}
