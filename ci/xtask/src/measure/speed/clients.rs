//! Seeded clients that call a simulated store, and the history that they record.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The moment at which a call takes effect.
pub(super) struct Turn<'a> {
    pub(super) rng: &'a mut ChaCha8Rng,
    /// How many calls have reached the store, including this one. It also serves as a unique value
    /// to write.
    pub(super) now: usize,
    pub(super) client: usize,
    /// The client's process number, which changes after each unknown outcome.
    pub(super) process: usize,
    pub(super) is_known: bool,
    /// Whether the call takes effect. False for half of the calls whose outcome will be unknown.
    pub(super) happens: bool,
}

/// The JSON fields of a call and those of its answer.
#[derive(Clone)]
pub(super) struct Exchange {
    pub(super) call: String,
    pub(super) answer: String,
}

/// The number of clients, and of the calls that they make together.
#[derive(Clone, Copy)]
pub(super) struct Load {
    pub(super) clients: usize,
    pub(super) calls: usize,
    /// The share of the calls whose outcome is unknown.
    pub(super) unknown: f64,
}

/// One line of a history.
struct Event {
    process: usize,
    /// The event's other fields, as JSON without the braces.
    fields: String,
}

/// What a client does next.
enum Phase {
    Call,
    /// The client's pending call, which is the event number `line`, takes effect.
    TakeEffect {
        line: usize,
    },
    /// The client records the end of its call with these JSON fields.
    Return {
        fields: String,
        is_known: bool,
    },
}

/// A history in JSON lines.
pub(super) struct Generated {
    header: String,
    events: Vec<Event>,
    has_times: bool,
    pub(super) is_legal: bool,
}

impl Generated {
    /// Simulates concurrent clients that call `store`, and records their history.
    pub(super) fn record(
        header: &str,
        load: Load,
        store: &mut dyn FnMut(Turn<'_>) -> Exchange,
    ) -> Self {
        let mut clients = SimulatedClients::new(load);

        // Each call has two events: its invocation and its end.
        while clients.events.len() < 2 * load.calls {
            clients.advance_random_client(store);
        }

        Generated {
            header: header.to_owned(),
            events: clients.events,
            has_times: true,
            is_legal: true,
        }
    }

    /// Lets one more process make calls, after all others have ended.
    pub(super) fn then(mut self, exchanges: impl IntoIterator<Item = Exchange>) -> Self {
        let process = self
            .events
            .iter()
            .map(|event| event.process + 1)
            .max()
            .unwrap_or(0);
        for Exchange { call, answer } in exchanges {
            let both = [
                with_event_type("invoke", &call),
                with_event_type("ok", &answer),
            ];
            self.events
                .extend(both.map(|fields| Event { process, fields }));
        }
        self
    }

    /// Sorts the events by process and drops their times, as if each process's file was appended.
    pub(super) fn by_process(mut self) -> Self {
        self.events.sort_by_key(|event| event.process);
        Generated {
            has_times: false,
            ..self
        }
    }

    pub(super) fn save(&self, file: &Path) -> io::Result<()> {
        let mut out = BufWriter::new(File::create(file)?);
        writeln!(out, r#"{{"testimony":1,{}}}"#, self.header)?;
        for (index, Event { process, fields }) in self.events.iter().enumerate() {
            write!(out, r#"{{"index":{index},"#)?;
            if self.has_times {
                write!(out, r#""time":{},"#, index * 50_000)?;
            }
            writeln!(out, r#""process":{process},{fields}}}"#)?;
        }
        out.flush()
    }
}

/// The state of all clients while a history is recorded.
struct SimulatedClients {
    load: Load,
    rng: ChaCha8Rng,
    /// The current process number of each client.
    processes: Vec<usize>,
    phases: Vec<Phase>,
    events: Vec<Event>,
    calls_started: usize,
    calls_executed: usize,
}

impl SimulatedClients {
    fn new(load: Load) -> Self {
        SimulatedClients {
            load,
            rng: ChaCha8Rng::seed_from_u64(1),
            processes: (0..load.clients).collect(),
            phases: (0..load.clients).map(|_| Phase::Call).collect(),
            events: Vec::new(),
            calls_started: 0,
            calls_executed: 0,
        }
    }

    /// Advances one client by one phase. So calls overlap, and each takes effect between its
    /// invocation and its return.
    fn advance_random_client(&mut self, store: &mut dyn FnMut(Turn<'_>) -> Exchange) {
        let client = self.rng.random_range(0..self.load.clients);
        let phase = std::mem::replace(&mut self.phases[client], Phase::Call);
        self.phases[client] = match phase {
            Phase::Call if self.calls_started == self.load.calls => Phase::Call,
            Phase::Call => self.start_call(client),
            Phase::TakeEffect { line } => self.execute_call(client, line, store),
            Phase::Return { fields, is_known } => {
                self.push_event(client, fields);
                // The call may still be pending, so the client goes on as a new process.
                if !is_known {
                    self.processes[client] += self.load.clients;
                }
                Phase::Call
            }
        };
    }

    /// Reserves an empty line for a call, because the store chooses it only when it takes effect.
    fn start_call(&mut self, client: usize) -> Phase {
        self.calls_started += 1;
        let line = self.events.len();
        self.push_event(client, String::new());
        Phase::TakeEffect { line }
    }

    /// Lets the store choose and answer a call, and writes the invocation into its reserved `line`.
    fn execute_call(
        &mut self,
        client: usize,
        line: usize,
        store: &mut dyn FnMut(Turn<'_>) -> Exchange,
    ) -> Phase {
        self.calls_executed += 1;
        // Half of the calls whose outcome stays unknown take effect.
        let is_known = !self.rng.random_bool(self.load.unknown);
        let happens = is_known || self.rng.random_bool(0.5);
        let Exchange { call, answer } = store(Turn {
            rng: &mut self.rng,
            now: self.calls_executed,
            client,
            process: self.processes[client],
            is_known,
            happens,
        });

        self.events[line].fields = with_event_type("invoke", &call);
        let fields = if is_known {
            with_event_type("ok", &answer)
        } else {
            with_event_type("info", &call)
        };
        Phase::Return { fields, is_known }
    }

    fn push_event(&mut self, client: usize, fields: String) {
        let process = self.processes[client];
        self.events.push(Event { process, fields });
    }
}

fn with_event_type(kind: &str, fields: &str) -> String {
    format!(r#""type":"{kind}",{fields}"#)
}
