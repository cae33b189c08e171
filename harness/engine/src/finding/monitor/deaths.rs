//! Records the nodes that end by themselves, with their circumstances.

use std::time::Duration;

use super::Monitor;
use crate::cluster::node::NodeName;
use crate::finding::excuses::Excusable;
use crate::finding::exits::{Circumstances, Ended, Exit, Occasion, STOP_SIGNALS, Shortage};
use crate::finding::faults::restarted;
use crate::finding::output::{LINE_MAX, Tail, shortened, without_numbers};
use crate::proof::Sign;
use crate::units::nanos::Nanos;

/// How long the lab waits before it restarts a node that exits again and again.
const RESTART_DELAY: Duration = Duration::from_millis(200);
/// The monitor keeps at most this many different lines from the nodes' start-up.
const STARTUP_LINES_MAX: usize = 1_000;

impl Monitor {
    /// A node has ended by itself after its last [`logged`](Self::logged) line. A simulated node
    /// has no `exit`. `shortage` says whether the machine lacked memory or disk space. Returns
    /// whether the scenario or a fault explains the exit.
    pub fn exited(
        &mut self,
        now: Nanos,
        node: &NodeName,
        exit: Option<Exit>,
        shortage: Shortage,
    ) -> bool {
        let log_tail = self.tails.remove(node).unwrap_or_default();
        let record = self.with_log_and_excuse(exit_record(now, node, exit), &log_tail, shortage);

        // After an expected exit the node is restarted, unless its data is damaged.
        let is_expected = record.is_expected();
        if is_expected && !self.faults.damaged.contains(node) {
            let delay = self.restart_delay(now, node);
            self.restarts.insert(node.clone(), now + delay);
        }

        self.ended.push(record);
        self.faults.process_ended(node);
        self.forget_process(node);
        self.await_return(now, node);
        is_expected
    }

    /// Returns how long to wait before restarting a node. Only a node that keeps exiting has to
    /// wait.
    fn restart_delay(&self, now: Nanos, node: &NodeName) -> Duration {
        let since = now - self.patience.aftermath();
        let earlier = self.ended.iter().rfind(|earlier| earlier.node == *node);
        let keeps_exiting = earlier.is_some_and(|earlier| earlier.time >= since);
        if keeps_exiting {
            RESTART_DELAY
        } else {
            Duration::ZERO
        }
    }

    /// Records that a node has exited while the lab was doing something to it, such as stopping it
    /// or healing its disk. The `occasion` says what. No restart is scheduled, since the lab either
    /// restarts the node itself or no longer needs it.
    pub fn exited_on(
        &mut self,
        occasion: Occasion,
        now: Nanos,
        node: &NodeName,
        exit: Exit,
        shortage: Shortage,
    ) {
        // A node that was asked to stop may do so with any code.
        let was_asked_to_stop = matches!(occasion, Occasion::GracefulStop | Occasion::EndOfRun);
        if was_asked_to_stop && matches!(exit.sign(), Sign::Exit | Sign::Killed) {
            return;
        }

        // Keep the log during the run, because the node's next process may be writing to it.
        if occasion == Occasion::EndOfRun {
            self.tails.remove(node);
        }
        let log_tail = self.tails.get(node).cloned().unwrap_or_default();

        let mut record = exit_record(now, node, Some(exit));
        record.occasion = Some(occasion);
        let record = self.with_log_and_excuse(record, &log_tail, shortage);
        self.ended.push(record);
    }

    /// Says when a disk call of a node has failed. That may explain its next lines.
    pub fn disk_call_failed(&mut self, at: Nanos, node: &NodeName) {
        let latest = self
            .faults
            .calls_failed_at
            .entry(node.clone())
            .or_insert(at);
        *latest = at.max(*latest);
    }

    /// A node has outlived a failure of its writes: it has written again, and has answered.
    pub fn went_on_after_disk(&mut self, node: NodeName) {
        self.faults.past_broken_disk.insert(node);
    }

