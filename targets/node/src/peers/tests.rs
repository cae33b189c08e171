//! Two ends of the transport, and a network between them that misbehaves.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout, timeout_at};

use super::*;

const DEADLINE: Duration = Duration::from_secs(10);
const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);

/// One end of the transport.
struct End {
    transport: Transport,
    inbox: UnboundedReceiver<(NodeId, String)>,
}

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

fn start(me: NodeId, listener: TcpListener, peer: NodeId, address: SocketAddr) -> End {
    let (sender, inbox) = unbounded_channel();
    let deliver = Arc::new(move |from, message: String| drop(sender.send((from, message))));
    let transport = Transport::start(
        me,
        listener,
        &BTreeMap::from([(peer, address)]),
        decode,
        deliver,
    );
    End { transport, inbox }
}

impl End {
    async fn hear(&mut self) -> String {
        let heard = timeout(DEADLINE, self.inbox.recv()).await;
        let (_, message) = heard.expect("a message within the deadline").unwrap();
        message
    }

    /// Asserts that `text` does not arrive for 150 ms. Other messages are ignored.
    async fn hears_none_of(&mut self, text: &str) {
        let deadline = Instant::now() + Duration::from_millis(150);
        while let Ok(heard) = timeout_at(deadline, self.inbox.recv()).await {
            let (_, message) = heard.unwrap();
            assert_ne!(message, text);
        }
    }

    /// Sends `text` repeatedly until the other end receives it, and returns how often it was sent.
    /// A time in which the machine did not run the test counts as one send.
    async fn reach(&self, to: NodeId, other: &mut End, text: &str) -> u32 {
        let mut sends = 0;
        let mut again = interval(Duration::from_millis(10));
        again.set_missed_tick_behavior(MissedTickBehavior::Delay);
        timeout(DEADLINE, async {
            loop {
                tokio::select! {
                    _ = again.tick() => {
                        self.transport.sender.send(to, &text);
                        sends += 1;
                    }
                    heard = other.inbox.recv() => {
                        let (_, message) = heard.unwrap();
                        if message == text {
                            return sends;
                        }
                    }
                }
            }
        })
        .await
        .expect("the other end hears within the deadline")
    }
}

/// How a proxy treats its current connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ProxyMode {
    Open,
    /// Carries nothing back.
    NothingBack,
    /// Carries nothing and closes nothing. A connection that was used in this mode stays dead.
    Dead,
}

/// A network between a sender and `destination`.
async fn network(
    destination: SocketAddr,
) -> (SocketAddr, Arc<watch::Sender<ProxyMode>>, JoinSet<()>) {
    let (listener, address) = listen().await;
    let mode = Arc::new(watch::Sender::new(ProxyMode::Open));
    let mut tasks = JoinSet::new();
    let modes = Arc::clone(&mode);
    tasks.spawn(async move {
        let mut connections = JoinSet::new();
        loop {
            let (inbound, _) = listener.accept().await.unwrap();
            let modes = Arc::clone(&modes);
            connections.spawn(async move {
                let outbound = TcpStream::connect(destination).await.unwrap();
                let (mut from_sender, mut to_sender) = inbound.into_split();
                let (mut from_receiver, mut to_receiver) = outbound.into_split();
                let dead = Arc::new(AtomicBool::new(false));
                tokio::join!(
                    carry(
                        &mut from_sender,
                        &mut to_receiver,
                        &modes,
                        &dead,
                        &[ProxyMode::Dead]
                    ),
                    carry(
                        &mut from_receiver,
                        &mut to_sender,
                        &modes,
                        &dead,
                        &[ProxyMode::Dead, ProxyMode::NothingBack]
                    ),
                );
            });
        }
    });
    (address, mode, tasks)
}

/// Copies bytes in one direction, and holds them while the proxy's mode is one of `blocking`.
async fn carry(
    from: &mut (impl AsyncReadExt + Unpin),
    to: &mut (impl AsyncWriteExt + Unpin),
    modes: &watch::Sender<ProxyMode>,
    dead: &AtomicBool,
    blocking: &[ProxyMode],
) {
    let mut bytes = [0; 4096];
    let mut changes = modes.subscribe();
    loop {
        let Ok(count @ 1..) = from.read(&mut bytes).await else {
            return;
        };
        if *modes.borrow() == ProxyMode::Dead {
            dead.store(true, Ordering::SeqCst);
        }
        if dead.load(Ordering::SeqCst) {
            std::future::pending::<()>().await;
        }
        changes
            .wait_for(|mode| !blocking.contains(mode))
            .await
            .unwrap();
        if to.write_all(&bytes[..count]).await.is_err() {
            return;
        }
    }
}

#[tokio::test]
async fn messages_arrive_in_order_and_are_counted() {
    let (first_listener, first_address) = listen().await;
    let (second_listener, second_address) = listen().await;
    let first = start(ONE, first_listener, TWO, second_address);
    let mut second = start(TWO, second_listener, ONE, first_address);
    for number in 0..100 {
        first.transport.sender.send(TWO, &number.to_string());
    }
    for number in 0..100 {
        assert_eq!(second.hear().await, number.to_string());
    }
    assert_eq!(first.transport.counters.read().sent[&TWO], 100);
    assert_eq!(second.transport.counters.read().received[&ONE], 100);
    assert_eq!(second.transport.counters.read().sent[&ONE], 0);
}

