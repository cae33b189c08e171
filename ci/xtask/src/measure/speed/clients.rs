//! Seeded clients that call a simulated store, and the history that they record.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The moment at which a call takes effect.
pub(super) struct Turn<'a> {
    pub(super) rng: &'a mut ChaCha8Rng,
    /// The number of turns so far, this one included. It serves as a unique value too.
    pub(super) now: usize,
    pub(super) client: usize,
    /// A client goes on as a new process after an unknown outcome.
    pub(super) process: usize,
    pub(super) is_known: bool,
    /// False for half of the calls whose outcome will be unknown.
    pub(super) happens: bool,
}

/// The JSON fields of a call and those of its answer.
pub(super) type Exchange = (String, String);

/// What a client does next.
enum Phase {
    Call,
    /// Its call has this line.
    TakeEffect(usize),
    /// With these fields, and whether its outcome is known.
    Return(String, bool),
}

/// A history in JSON lines.
pub(super) struct Generated {
    header: String,
    /// Each event's process and other fields.
    events: Vec<(usize, String)>,
    has_times: bool,
    pub(super) is_legal: bool,
}

impl Generated {
    /// Lets so many clients make so many calls, of which a share has an unknown outcome.
    pub(super) fn of(
        header: &str,
        (clients, calls, unknown): (usize, usize, f64),
        store: &mut dyn FnMut(Turn<'_>) -> Exchange,
    ) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let mut phases: Vec<_> = (0..clients).map(|it| (it, Phase::Call)).collect();
        let (mut events, mut called, mut now) = (Vec::new(), 0, 0);
        while events.len() < 2 * calls {
            let client = rng.random_range(0..clients);
            let (process, phase) = &mut phases[client];
            match std::mem::replace(phase, Phase::Call) {
                Phase::Call if called == calls => {}
                Phase::Call => {
                    (called, *phase) = (called + 1, Phase::TakeEffect(events.len()));
                    events.push((*process, String::new()));
                }
                Phase::TakeEffect(line) => {
                    now += 1;
                    let is_known = !rng.random_bool(unknown);
                    let (happens, process) = (is_known || rng.random_bool(0.5), *process);
                    let (call, answer) = store(Turn {
                        rng,
                        now,
                        client,
                        process,
                        is_known,
                        happens,
                    });
                    events[line].1 = typed("invoke", &call);
                    let end = if is_known {
                        typed("ok", &answer)
                    } else {
                        typed("info", &call)
                    };
                    *phase = Phase::Return(end, is_known);
                }
                Phase::Return(fields, is_known) => {
                    events.push((*process, fields));
                    *process += if is_known { 0 } else { clients };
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
        let process = self.events.iter().map(|it| it.0 + 1).max().unwrap_or(0);
        for (call, answer) in exchanges {
            let both = [typed("invoke", &call), typed("ok", &answer)];
            self.events.extend(both.map(|fields| (process, fields)));
        }
        self
    }

    /// The same lines as the files of all processes would have them, one file after the other.
    pub(super) fn by_process(mut self) -> Self {
        self.events.sort_by_key(|it| it.0);
        Generated {
            has_times: false,
            ..self
        }
    }

    pub(super) fn save(&self, file: &Path) -> io::Result<()> {
        let mut out = BufWriter::new(File::create(file)?);
        writeln!(out, r#"{{"testimony":1,{}}}"#, self.header)?;
        for (index, (process, fields)) in self.events.iter().enumerate() {
            write!(out, r#"{{"index":{index},"#)?;
            if self.has_times {
                write!(out, r#""time":{},"#, index * 50_000)?;
            }
            writeln!(out, r#""process":{process},{fields}}}"#)?;
        }
        out.flush()
    }
}

fn typed(kind: &str, fields: &str) -> String {
    format!(r#""type":"{kind}",{fields}"#)
}
