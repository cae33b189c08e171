//! Picks the lines out of a flood of output that can make a finding, or explain one.

use regex::{RegexSet, RegexSetBuilder};

use super::Monitor;
use crate::finding::exits::STOP_SIGNALS;
use crate::finding::output::panic_patterns;
use crate::units::pattern::without_colours;

/// What a monitor looks for in the nodes' output. Another thread can search with it. One automaton
/// has all the patterns, since a pass for each would take a whole processor from the nodes.
#[derive(Clone, Debug)]
pub struct LineSieve(RegexSet);

impl LineSieve {
    /// If the monitor has to see this line: a number that is the same for all lines that it has to
    /// see for the same reason.
    pub fn reason_to_keep(&self, line: &str) -> Option<usize> {
        let line = without_colours(line);
        if !self.0.is_match(&line) {
            return None;
        }
        self.0.matches(&line).iter().next()
    }
}

impl Monitor {
    /// A sieve for the lines that this monitor's rules could act on.
    pub fn line_sieve(&self) -> LineSieve {
        let expected = self.rules.expected_exits.iter();
        let expected = expected.filter_map(|exit| exit.log.as_deref());
        let declared = self.faults.declared.iter();
        let declared = declared.filter_map(|(_, fault)| fault.exit_log.as_deref());
        let exit_texts = expected.chain(declared).chain(STOP_SIGNALS);

        let mut patterns = Vec::from_iter(self.rules.log.iter().map(ToString::to_string));
        patterns.extend(panic_patterns());
        patterns.extend(exit_texts.map(regex::escape));
        let set = RegexSetBuilder::new(patterns)
            .size_limit(usize::MAX)
            .build();
        LineSieve(set.expect("each pattern has been compiled alone"))
    }
}