#[tokio::test]
async fn a_restarted_peer_is_reached_again() {
    let (first_listener, first_address) = listen().await;
    let (second_listener, second_address) = listen().await;
    let first = start(ONE, first_listener, TWO, second_address);
    let mut second = start(TWO, second_listener, ONE, first_address);
    first.reach(TWO, &mut second, "before").await;
    drop(second);
    let again = timeout(DEADLINE, async {
        loop {
            if let Ok(listener) = TcpListener::bind(second_address).await {
                return listener;
            }
            tokio::task::yield_now().await;
        }
    });
    let mut second = start(TWO, again.await.unwrap(), ONE, first_address);
    let sends = first.reach(TWO, &mut second, "after").await;
    assert!(sends < 200, "{sends}");
}

#[tokio::test]
async fn a_silently_dead_connection_is_noticed_and_replaced() {
    let (first_listener, first_address) = listen().await;
    let (second_listener, second_address) = listen().await;
    let (proxy, mode, _network) = network(second_address).await;
    let first = start(ONE, first_listener, TWO, proxy);
    let mut second = start(TWO, second_listener, ONE, first_address);
    first.reach(TWO, &mut second, "before").await;
    mode.send_replace(ProxyMode::Dead);
    // The network is healed only when it has swallowed something, so that the connection is dead.
    for _ in 0..3 {
        first.transport.sender.send(TWO, &"swallowed");
        second.hears_none_of("swallowed").await;
    }
    mode.send_replace(ProxyMode::Open);
    let sends = first.reach(TWO, &mut second, "after").await;
    assert!(sends < 200, "{sends}");
}

#[tokio::test]
async fn messages_flow_although_nothing_comes_back() {
    let (first_listener, first_address) = listen().await;
    let (second_listener, second_address) = listen().await;
    let (proxy, mode, _network) = network(second_address).await;
    mode.send_replace(ProxyMode::NothingBack);
    let first = start(ONE, first_listener, TWO, proxy);
    let mut second = start(TWO, second_listener, ONE, first_address);
    first.reach(TWO, &mut second, "first").await;
    // Keep sending for several times as long as a connection may be silent.
    let mut pace = interval(Duration::from_millis(10));
    for number in 0..100 {
        pace.tick().await;
        first.transport.sender.send(TWO, &number.to_string());
    }
    let mut missing: Vec<String> = (0..100).rev().map(|number| number.to_string()).collect();
    while let Some(expected) = missing.pop() {
        while second.hear().await != expected {}
    }
}

#[tokio::test]
async fn a_peer_that_never_reads_does_not_block_the_sender() {
    let (first_listener, _) = listen().await;
    let (_deaf, second_address) = listen().await;
    let first = start(ONE, first_listener, TWO, second_address);
    // More than the outbox and the socket's buffers hold.
    let text = "x".repeat(100_000);
    let count = 400;
    for _ in 0..count {
        first.transport.sender.send(TWO, &text);
        tokio::task::yield_now().await;
    }
    let sent = first.transport.counters.read().sent[&TWO];
    assert!(sent < count, "the peer cannot have taken all of it");
}

#[tokio::test]
async fn a_connection_for_somebody_else_is_closed() {
    let (second_listener, second_address) = listen().await;
    let (_one, first_address) = listen().await;
    let _second = start(TWO, second_listener, ONE, first_address);
    let hellos = [
        (ONE, NodeId(3), wire::VERSION),
        (NodeId(9), TWO, wire::VERSION),
        (ONE, TWO, 99),
    ];
    for (from, to, version) in hellos {
        let mut stream = TcpStream::connect(second_address).await.unwrap();
        let hello = wire::encode_small(&Frame::Hello { from, to, version });
        stream.write_all(&hello).await.unwrap();
        let read = timeout(DEADLINE, stream.read(&mut [0; 16])).await.unwrap();
        assert!(
            matches!(read, Ok(0) | Err(_)),
            "{from} {to} {version}: {read:?}"
        );
    }
}

#[tokio::test]
async fn a_newer_connection_closes_the_older_one_at_its_first_message() {
    let (second_listener, second_address) = listen().await;
    let (_one, first_address) = listen().await;
    let mut second = start(TWO, second_listener, ONE, first_address);
    let hello = Frame::Hello {
        from: ONE,
        to: TWO,
        version: wire::VERSION,
    };
    let mut older = TcpStream::connect(second_address).await.unwrap();
    older.write_all(&wire::encode_small(&hello)).await.unwrap();
    older
        .write_all(&wire::encode(&Frame::Message("old")).unwrap())
        .await
        .unwrap();
    assert_eq!(second.hear().await, "old");
    let mut newer = TcpStream::connect(second_address).await.unwrap();
    newer.write_all(&wire::encode_small(&hello)).await.unwrap();
    newer
        .write_all(&wire::encode_small(&Frame::Ping))
        .await
        .unwrap();
    assert_ne!(newer.read(&mut [0; 64]).await.unwrap(), 0);
    older
        .write_all(&wire::encode(&Frame::Message("still")).unwrap())
        .await
        .unwrap();
    assert_eq!(second.hear().await, "still");
    newer
        .write_all(&wire::encode(&Frame::Message("new")).unwrap())
        .await
        .unwrap();
    assert_eq!(second.hear().await, "new");
    let end = timeout(DEADLINE, older.read(&mut [0; 16]))
        .await
        .expect("closed in time");
    assert!(matches!(end, Ok(0) | Err(_)), "{end:?}");
}