    /// Whether the node has ended by itself since its disk was last broken.
    pub(crate) fn has_ended_since_broken_disk(&self, node: &NodeName) -> bool {
        let Some(broken_at) = self.faults.disks_broken_at.get(node) else {
            return false;
        };
        let mut exits = self.ended.iter();
        exits.any(|exit| exit.node == *node && exit.time >= *broken_at)
    }

    /// Adds to an exit the node's last lines, and its excuse if it has one.
    fn with_log_and_excuse(&mut self, mut ended: Ended, tail: &Tail, shortage: Shortage) -> Ended {
        let now = ended.time;
        let node = &ended.node;
        let since = now - self.patience.aftermath();
        ended.lines = tail.last_lines(since);
        ended.has_logged_panic = tail.has_panic_among(&ended.lines);

        let logged_texts = tail.exit_texts_since(since);
        let is_declared_by_fault =
            self.faults
                .explains_exit(node, &ended.cause(), &logged_texts, since);
        ended.excuse = ended.excuse_in(&Circumstances {
            is_declared_by_fault,
            is_crash_allowed: self.excuses.cover(Excusable::Crash, now),
            has_met_broken_disk: self.has_met_broken_disk(&ended, since),
            rules: &self.rules,
            nodes: &self.nodes,
            leader: self.leader.as_ref(),
            faults: &self.faults,
            since,
            logged_texts: &logged_texts,
            shortage,
        });
        if let Some(interrupt) = self.interrupted_at {
            ended.excuse_if_near(interrupt);
        }
        ended
    }

    /// Whether the process that has ended had run on a broken disk, at some time from `since` on.
    fn has_met_broken_disk(&self, ended: &Ended, since: Nanos) -> bool {
        if let Some(occasion) = ended.occasion {
            return occasion == Occasion::BrokenDisk;
        }
        let Some(broken_at) = self.faults.disks_broken_at.get(&ended.node) else {
            return false;
        };

        // After an earlier exit, this is a new process. The programs of one node may end together.
        let before = *broken_at..ended.time - RESTART_DELAY;
        let is_new = self
            .ended
            .iter()
            .any(|earlier| earlier.node == ended.node && before.contains(&earlier.time));
        self.faults
            .has_failed_disk(&ended.node, if is_new { ended.time } else { since })
    }

    /// Notes which of the texts that can explain an exit a line has.
    pub(super) fn note_exit_texts(&mut self, now: Nanos, node: &NodeName, line: &str) {
        let expected = self.rules.expected_exits.iter();
        let expected = expected.filter_map(|exit| exit.log.as_deref());
        let declared = self.faults.declared.iter();
        let declared = declared.filter_map(|(_, fault)| fault.exit_log.as_deref());
        for text in expected.chain(declared).chain(STOP_SIGNALS) {
            if !line.contains(text) {
                continue;
            }
            let shape = without_numbers(&shortened(line, LINE_MAX));
            if self.is_real && self.startup_lines.contains(&shape) {
                return;
            }
            if !self.is_real && self.startup_lines.len() < STARTUP_LINES_MAX {
                self.startup_lines.insert(shape);
            }
            let tail = self.tails.entry(node.clone()).or_default();
            tail.note_exit_text(now, text);
        }
    }

    /// The nodes that the lab has to start now, as a supervisor would after an explained exit.
    pub fn take_restarts(&mut self, now: Nanos) -> Vec<NodeName> {
        let faults = &self.faults;
        let is_due = |node: &NodeName, at: &mut Nanos| {
            *at <= now
                && !faults
                    .in_effect()
                    .any(|action| restarted(action).contains(node))
        };
        let due = self.restarts.extract_if(.., is_due);
        due.map(|(node, _)| node).collect()
    }
}

/// Creates the record of a node's exit, without its log or its circumstances.
fn exit_record(time: Nanos, node: &NodeName, exit: Option<Exit>) -> Ended {
    Ended {
        time,
        node: node.clone(),
        exit,
        lines: Vec::new(),
        has_logged_panic: false,
        excuse: None,
        occasion: None,
    }
}
