//! Keeps a connection to one peer open, and feeds it from the outbox.
//!
//! A connection that breaks is replaced within 100 ms. One that is silently dead is harder: nothing
//! distinguishes it from a slow one. So when a ping stays without an answer, *challengers* are
//! opened beside it, and the first one that is answered takes over. The silent connection is kept
//! until then: over a slow link its answers are only late, and if just the way back is cut, the
//! messages still arrive.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, interval_at, timeout};

use super::connection::{Connection, Route};
use super::outbox::Outbox;

/// Time between two attempts to connect.
const RETRY: Duration = Duration::from_millis(50);
/// How long one attempt may take; several may be under way.
const ATTEMPT: Duration = Duration::from_millis(500);
/// The interval between two pings on a connection.
const PING_EVERY: Duration = Duration::from_millis(100);
/// How long a ping may stay unanswered before another connection is opened beside this one. That
/// repeats at the same interval.
const SILENCE: Duration = Duration::from_millis(150);

type Attempts = FuturesUnordered<BoxFuture<'static, io::Result<Connection>>>;

/// Carries messages to one peer.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) route: Route,
    pub(crate) outbox: Arc<Outbox>,
    /// All links of a node count their pings from this time, so that it wakes once for all.
    pub(crate) began: Instant,
}

impl Link {
    /// Runs until it is dropped.
    pub(crate) async fn run(self) {
        // One retry timer serves all connections. A proxy in front of a dead peer accepts each one
        // and then closes it, which would otherwise be tried a thousand times a second.
        let mut retry = interval(RETRY);
        retry.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut next = None;
        loop {
            let connection = match next {
                Some(connection) => connection,
                None => self.connect(&mut retry).await,
            };
            let fed = self.feed(connection).await;
            let to = self.route.to;
            next = fed
                .inspect_err(|error| tracing::debug!(%to, %error, "a connection broke"))
                .ok();
        }
    }

    /// Tries to connect at every tick of `retry`, until an attempt succeeds.
    async fn connect(&self, retry: &mut Interval) -> Connection {
        let mut attempts = Attempts::new();
        loop {
            tokio::select! {
                _ = retry.tick() => attempts.push(attempt(Connection::open(self.route))),
                Some(Ok(connection)) = attempts.next() => return connection,
            }
        }
    }

    /// Sends messages and pings over the connection until it breaks. While a ping is unanswered, it
    /// opens other connections, and returns the first that answers as the replacement.
    async fn feed(&self, mut connection: Connection) -> io::Result<Connection> {
        let mut challengers = Attempts::new();
        let mut silence = SilentSince::default();
        let mut pings = interval_at(self.began, PING_EVERY);
        pings.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let writer = Arc::clone(&connection.writer);
        loop {
            tokio::select! {
                pong = connection.pong() => {
                    pong?;
                    silence = SilentSince::default();
                    challengers.clear();
                }
                Err(error) = self.outbox.feed(&writer) => return Err(error),
                _ = pings.tick() => match silence.tick() {
                    LinkStep::Ping => connection.ping()?,
                    LinkStep::Wait => {}
                    LinkStep::Challenge => {
                        challengers.push(attempt(Connection::open_proven(self.route)));
                    }
                },
                Some(Ok(challenger)) = challengers.next() => {
                    tracing::debug!(to = %self.route.to, "a silent connection was replaced");
                    return Ok(challenger);
                }
            }
        }
    }
}

fn attempt(
    opening: impl Future<Output = io::Result<Connection>> + Send + 'static,
) -> BoxFuture<'static, io::Result<Connection>> {
    Box::pin(async move { timeout(ATTEMPT, opening).await? })
}

/// Tracks how long a connection's ping has been unanswered.
#[derive(Debug, Default)]
struct SilentSince {
    asked: Option<Instant>,
}

/// The action to take on a connection at a tick.
#[derive(Debug, PartialEq, Eq)]
enum LinkStep {
    Ping,
    Wait,
    Challenge,
}

impl SilentSince {
    /// Decides whether to send a ping, to wait for its pong, or to try another connection because
    /// the pong is overdue.
    fn tick(&mut self) -> LinkStep {
        match self.asked {
            None => {
                self.asked = Some(Instant::now());
                LinkStep::Ping
            }
            Some(asked) if asked.elapsed() < SILENCE => LinkStep::Wait,
            Some(_) => {
                self.asked = Some(Instant::now());
                LinkStep::Challenge
            }
        }
    }
}
