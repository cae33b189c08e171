//! Runs a simulation up to its breakpoint, and copies the replicas' states there.

use testimony_engine::Nanos;

use super::{Asker, World};
use crate::finding::SimError;
use crate::finding::standstill::{Breakpoint, Standstill, StoppedReplica};

impl World<'_> {
    /// Runs up to the breakpoint, and returns the state there; `None` if the run ends before.
    pub(crate) fn run_to(mut self, breakpoint: Breakpoint) -> Result<Option<Standstill>, SimError> {
        self.breakpoint = Some(breakpoint);
        self.run()?;
        // Check the breakpoint once more, since a finding at the run's end lies after its last
        // event.
        self.stops_before(Nanos(self.now.0 + 1));
        Ok(self.standstill)
    }

    /// Whether the run stops before an event at this time.
    pub(super) fn stops_before(&mut self, next: Nanos) -> bool {
        match self.breakpoint {
            None => false,
            Some(Breakpoint::Time(time)) if next >= time => {
                self.copy_states(time, None);
                true
            }
            // Go on until the call returns: a redirected client gets several answers, and the last
            // one counts.
            Some(Breakpoint::Answer(_, [_, returned])) => next > returned,
            Some(_) => self.standstill.is_some(),
        }
    }

    /// Copies the replicas' states if this answer goes to the client that the breakpoint names.
    pub(super) fn before_answer(&mut self, place: usize, ticket: u64) {
        if let Some(Breakpoint::Answer(process, [called, _])) = self.breakpoint
            && self.asker(ticket) == Some(Asker::Process(process))
            && self.now >= called
        {
            self.copy_states(self.now, Some(place));
        }
    }

    /// Copies the replicas' states if this is the first log line that matches the breakpoint.
    pub(super) fn before_log(&mut self, place: usize, line: &str) {
        if let (Some(Breakpoint::Log(node, text)), None) = (&self.breakpoint, &self.standstill)
            && node.as_ref().is_none_or(|name| *name == self.names[place])
            && line.contains(text)
        {
            self.copy_states(self.now, Some(place));
        }
    }

    fn copy_states(&mut self, time: Nanos, place: Option<usize>) {
        let replica = |place: usize| {
            let snapshot = self.cores.snapshot(place);
            StoppedReplica {
                node: self.names[place].clone(),
                is_paused: self.nodes[place].paused,
                view: self.cores.view(place),
                store: snapshot.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()),
                disk: self.cores.disk(place),
            }
        };
        self.standstill = Some(Standstill {
            time,
            node: place.map(|place| self.names[place].clone()),
            replicas: (0..self.nodes.len()).map(replica).collect(),
        });
    }
}
