//! The switch in the nodes' cables, between real sockets in real network namespaces.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::thread;
use std::time::{Duration, Instant};

use crate::namespace::{entered, has_nft, shell, within};
use testimony_engine::Flaws;
use testimony_lab::packets::{Counts, Switch, Treatment, plain_frames};

/// Two nodes on a bridge, each with a cable that a switch stands in.
fn lab() -> Switch {
    shell(
        "mount -t tmpfs tmpfs /run; mkdir /run/netns; ip link set lo up
         ip link add br0 type bridge; ip link set br0 up; ip addr add 10.99.0.254/24 dev br0
         for i in 1 2; do
             ip netns add n$i
             ip link add v$i type veth peer name eth0 netns n$i
             ip link add w$i type veth peer name x$i
             for end in v$i w$i x$i; do
                 echo 1 > /proc/sys/net/ipv4/conf/$end/arp_ignore
                 echo 1 > /proc/sys/net/ipv6/conf/$end/disable_ipv6
                 ip link set $end up
             done
             ip link set x$i master br0
             ip -n n$i addr add 10.99.0.$i/24 dev eth0
             ip -n n$i link set eth0 up
         done",
    );
    for number in 1..=2 {
        within(&format!("n{number}"), || plain_frames("eth0")).unwrap();
        plain_frames(&format!("x{number}")).unwrap();
    }
    let cable = |number| (format!("v{number}"), format!("w{number}"));
    Switch::start(&[cable(1), cable(2)], 7).unwrap()
}

fn address(node: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 99, 0, node)
}

fn treat_n1_to_n2(switch: &Switch, treatment: Treatment) {
    switch.treat(address(1), address(2), treatment);
}

fn counts(switch: &Switch) -> Counts {
    switch.counts(address(1), address(2))
}

/// The timeout for a datagram that must arrive.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(30);

fn socket(node: u8) -> UdpSocket {
    let socket = within(&format!("n{node}"), || {
        UdpSocket::bind((address(node), 9_000))
    });
    let socket = socket.unwrap();
    socket
        .set_read_timeout(Some(Duration::from_millis(500)))
        .unwrap();
    socket
}

/// So many datagrams may be on their way at once. The kernel keeps some 250 for a reader that is
/// not quick enough, and drops the others.
const UNHEARD_MAX: u64 = 100;

struct Received {
    /// How often the datagram with each number arrived.
    times: BTreeMap<u32, u32>,
    /// The numbers in the order of their arrival.
    order: Vec<u32>,
}

/// Sends numbered datagrams from n1 to n2, no faster than n2 reads them, and receives all that the
/// switch lets pass.
fn exchange(switch: &Switch, count: u32) -> Received {
    let from = socket(1);
    let to = socket(2);
    let before = counts(switch);
    to.set_nonblocking(true).unwrap();
    let mut order = Vec::new();
    let mut hear_until = |came: u32, unheard: u64| {
        let late = now() + Duration::from_secs(30);
        loop {
            order.extend(std::iter::from_fn(|| heard(&to)));
            let counts = counts(switch);
            let missing = deliverable(counts) - deliverable(before) - order.len() as u64;
            if counts.came - before.came >= u64::from(came) && missing <= unheard {
                break;
            }
            assert!(now() < late, "{missing} are not heard: {counts:?}");
            thread::yield_now();
        }
    };
    for number in 0..count {
        let mut datagram = [0x55; 200];
        datagram[..4].copy_from_slice(&number.to_be_bytes());
        from.send_to(&datagram, (address(2), 9_000)).unwrap();
        hear_until(number, UNHEARD_MAX);
    }
    hear_until(count, 0);
    let mut times = BTreeMap::new();
    for number in &order {
        *times.entry(*number).or_default() += 1;
    }
    Received { times, order }
}

/// The number of a datagram that has arrived, if one has.
fn heard(to: &UdpSocket) -> Option<u32> {
    let mut datagram = [0; 200];
    let length = to.recv(&mut datagram).ok()?;
    let (number, rest) = datagram.split_at(4);
    let whole = length == 200 && rest.iter().all(|byte| *byte == 0x55);
    assert!(whole, "a program saw damage");
    Some(u32::from_be_bytes(number.try_into().unwrap()))
}

