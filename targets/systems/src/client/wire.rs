//! A connection to a server, on which one request is open at a time.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// How long a server may take to accept. On one machine it accepts at once or never.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The maximum size of a server's answer. A longer one counts as malformed.
pub(crate) const ANSWER_MAX: usize = 16 << 20;

/// A parsed message and its length in bytes; `None` while it is incomplete.
pub(crate) type Parsed<T> = Result<Option<(T, usize)>, Malformed>;

/// Bytes that are no message of the protocol, with the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Malformed(pub(crate) &'static str);

/// A TCP connection, with the received bytes that are not parsed yet.
#[derive(Debug)]
pub(crate) struct Wire {
    stream: TcpStream,
    heard: Vec<u8>,
}

impl Wire {
    /// Connects, or fails within [`CONNECT_TIMEOUT`].
    pub(crate) async fn connect(address: SocketAddr) -> io::Result<Self> {
        let late = |_| io::Error::from(io::ErrorKind::TimedOut);
        let connecting = TcpStream::connect(address);
        let stream = timeout(CONNECT_TIMEOUT, connecting).await.map_err(late)??;
        stream.set_nodelay(true)?;
        Ok(Wire {
            stream,
            heard: Vec::new(),
        })
    }

    /// Whether the server has neither closed the connection nor spoken unasked, as far as is known.
    pub(crate) fn is_idle(&self) -> bool {
        let waits = |error: io::Error| error.kind() == io::ErrorKind::WouldBlock;
        self.heard.is_empty() && self.stream.try_read(&mut [0]).is_err_and(waits)
    }

    pub(crate) async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes).await
    }

    /// The next message. After an error, or if the caller does not wait for it, the connection is
    /// of no further use: what comes next would be taken for the answer to another request.
    pub(crate) async fn hear<T>(&mut self, parse: impl Fn(&[u8]) -> Parsed<T>) -> io::Result<T> {
        loop {
            let parsed = parse(&self.heard).map_err(io::Error::from)?;
            if let Some((message, length)) = parsed {
                self.heard.drain(..length);
                return Ok(message);
            }
            if self.heard.len() > ANSWER_MAX {
                return Err(Malformed("an oversized answer").into());
            }
            if self.stream.read_buf(&mut self.heard).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

impl From<Malformed> for io::Error {
    fn from(malformed: Malformed) -> Self {
        io::Error::new(io::ErrorKind::InvalidData, malformed.0)
    }
}

/// Names a connection's error for the history, with one name for each cause.
pub(crate) fn word(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => "connection-refused".to_owned(),
        io::ErrorKind::TimedOut => "no-connection".to_owned(),
        io::ErrorKind::InvalidData => format!("nonsense: {error}"),
        _ => "connection-lost".to_owned(),
    }
}
