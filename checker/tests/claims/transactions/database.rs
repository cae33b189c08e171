//! A simulated database with snapshots, whose history is read like a file of any length.

use std::collections::HashMap;
use std::io::{self, Read, Write};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const CLIENTS: usize = 10;

/// The clients' transactions, and the database's guarantees.
#[derive(Clone, Copy)]
pub(crate) struct Workload {
    pub(crate) transactions: u64,
    pub(crate) live_keys: usize,
    /// A key retires after this many writes.
    pub(crate) writes: u64,
    /// The share of writes without a read before them; `None` appends to lists instead.
    pub(crate) blind: Option<f64>,
    /// From this transaction on, the database gives snapshot isolation and no more.
    pub(crate) skews_from: u64,
    /// The share of outcomes that are unknown.
    pub(crate) unknown: f64,
    /// Each write of a multiple of this to a register is a delete.
    pub(crate) deletes: u64,
}

impl Workload {
    /// Ten clients append to ten lists of a strictly serializable database.
    pub(crate) fn lists(transactions: u64) -> Self {
        Workload {
            transactions,
            live_keys: 10,
            writes: 16,
            blind: None,
            skews_from: u64::MAX,
            unknown: 0.0,
            deletes: u64::MAX,
        }
    }

    /// Ten clients write to thirty registers that never retire, in a strictly serializable
    /// database.
    pub(crate) fn registers(transactions: u64, blind: f64) -> Self {
        Workload {
            live_keys: 30,
            writes: u64::MAX,
            blind: Some(blind),
            ..Workload::lists(transactions)
        }
    }

    /// Its history in JSON lines.
    pub(crate) fn history(self, seed: u64) -> Database {
        Database {
            workload: self,
            rng: ChaCha8Rng::seed_from_u64(seed),
            clients: (0..CLIENTS)
                .map(|process| Client {
                    process,
                    ..Client::default()
                })
                .collect(),
            live: (0..self.live_keys).map(|key| (key, 0)).collect(),
            data: HashMap::new(),
            called: 0,
            events: 0,
            text: b"{\"testimony\":1,\"model\":\"txn\"}\n".to_vec(),
        }
    }
}

#[derive(Clone, Copy)]
struct ClientStep {
    key: usize,
    /// The value that is written; `None` for a read.
    value: Option<u64>,
}

#[derive(Default)]
struct Client {
    process: usize,
    stage: Stage,
    steps: Vec<ClientStep>,
    /// How many versions of each step's key the snapshot has.
    snapshot: Vec<usize>,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Stage {
    #[default]
    Idle,
    Called,
    Ended(&'static str),
}

pub(crate) struct Database {
    workload: Workload,
    rng: ChaCha8Rng,
    clients: Vec<Client>,
    /// The keys in use, and the last value chosen for each.
    live: Vec<(usize, u64)>,
    data: HashMap<usize, Vec<u64>>,
    called: u64,
    events: u64,
    text: Vec<u8>,
}

impl Read for Database {
    fn read(&mut self, mut buffer: &mut [u8]) -> io::Result<usize> {
        let is_busy = |client: &Client| client.stage != Stage::Idle;
        while self.text.len() < buffer.len().min(1 << 16)
            && (self.called < self.workload.transactions || self.clients.iter().any(is_busy))
        {
            let at = self.rng.random_range(0..CLIENTS);
            let mut client = std::mem::take(&mut self.clients[at]);
            match client.stage {
                Stage::Idle if self.called == self.workload.transactions => {}
                Stage::Idle => self.call(&mut client)?,
                Stage::Called => self.commit(&mut client),
                Stage::Ended(kind) => {
                    let is_lost = self.rng.random_bool(self.workload.unknown);
                    self.record(&client, if is_lost { "info" } else { kind })?;
                    client.process += CLIENTS * usize::from(is_lost);
                    client.stage = Stage::Idle;
                }
            }
            self.clients[at] = client;
        }
        let length = buffer.write(&self.text)?;
        self.text.drain(..length);
        Ok(length)
    }
}

impl Database {
    fn call(&mut self, client: &mut Client) -> io::Result<()> {
        client.steps.clear();
        for _ in 0..self.rng.random_range(1..=4) {
            let keys = self.workload.live_keys;
            let (key, last) = &mut self.live[self.rng.random_range(0..keys)];
            if *last == self.workload.writes {
                self.data.remove(&key.wrapping_sub(100 * keys));
                *key += keys;
                *last = 0;
            }
            let writes = self.rng.random_bool(0.5);
            if !writes
                || self
                    .workload
                    .blind
                    .is_some_and(|blind| !self.rng.random_bool(blind))
            {
                client.steps.push(ClientStep {
                    key: *key,
                    value: None,
                });
            }
            if writes {
                *last += 1;
                client.steps.push(ClientStep {
                    key: *key,
                    value: Some(*last),
                });
            }
        }
        client.snapshot = self.snapshot(client);
        client.stage = Stage::Called;
        self.called += 1;
        self.record(client, "invoke")
    }

    fn snapshot(&mut self, client: &Client) -> Vec<usize> {
        client
            .steps
            .iter()
            .map(|step| self.data.entry(step.key).or_default().len())
            .collect()
    }

    fn commit(&mut self, client: &mut Client) {
        let now = self.snapshot(client);
        if self.called < self.workload.skews_from {
            client.snapshot.clone_from(&now);
        }
        let conflicts =
            |at: usize| client.steps[at].value.is_some() && client.snapshot[at] != now[at];
        if (0..now.len()).any(conflicts) {
            client.stage = Stage::Ended("fail");
            return;
        }
        for &ClientStep { key, value } in &client.steps {
            self.data.entry(key).or_default().extend(value);
        }
        client.stage = Stage::Ended("ok");
    }

    fn record(&mut self, client: &Client, kind: &str) -> io::Result<()> {
        let out = &mut self.text;
        let index = self.events;
        let process = client.process;
        self.events += 1;
        write!(
            out,
            r#"{{"index":{index},"time":{},"process":{process},"#,
            index * 1_000
        )?;
        write!(out, r#""type":"{kind}","f":"txn","value":["#)?;
        for (at, &ClientStep { key, value }) in client.steps.iter().enumerate() {
            let own = client.steps[..at]
                .iter()
                .filter(|step| step.key == key && step.value.is_some());
            let seen = &self.data[&key][..if kind == "ok" {
                client.snapshot[at] + own.count()
            } else {
                0
            }];
            let deletes = |value: u64| value.is_multiple_of(self.workload.deletes);
            match (value, self.workload.blind, seen) {
                (Some(value), ..) if deletes(value) => write!(out, r#"["delete",{key}],"#)?,
                (None, _, [.., last]) if deletes(*last) => write!(out, r#"["r",{key},null],"#)?,
                (Some(value), None, _) => write!(out, r#"["append",{key},{value}],"#)?,
                (Some(value), ..) => write!(out, r#"["w",{key},{value}],"#)?,
                (None, _, []) => write!(out, r#"["r",{key},null],"#)?,
                (None, Some(_), [.., last]) => write!(out, r#"["r",{key},{last}],"#)?,
                (None, None, [earlier @ .., last]) => {
                    write!(out, r#"["r",{key},["#)?;
                    earlier
                        .iter()
                        .try_for_each(|element| write!(out, "{element},"))?;
                    write!(out, "{last}]],")?;
                }
            }
        }
        out.pop();
        out.write_all(b"]}\n")
    }
}
