//! Reads the addresses of an Ethernet frame, and corrupts one.

use std::net::Ipv4Addr;

use testimony_engine::Chance;

/// Where the network layer begins in an Ethernet frame.
const NETWORK: usize = 14;
/// The type of a frame that holds an IPv4 packet.
const IPV4: [u8; 2] = [0x08, 0x00];

/// Where an IPv4 packet comes from and goes to; `None` if the frame holds none.
pub(super) fn ip_addresses(frame: &[u8]) -> Option<(Ipv4Addr, Ipv4Addr)> {
    let packet = frame.get(NETWORK..)?;
    if frame[12..NETWORK] != IPV4 {
        return None;
    }
    let address = |at: usize| -> Option<Ipv4Addr> {
        let octets: [u8; 4] = packet.get(at..at + 4)?.try_into().ok()?;
        Some(octets.into())
    };
    Some((address(12)?, address(16)?))
}

/// The TCP or UDP payload of the IPv4 packet in a frame (RFC 791, 9293 and 768).
pub(super) fn payload(frame: &[u8]) -> Option<&[u8]> {
    const TCP: u8 = 6;
    const UDP: u8 = 17;
    let packet = frame.get(NETWORK..)?;
    let ip_header = 4 * usize::from(packet.first()? & 0x0f);
    let length = u16::from_be_bytes([*packet.get(2)?, *packet.get(3)?]);
    let header = match *packet.get(9)? {
        TCP => 4 * usize::from(packet.get(ip_header + 12)? >> 4),
        UDP => 8,
        _ => return None,
    };
    packet.get(ip_header + header..usize::from(length))
}

/// Flips one bit, anywhere behind the Ethernet header. The checksums of IP, TCP and UDP notice
/// every single bit, so the receiver's kernel drops such a frame and no program ever sees it.
pub(super) fn damage(frame: &mut [u8], chance: &mut Chance) {
    let Some(packet) = frame.get_mut(NETWORK..) else {
        return;
    };
    let at = chance.index(packet.len());
    if let Some(byte) = packet.get_mut(at) {
        *byte ^= 1 << chance.below(8);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: [u8; 2]) -> Vec<u8> {
        let mut frame = vec![0; 60];
        frame[12..14].copy_from_slice(&kind);
        frame[26..30].copy_from_slice(&[10, 0, 0, 1]);
        frame[30..34].copy_from_slice(&[10, 0, 0, 2]);
        frame
    }

    #[test]
    fn a_bare_acknowledgement_has_an_empty_payload_and_a_torn_frame_none() {
        let mut segment = frame(IPV4);
        // 20 bytes of IP header, and 32 of TCP header.
        segment[14] = 0x45;
        segment[17] = 52;
        segment[23] = 6;
        segment[46] = 0x80;
        segment.resize(66, 0);
        segment.extend(b"hello");
        assert_eq!(payload(&segment), Some(&b""[..]));
        segment[17] = 57;
        assert_eq!(payload(&segment), Some(&b"hello"[..]));
        assert!((0..71).all(|length| payload(&segment[..length]).is_none()));
    }

    #[test]
    fn the_ends_of_a_packet_are_read_from_its_frame() {
        let ends = ip_addresses(&frame(IPV4));
        assert_eq!(ends, Some(([10, 0, 0, 1].into(), [10, 0, 0, 2].into())));
    }

    #[test]
    fn what_is_no_packet_or_a_torn_one_has_no_ends() {
        assert_eq!(ip_addresses(&frame([0x08, 0x06])), None);
        for length in 0..34 {
            assert_eq!(ip_addresses(&frame(IPV4)[..length]), None, "{length} bytes");
        }
    }

    #[test]
    fn damage_is_one_bit_and_spares_the_ethernet_header() {
        let mut chance = Chance::new(1, "test");
        for length in [0, 14, 15, 60] {
            let whole = frame(IPV4)[..length].to_vec();
            let mut damaged = whole.clone();
            damage(&mut damaged, &mut chance);
            let bits = whole
                .iter()
                .zip(&damaged)
                .map(|(a, b)| (a ^ b).count_ones());
            assert_eq!(bits.sum::<u32>(), u32::from(length > 14));
            assert_eq!(whole.get(..14), damaged.get(..14));
        }
    }
}