/// How many datagrams reach the receiver, by the switch's counts.
fn deliverable(counts: Counts) -> u64 {
    counts.came + counts.doubled - counts.lost - counts.damaged
}

/// How long a datagram takes from one node to the other and back.
fn round_trip() -> Duration {
    let first = socket(1);
    let other = socket(2);
    // A busy kernel takes a while to see that a cable was plugged in.
    for socket in [&first, &other] {
        socket.set_read_timeout(Some(ARRIVAL_TIMEOUT)).unwrap();
    }
    let mut datagram = [0; 8];
    let since = now();
    first.send_to(&datagram, (address(2), 9_000)).unwrap();
    let (_, from) = other.recv_from(&mut datagram).unwrap();
    other.send_to(&datagram, from).unwrap();
    first.recv(&mut datagram).unwrap();
    since.elapsed()
}

#[expect(
    clippy::disallowed_methods,
    reason = "what is measured is how long frames take"
)]
fn now() -> Instant {
    Instant::now()
}

/// How many packets n2's kernel dropped because their checksums were wrong.
fn dropped_for_checksums() -> u64 {
    let table = within("n2", || {
        std::fs::read_to_string("/proc/thread-self/net/snmp")
    });
    let table = table.unwrap();
    let of = |protocol: &str, field: &str| -> u64 {
        let mut rows = table.lines().filter(|line| line.starts_with(protocol));
        let names = rows.next().unwrap();
        let values = rows.next().unwrap();
        let place = names.split(' ').position(|name| name == field).unwrap();
        values.split(' ').nth(place).unwrap().parse().unwrap()
    };
    of("Udp:", "InCsumErrors") + of("Ip:", "InHdrErrors") + of("Tcp:", "InCsumErrors")
}

/// Sends bytes from n1 to n2 on a connection. Returns how long they took.
fn transfer(bytes: &[u8]) -> Duration {
    let listener = within("n2", || TcpListener::bind((address(2), 9_001))).unwrap();
    let mut out = within("n1", || TcpStream::connect((address(2), 9_001))).unwrap();
    let (mut stream, _) = listener.accept().unwrap();
    let since = now();
    thread::scope(|scope| {
        scope.spawn(|| {
            out.write_all(bytes).unwrap();
            out.shutdown(std::net::Shutdown::Write).unwrap();
        });
        let mut heard = Vec::new();
        stream.read_to_end(&mut heard).unwrap();
        assert!(heard == bytes, "what arrived is not what was sent");
    });
    since.elapsed()
}

#[test]
fn an_untouched_link_loses_nothing_and_keeps_the_order() {
    if !entered("packets::an_untouched_link_loses_nothing_and_keeps_the_order") {
        return;
    }
    let switch = lab();
    treat_n1_to_n2(&switch, Treatment::default());
    let Received { times, order } = exchange(&switch, 500);
    assert!(times.len() == 500 && order.is_sorted());
    transfer(&vec![7; 4 << 20]);
    assert_eq!(switch.failure(), None);
}

#[test]
fn frames_arrive_later_by_the_delay_and_only_in_its_direction() {
    if !entered("packets::frames_arrive_later_by_the_delay_and_only_in_its_direction") {
        return;
    }
    let switch = lab();
    let delay = Duration::from_millis(40);
    // A busy machine makes many round trips late, but a delay makes all of them late.
    let is_ever_quicker_than = |limit| (0..200).any(|_| round_trip() < limit);
    assert!(is_ever_quicker_than(delay));
    treat_n1_to_n2(
        &switch,
        Treatment {
            delay,
            ..Treatment::default()
        },
    );
    assert!((0..5).all(|_| round_trip() >= delay));
    assert!(is_ever_quicker_than(delay * 2));
    treat_n1_to_n2(&switch, Treatment::default());
    assert!(is_ever_quicker_than(delay));
    assert!(counts(&switch).delayed >= 5);
}

