//! A small store of registers, with a switch for each mistake that a test must not overlook.
//!
//! The node `n1` keeps the data in a journal. The other nodes pass each call on to it.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::{process, thread};

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};

const PRIMARY: &str = "n1";
/// The call at which the store notices its damage.
const DAMAGING_CALL: u64 = 50;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Mistake {
    None,
    /// Refuses 93 of 100 calls.
    Flaky,
    /// Refuses a fifth of its calls.
    Unsteady,
    /// Drops a few calls, and answers them with a success that the scenario does not list.
    Accepts,
    /// Never updates the key `k2` again after a restart.
    OneKey,
    /// Logs a failed assertion, and goes on.
    Panic,
    /// Prints a line that the scenario forbids, which stays in a buffer as it would in C.
    Buffered,
    /// Acknowledges an update that it could not write.
    Careless,
    /// Keeps its journal outside its folder of data, and never syncs it.
    Elsewhere,
    /// Asks the primary for its own address once, and then goes around the lab's proxies.
    Bypass,
    /// Lets a `cas` succeed without comparing.
    BlindCas,
    /// Does not read its journal.
    Forgets,
}

#[derive(Args)]
pub(crate) struct StoreNode {
    name: String,
    address: String,
    peer_address: String,
    /// The other nodes, as `n2=HOST:PORT,n3=HOST:PORT`.
    peers: String,
    data: PathBuf,
    mistake: Mistake,
}

struct Registers {
    mistake: Mistake,
    values: BTreeMap<String, String>,
    journal: File,
    is_restarted: bool,
    calls: u64,
}

/// An HTTP status, and its body.
pub(super) type Response = (u16, String);

/// A connection to a node.
pub(super) struct Connection(BufReader<TcpStream>);

impl StoreNode {
    /// Serves until the process is killed.
    pub(crate) fn serve(&self) -> Result<()> {
        let registers = Mutex::new(Registers::open(self)?);
        let told_address = Mutex::new(None);
        let listeners = [
            TcpListener::bind(&self.address)?,
            TcpListener::bind(&self.peer_address)?,
        ];

        thread::scope(|scope| {
            for listener in &listeners {
                scope.spawn(|| {
                    for stream in listener.incoming().flatten() {
                        // An error ends only this connection, whose caller has hung up.
                        scope.spawn(|| self.talk(stream, &registers, &told_address).ok());
                    }
                });
            }
        });
        Ok(())
    }

