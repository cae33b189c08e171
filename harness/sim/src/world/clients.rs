//! Drives the clients of a simulated run, and records their calls and outcomes.

use std::time::Duration;

use testimony_core::{Call, Ending, Reply as RecordedReply};
use testimony_engine::story::{call_in_words, ending_in_words};
use testimony_engine::{Happening, Nanos, NodeName, ProcessId, Signal, Site};

use super::{Asker, Event, World};
use crate::client::{Client, Heard, Move};

/// The most that a client's clock is ahead, in nanoseconds: the error that remains with a time
/// server.
const CLIENT_AHEAD_MAX: u64 = 50_000_000;

impl World<'_> {
    /// Records a call, and has the process's client begin it.
    pub(crate) fn invoke(&mut self, process: ProcessId, node: &NodeName, call: Call) {
        let place = self.place(node);
        self.called_at.insert(process, self.now);
        let name = Some(node.as_str());
        self.recording.recorder.invoke(process.0, &call, name);
        self.recording.add_to_story(self.now, || Happening::Called {
            process: process.to_string(),
            node: node.to_string(),
            call: call_in_words(&call),
        });
        let client = self.clients.entry(process).or_insert_with(|| {
            let mut clock = self.client_clock_moments.at(process.0, Nanos::ZERO);
            let ahead = clock.below(CLIENT_AHEAD_MAX);
            Client::new(process, Duration::from_nanos(ahead))
        });
        let next = client.begin(&self.rules, self.now, place, call);
        self.proceed(process, next);
    }

    /// Passes a request's result to the client or admin task that awaits it. A second result, such
    /// as a late timeout, is ignored.
    pub(crate) fn heard(&mut self, ticket: u64, heard: Heard) {
        let Some(asker) = self
            .askers
            .get_mut(usize::try_from(ticket).unwrap_or(usize::MAX))
        else {
            return;
        };
        match std::mem::replace(asker, Asker::Answered) {
            Asker::Process(process) => self.client_heard(process, heard),
            Asker::Injection(injection) => self.admin_heard(injection, heard),
            Asker::Answered => {}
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
                let latency = self.latency(process, node);
                let at = self.now + latency;
                self.agenda.put(
                    at,
                    Event::Requested {
                        node,
                        ticket,
                        sent: self.now,
                        request,
                    },
                );
                let heard = Heard::Silence;
                self.agenda
                    .put(self.now + patience, Event::Heard { ticket, heard });
            }
            Move::Wait(span) => self.agenda.put(self.now + span, Event::Waited { process }),
            Move::End { call, reply } => self.ended(process, call, &reply),
        }
    }

    /// The index of the process's home node, whose site its client shares.
    fn home(&self, process: ProcessId) -> usize {
        let slot = process.0 % self.home_nodes.len() as u64;
        self.home_nodes[usize::try_from(slot).unwrap_or(0)]
    }

    /// How long it takes from a process to a node, or back.
    pub(crate) fn latency(&self, process: ProcessId, node: usize) -> Duration {
        let distance = self.network.distance(self.home(process), node);
        distance + self.network.latency_of_call(process.0, self.now)
    }

    fn ended(&mut self, process: ProcessId, call: Call, reply: &RecordedReply) {
        self.recording.set_time(self.now);
        let called = self.called_at.remove(&process);
        if let (Some(called), Ending::Ok(_)) = (called, &reply.ending) {
            let site = Site::of(self.home(process));
            let took = Nanos(self.now.0 - called.0);
            self.latencies.entry(site).or_default().push(took);
        }
        self.recording.recorder.complete(process.0, &call, reply);
        self.recording.add_to_story(self.now, || Happening::Ended {
            process: process.to_string(),
            call: call_in_words(&call),
            ending: ending_in_words(&reply.ending),
        });
        self.signals.push_back(Signal::Replied {
            process,
            call,
            ending: reply.ending.clone(),
            is_misread: false,
        });
    }

    /// Adds a client's request to the story, whose diagrams show it as a message.
    pub(crate) fn add_request_to_story(
        &mut self,
        place: usize,
        ticket: u64,
        sent: Nanos,
        arrived: bool,
    ) {
        let Some(Asker::Process(process)) = self.asker(ticket) else {
            return;
        };
        let name = self.names[place].as_str();
        self.recording
            .add_to_story(self.now, || Happening::Message {
                from: process.to_string(),
                to: name.to_owned(),
                kind: "request".to_owned(),
                sent,
                arrived,
            });
    }
}