#[test]
fn datagrams_are_lost_doubled_and_overtaken_as_counted() {
    if !entered("packets::datagrams_are_lost_doubled_and_overtaken_as_counted") {
        return;
    }
    let switch = lab();
    let lateness = Duration::from_millis(30);
    let flaws = Flaws {
        lost: 20,
        doubled: 10,
        late: 10,
        lateness,
    };
    treat_n1_to_n2(
        &switch,
        Treatment {
            flaws,
            ..Treatment::default()
        },
    );
    let Received { times, order } = exchange(&switch, 1_000);
    let seen = times.len();
    let twice = times.values().filter(|times| **times == 2).count();
    let counts = counts(&switch);
    assert_eq!(1_000 - seen as u64, counts.lost);
    assert_eq!(twice as u64, counts.doubled);
    assert!((150..250).contains(&counts.lost) && (50..110).contains(&counts.doubled));
    assert!(!order.is_sorted());
    treat_n1_to_n2(&switch, Treatment::default());
    assert_eq!(
        exchange(&switch, 200).times.len(),
        200,
        "something is lost after the heal"
    );
}

#[test]
fn damaged_frames_are_dropped_by_checksums_and_no_program_sees_them() {
    if !entered("packets::damaged_frames_are_dropped_by_checksums_and_no_program_sees_them") {
        return;
    }
    let switch = lab();
    treat_n1_to_n2(
        &switch,
        Treatment {
            damaged: 20,
            ..Treatment::default()
        },
    );
    let Received { times, .. } = exchange(&switch, 1_000);
    let damaged = counts(&switch).damaged;
    let missing = 1_000 - times.len() as u64;
    assert!((150..250).contains(&damaged) && missing == damaged);
    assert!(dropped_for_checksums() > 0 && dropped_for_checksums() <= damaged);
    treat_n1_to_n2(
        &switch,
        Treatment {
            damaged: 2,
            ..Treatment::default()
        },
    );
    let bytes: Vec<u8> = (0..1_000_000_u32)
        .map(|number| number.to_be_bytes()[3])
        .collect();
    transfer(&bytes);
    assert!(
        counts(&switch).damaged > damaged,
        "large segments are not damaged"
    );
}

#[test]
fn few_bytes_pass_a_throttled_link() {
    if !entered("packets::few_bytes_pass_a_throttled_link") {
        return;
    }
    let switch = lab();
    let bytes = vec![1; 200_000];
    let free = transfer(&bytes);
    let bytes_per_second = Some(200_000);
    treat_n1_to_n2(
        &switch,
        Treatment {
            bytes_per_second,
            ..Treatment::default()
        },
    );
    let throttled = transfer(&bytes);
    assert!(throttled >= Duration::from_secs(1), "headers count as well");
    assert!(free * 10 < throttled);
}

#[test]
fn a_cut_in_the_bridge_holds_while_frames_are_delayed() {
    if !has_nft() {
        return;
    }
    if !entered("packets::a_cut_in_the_bridge_holds_while_frames_are_delayed") {
        return;
    }
    let switch = lab();
    let delay = Duration::from_millis(20);
    treat_n1_to_n2(
        &switch,
        Treatment {
            delay,
            ..Treatment::default()
        },
    );
    assert!(round_trip() >= delay);
    shell(
        "nft -f - <<END
         table bridge lab {
             chain lab_forward {
                 type filter hook forward priority 0
                 ip saddr 10.99.0.1 ip daddr 10.99.0.2 counter drop
             }
         }
END",
    );
    let from = socket(1);
    let to = socket(2);
    to.set_nonblocking(true).unwrap();
    for _ in 0..20 {
        from.send_to(&[0x55; 200], (address(2), 9_000)).unwrap();
    }
    let late = now() + Duration::from_secs(30);
    while !shell("nft list chain bridge lab lab_forward").contains("packets 20 ") {
        assert!(now() < late, "the cut has not seen all that was sent");
    }
    assert_eq!(heard(&to), None);
    drop((from, to));
    shell("nft flush chain bridge lab lab_forward");
    assert_eq!(exchange(&switch, 20).times.len(), 20);
    assert!(round_trip() >= delay);
}