    /// Answers the requests of one connection. All that they say is in their paths.
    fn talk(
        &self,
        stream: TcpStream,
        registers: &Mutex<Registers>,
        told_address: &Mutex<Option<String>>,
    ) -> Result<()> {
        let mut caller = Connection(BufReader::new(stream));
        let mut primary = None;
        loop {
            let head = caller.read_head()?;
            let path = head.split(' ').nth(1).context("a request has a path")?;

            let (status, body) = if path == "/status" {
                (200, format!(r#"{{"leads":{}}}"#, self.name == PRIMARY))
            } else if path == "/address" {
                (200, self.peer_address.clone())
            } else if self.name == PRIMARY {
                let mut registers = registers.lock().unwrap_or_else(PoisonError::into_inner);
                registers.apply(path)?
            } else {
                self.pass_on(path, &mut primary, told_address)
            };

            let length = body.len();
            let text = format!("HTTP/1.1 {status} -\r\nContent-Length: {length}\r\n\r\n{body}");
            caller.0.get_mut().write_all(text.as_bytes())?;
        }
    }

    fn pass_on(
        &self,
        path: &str,
        primary: &mut Option<Connection>,
        told_address: &Mutex<Option<String>>,
    ) -> Response {
        let connection = primary.take().or_else(|| self.connect(told_address).ok());
        let Some(mut connection) = connection else {
            return (503, "the primary is away".to_owned());
        };
        let Ok(response) = connection.ask(path) else {
            return (504, "the primary has not answered".to_owned());
        };
        *primary = Some(connection);
        response
    }

    fn connect(&self, told_address: &Mutex<Option<String>>) -> Result<Connection> {
        let mut peers = self.peers.split(',').flat_map(|peer| peer.split_once('='));
        let (_, address) = peers
            .find(|(name, _)| *name == PRIMARY)
            .context("the primary is among the peers")?;
        if self.mistake != Mistake::Bypass {
            return Connection::open(address);
        }

        let mut told = told_address.lock().unwrap_or_else(PoisonError::into_inner);
        if told.is_none() {
            *told = Some(Connection::open(address)?.ask("/address")?.1);
        }
        Connection::open(told.as_deref().unwrap_or(address))
    }
}

impl Registers {
    fn open(node: &StoreNode) -> Result<Self> {
        let mistake = node.mistake;
        File::create(node.data.join("lock"))?;
        let path = match mistake {
            Mistake::Elsewhere => Path::new(&node.name).with_extension("journal"),
            _ => node.data.join("journal"),
        };
        let is_restarted = path.exists();
        let mut options = OpenOptions::new();
        let mut journal = options.read(true).append(true).create(true).open(path)?;

        // A crash may have torn the last line.
        let mut text = String::new();
        journal.read_to_string(&mut text)?;
        let whole_length = text.rfind('\n').map_or(0, |end| end + 1);
        journal.set_len(whole_length as u64)?;
        journal.sync_all()?;
        File::open(&node.data)?.sync_all()?;

        let mut values = BTreeMap::new();
        for line in text[..whole_length].lines() {
            if let Some((key, value)) = line.split_once(' ')
                && mistake != Mistake::Forgets
            {
                values.insert(key.to_owned(), value.to_owned());
            }
        }
        Ok(Registers {
            mistake,
            values,
            journal,
            is_restarted,
            calls: 0,
        })
    }

    /// Carries out `/KEY`, `/KEY/VALUE` or `/KEY/OLD/NEW`.
    fn apply(&mut self, path: &str) -> Result<Response> {
        self.calls += 1;
        if self.calls == DAMAGING_CALL {
            self.log_damage()?;
        }
        if self.mistake == Mistake::Accepts && self.calls.is_multiple_of(DAMAGING_CALL) {
            return Ok((202, String::new()));
        }
        let refused_of_100 = match self.mistake {
            Mistake::Flaky => 93,
            Mistake::Unsteady => 20,
            _ => 0,
        };
        // The factor spreads the refusals over each hundred calls.
        if self.calls * 37 % 100 < refused_of_100 {
            return Ok((503, "try again".to_owned()));
        }

        let words = Vec::from_iter(path.split('/').skip(1));
        let key = words.first().context("a path has a key")?;
        let present = self.values.get(*key).map(String::as_str);
        let new = match words[1..] {
            [] => return Ok((if present.is_some() { 200 } else { 404 }, text_of(present))),
            [new] => new,
            [old, new] if old == text_of(present) || self.mistake == Mistake::BlindCas => new,
            _ => return Ok((409, text_of(present))),
        };
        if self.mistake == Mistake::OneKey && self.is_restarted && key.ends_with("k2") {
            return Ok((503, "locked".to_owned()));
        }

        let mut saved = self.journal.write_all(format!("{key} {new}\n").as_bytes());
        if self.mistake != Mistake::Elsewhere {
            saved = saved.and_then(|()| self.journal.sync_all());
        }
        if saved.is_err() && self.mistake != Mistake::Careless {
            process::exit(74);
        }
        self.values.insert((*key).to_owned(), new.to_owned());
        Ok((200, String::new()))
    }

    fn log_damage(&self) -> io::Result<()> {
        match self.mistake {
            Mistake::Panic => io::stderr().write_all(
                b"thread 'compactor' panicked at src/log.rs:7:5:\nassertion failed: is_sorted\n",
            ),
            // C writes a line at once only to a terminal, and a kill empties no buffer.
            Mistake::Buffered if io::stdout().is_terminal() => {
                io::stdout().write_all(b"BUG: the index is damaged\n")
            }
            _ => Ok(()),
        }
    }
}

fn text_of(value: Option<&str>) -> String {
    value.unwrap_or("null").to_owned()
}

impl Connection {
    pub(super) fn open(address: &str) -> Result<Self> {
        Ok(Connection(BufReader::new(TcpStream::connect(address)?)))
    }

    pub(super) fn ask(&mut self, path: &str) -> Result<Response> {
        let request = format!("GET {path} HTTP/1.1\r\n\r\n");
        self.0.get_mut().write_all(request.as_bytes())?;

        // The head ends with the length of the body.
        let head = self.read_head()?;
        let mut words = head.split_whitespace();
        let status = words.nth(1).context("a response has a status")?.parse()?;
        let mut body = vec![0; words.last().context("a response has a length")?.parse()?];
        self.0.read_exact(&mut body)?;
        Ok((status, String::from_utf8(body)?))
    }

    fn read_head(&mut self) -> io::Result<String> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if self.0.read_line(&mut head)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(head)
    }
}
