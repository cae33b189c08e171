//! A connection of the lab's own across a link, to see from outside what the link does to bytes.
//!
//! A probe's bytes cross its link through the same code as the nodes' bytes, but then return to the
//! lab's socket. So a fault can be verified also on links on which the nodes happen to be silent.
//! One connection serves as both ends, because a fault probes many links at once, and descriptors
//! may be few.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::proxy::{Proxy, listen};

/// An established connection across one directed link.
#[derive(Debug)]
pub(crate) struct Probe {
    stream: TcpStream,
    /// The task that carries the probe's bytes. It is aborted when the probe is dropped.
    _carrier: JoinSet<()>,
}

impl Probe {
    /// Establishes a connection across the link; `None` if the link lets none through at present.
    pub(crate) async fn open(proxy: Arc<Proxy>) -> io::Result<Option<Probe>> {
        if proxy.forward.gate.shape().cut {
            return Ok(None);
        }

        let (entrance, address) = listen().await?;
        let stream = TcpStream::connect(address).await?;
        let (inbound, _) = entrance.accept().await?;
        stream.set_nodelay(true)?;
        inbound.set_nodelay(true)?;

        let mut carrier = JoinSet::new();
        carrier.spawn(proxy.carry_probe(inbound));
        Ok(Some(Probe {
            stream,
            _carrier: carrier,
        }))
    }

    /// Sends bytes; they wait in buffers if the link does not take them.
    pub(crate) async fn send(&mut self, bytes: usize) -> io::Result<()> {
        self.stream.write_all(&vec![b'?'; bytes]).await
    }

    /// Waits until `bytes` bytes have arrived, and returns how long that took. After the deadline
    /// it returns `None`, and discards the bytes read so far.
    pub(crate) async fn hear(&mut self, bytes: usize, deadline: Duration) -> Option<Duration> {
        let since = Instant::now();
        let mut heard = vec![0; bytes];
        let reading = self.stream.read_exact(&mut heard);
        timeout(deadline, reading).await.ok()?.ok()?;
        Some(since.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use testimony_engine::fault::links::Shape;

    use super::*;
    use crate::link::proxy::Way;

    #[tokio::test]
    async fn a_probes_byte_waits_in_a_cut_link_until_the_heal() {
        let way = Way::new();
        let proxy = Proxy::new(Arc::clone(&way), Way::new(), 1);
        let cut = Shape {
            cut: true,
            ..Shape::default()
        };
        let mut probe = Probe::open(Arc::clone(&proxy)).await.unwrap().unwrap();
        way.gate.set(cut);
        assert!(Probe::open(proxy).await.unwrap().is_none());
        probe.send(1).await.unwrap();
        assert_eq!(probe.hear(1, Duration::from_millis(30)).await, None);

        way.gate.set(Shape::default());
        assert!(probe.hear(1, Duration::from_secs(30)).await.is_some());
    }
}
