//! A connection of the lab's own across a link, to see from outside what the link does to bytes.
//!
//! A probe crosses its link through the same code as the nodes' connections, but ends in the lab's
//! own socket. So a fault can be verified also on links on which the nodes happen to be silent.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::gate::Counters;
use super::proxy::{Proxy, listen};

/// How long a probe may take to be established; a link that is cut already establishes none.
const OPEN_DEADLINE: Duration = Duration::from_millis(250);
/// How often [`OPEN_DEADLINE`] is renewed on an uncut link, where only a busy machine delays a
/// probe.
const OPEN_ROUNDS: u32 = 20;

/// An established connection across one directed link.
#[derive(Debug)]
pub(crate) struct Probe {
    sender: TcpStream,
    receiver: TcpStream,
    /// The task that relays the probe's connection. It is aborted when the probe is dropped.
    _carrier: JoinSet<()>,
}

impl Probe {
    /// Establishes a connection across the link; `None` if the link lets none through at present.
    pub(crate) async fn open(proxy: Arc<Proxy>) -> io::Result<Option<Probe>> {
        let sink = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (entrance, address) = listen().await?;
        let sender = TcpStream::connect(address).await?;
        sender.set_nodelay(true)?;
        let (inbound, _) = entrance.accept().await?;
        let mut carrier = JoinSet::new();
        let counters = Arc::new(Counters::default());
        carrier.spawn(Arc::clone(&proxy).carry_probe(inbound, sink.local_addr()?, counters));
        for _ in 0..OPEN_ROUNDS {
            match timeout(OPEN_DEADLINE, sink.accept()).await {
                Ok(accepted) => {
                    let (receiver, _) = accepted?;
                    return Ok(Some(Probe {
                        sender,
                        receiver,
                        _carrier: carrier,
                    }));
                }
                // A connection that met a cut is dropped at the heal, and will never arrive.
                Err(_) if proxy.is_cut() || carrier.try_join_next().is_some() => break,
                Err(_) => {}
            }
        }
        Ok(None)
    }

    /// Sends bytes; they wait in buffers if the link does not take them.
    pub(crate) async fn send(&mut self, bytes: usize) -> io::Result<()> {
        self.sender.write_all(&vec![b'?'; bytes]).await
    }

    /// Waits until `bytes` bytes have arrived, and returns how long that took. After the deadline
    /// it returns `None`, and discards the bytes read so far.
    pub(crate) async fn hear(&mut self, bytes: usize, deadline: Duration) -> Option<Duration> {
        let since = Instant::now();
        let mut heard = vec![0; bytes];
        let reading = self.receiver.read_exact(&mut heard);
        timeout(deadline, reading).await.ok()?.ok()?;
        Some(since.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::Shape;
    use crate::link::proxy::Way;

    #[tokio::test]
    async fn a_probe_that_met_a_cut_is_not_waited_for_after_the_heal() {
        let way = Way::new();
        let proxy = Proxy::new(Arc::clone(&way), Way::new(), 1);
        let cut = Shape {
            cut: true,
            ..Shape::default()
        };
        way.gate.set(cut);
        let since = Instant::now();
        let heal = async {
            tokio::time::sleep(OPEN_DEADLINE / 2).await;
            way.gate.set(Shape::default());
        };
        let (probe, ()) = tokio::join!(Probe::open(proxy), heal);
        probe.unwrap();
        assert!(since.elapsed() < OPEN_DEADLINE * OPEN_ROUNDS);
    }
}
