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
    /// Records the clients' calls to `store`. Each step advances a random client by one phase, so
    /// calls overlap, and each takes effect between its call and its return.
    pub(super) fn record(
        header: &str,
        load: Load,
        store: &mut dyn FnMut(Turn<'_>) -> Exchange,
    ) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let mut phases: Vec<_> = (0..load.clients)
            .map(|process| (process, Phase::Call))
            .collect();
        let mut events = Vec::new();
        let mut calls_started = 0;
        let mut now = 0;

        // Each call has two events: its invocation and its end.
        while events.len() < 2 * load.calls {
            let client = rng.random_range(0..load.clients);
            let (process, phase) = &mut phases[client];
            // A client goes back to `Phase::Call`, unless its arm sets another phase.
            match std::mem::replace(phase, Phase::Call) {
                Phase::Call if calls_started == load.calls => {}
                Phase::Call => {
                    // The store chooses the call when it takes effect, so its line is only reserved
                    // here.
                    calls_started += 1;
                    *phase = Phase::TakeEffect { line: events.len() };
                    events.push(Event {
                        process: *process,
                        fields: String::new(),
                    });
                }
                Phase::TakeEffect { line } => {
                    now += 1;
                    // Half of the calls whose outcome stays unknown take effect.
                    let is_known = !rng.random_bool(load.unknown);
                    let happens = is_known || rng.random_bool(0.5);
                    let process = *process;
                    let Exchange { call, answer } = store(Turn {
                        rng,
                        now,
                        client,
                        process,
                        is_known,
                        happens,
                    });

                    events[line].fields = with_event_type("invoke", &call);
                    let end = if is_known {
                        with_event_type("ok", &answer)
                    } else {
                        with_event_type("info", &call)
                    };
                    *phase = Phase::Return {
                        fields: end,
                        is_known,
                    };
                }
                Phase::Return { fields, is_known } => {
                    events.push(Event {
                        process: *process,
                        fields,
                    });

                    // The call may still be pending, so the client goes on as a new process.
                    if !is_known {
                        *process += load.clients;
                    }
                }
            }
        }

        Generated {
            header: header.to_owned(),
            events,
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

fn with_event_type(kind: &str, fields: &str) -> String {
    format!(r#""type":"{kind}",{fields}"#)
}
