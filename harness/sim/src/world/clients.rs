//! The processes of a simulated run: what they call is written down, asked, and answered.

use std::time::Duration;

use testimony_engine::story::{call_in_words, ending_in_words};
use testimony_engine::{Happening, Nanos, NodeName, ProcessId, Signal, Site};
use testimony_history::{Call, Ending, Reply as RecordedReply};

use super::{Asker, Event, World};
use crate::client::{Client, Heard, Move};

/// How far the clocks of clients are apart at most: what is left where machines ask a time server.
const CLIENT_AHEAD_MAX: u64 = 50_000_000;

impl World<'_> {
    /// A process calls.
    pub(crate) fn invoke(&mut self, process: ProcessId, node: &NodeName, call: Call) {
        let place = self.place(node);
        self.called_at.insert(process, self.now);
        let name = Some(node.as_str());
        self.recording.recorder.invoke(process.0, &call, name);
        self.recording.tell(self.now, || Happening::Called {
            process: process.to_string(),
            node: node.to_string(),
            call: call_in_words(&call),
        });
        let client = self.clients.entry(process).or_insert_with(|| {
            let mut clock = self.client_clocks.at(process.0, Nanos::ZERO);
            let ahead = clock.below(CLIENT_AHEAD_MAX);
            Client::new(process, Duration::from_nanos(ahead))
        });
        let next = client.begin(&self.rules, self.now, place, call);
        self.proceed(process, next);
    }

    /// A request has a result. If it is no longer awaited, nothing follows.
    pub(crate) fn heard(&mut self, ticket: u64, heard: Heard) {
        let Some(asker) = self
            .askers
            .get_mut(usize::try_from(ticket).unwrap_or(usize::MAX))
        else {
            return;
        };
        match std::mem::replace(asker, Asker::Nobody) {
            Asker::Process(process) => self.client_heard(process, heard),
            Asker::Injection(injection) => self.admin_heard(injection, heard),
            Asker::Nobody => {}
        }
    }

    fn client_heard(&mut self, process: ProcessId, heard: Heard) {
        if let Some(client) = self.clients.get_mut(&process) {
            let next = client.heard(&self.rules, self.now, heard);
            self.proceed(process, next);
        }
    }

    /// A client has waited long enough before it asks another node.
    pub(crate) fn waited(&mut self, process: ProcessId) {
        if let Some(client) = self.clients.get_mut(&process) {
            let next = client.waited(&self.rules, self.now);
            self.proceed(process, next);
        }
    }

    fn proceed(&mut self, process: ProcessId, next: Move) {
        match next {
            Move::Ask {
                node,
                request,
                patience,
            } => {
                let ticket = self.ticket(Asker::Process(process));
                let way = self.way(process, node);
                let (sent, at) = (self.now, self.now + way);
                self.agenda.put(
                    at,
                    Event::Requested {
                        node,
                        ticket,
                        sent,
                        request,
                    },
                );
                let heard = Heard::Silence;
                self.agenda
                    .put(self.now + patience, Event::Heard { ticket, heard });
            }
            Move::Wait(span) => self.agenda.put(self.now + span, Event::Waited { process }),
            Move::End { call, told } => self.ended(process, call, &told),
        }
    }

    /// The node beside which a process is.
    fn home(&self, process: ProcessId) -> usize {
        let slot = process.0 % self.homes.len() as u64;
        self.homes[usize::try_from(slot).unwrap_or(0)]
    }

    /// How long it takes from a process to a node, or back.
    pub(crate) fn way(&self, process: ProcessId, node: usize) -> Duration {
        let distance = self.network.distance(self.home(process), node);
        distance + self.network.latency_of_call(process.0, self.now)
    }

    fn ended(&mut self, process: ProcessId, call: Call, told: &RecordedReply) {
        self.recording.now(self.now);
        let called = self.called_at.remove(&process);
        if let (Some(called), Ending::Ok(_)) = (called, &told.ending) {
            let site = Site::of(self.home(process));
            let took = Nanos(self.now.0 - called.0);
            self.latencies.entry(site).or_default().push(took);
        }
        self.recording.recorder.complete(process.0, &call, told);
        self.recording.tell(self.now, || Happening::Ended {
            process: process.to_string(),
            call: call_in_words(&call),
            ending: ending_in_words(&told.ending),
        });
        self.signals.push_back(Signal::Replied {
            process,
            call,
            ending: told.ending.clone(),
        });
    }

    /// The diagrams show a request as a message too.
    pub(crate) fn tell_of_request(
        &mut self,
        place: usize,
        ticket: u64,
        sent: Nanos,
        arrived: bool,
    ) {
        let asker = self
            .askers
            .get(usize::try_from(ticket).unwrap_or(usize::MAX));
        let Some(Asker::Process(process)) = asker.copied() else {
            return;
        };
        let name = self.names[place].as_str();
        self.recording.tell(self.now, || Happening::Message {
            from: process.to_string(),
            to: name.to_owned(),
            kind: "request".to_owned(),
            sent,
            arrived,
        });
    }
}
