//! Picks the lines out of a flood of output that can make a finding, or explain one.

use super::Monitor;
use crate::finding::exits::STOP_SIGNALS;
use crate::finding::output::is_panic;
use crate::units::pattern::LinePattern;

/// What a monitor looks for in the nodes' output. Another thread can search with it.
#[derive(Clone, Debug)]
pub struct LineSieve {
    forbidden: Vec<LinePattern>,
    exit_texts: Vec<String>,
}

impl LineSieve {
    /// If the monitor has to see this line: a number that is the same for all lines that it has to
    /// see for the same reason.
    pub fn reason_to_keep(&self, line: &str) -> Option<usize> {
        let forbidden = self.forbidden.iter().map(|pattern| pattern.is_in(line));
        let exits = self.exit_texts.iter().map(|text| line.contains(text));
        let panic = std::iter::once_with(|| is_panic(line.trim_end()));
        forbidden.chain(panic).chain(exits).position(|is_in| is_in)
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
        LineSieve {
            forbidden: self.rules.log.clone(),
            exit_texts: exit_texts.map(str::to_owned).collect(),
        }
    }
}
