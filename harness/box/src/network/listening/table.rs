//! Lists the listeners in `/proc/net/tcp`, where scripts look with `ss` or `netstat` to learn that
//! a server is up; see proc_net_tcp in the kernel's documentation.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use testimony_engine::plan::virtual_lab::Difference;

use crate::machine::Machine;
use crate::machine::call::Call;
use crate::network::socket::{State, is_closed};
use crate::network::{Network, address};
use crate::sandbox::facts::USER;
use crate::terms::requests::Host;

const HEADING: &str = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   \
                       uid  timeout inode\n";

impl Network {
    /// Generates `/proc/net/tcp` or `/proc/net/tcp6`, with a row for each listener that the
    /// caller's host can see. Returns `None` for any other file `name`.
    pub(crate) fn table_of_listeners(
        &self,
        machine: &mut Machine,
        call: &Call,
        name: &Path,
    ) -> Option<String> {
        let is_v6 = match name.to_str()? {
            "tcp" => false,
            "tcp6" => true,
            _ => return None,
        };
        machine.journal.note_difference(Difference::SocketList);

        let host = machine.thread(call.thread).ok()?.host;
        let mut text = HEADING.to_owned();
        for (row, listener) in self.listeners_visible_to(host, is_v6).iter().enumerate() {
            text += &format_row(row, listener.local, listener.inode, is_v6);
        }
        Some(text)
    }

    /// Lists the open listeners of one IP version that `host` can see, the oldest first.
    fn listeners_visible_to(&self, host: Host, is_v6: bool) -> Vec<ListenerRow> {
        let mut listeners = Vec::new();
        for (&(_, inode), &index) in &self.indexes {
            let socket = &self.sockets[index];
            let Some(local) = socket.local else {
                continue;
            };
            let is_visible_to_host =
                self.port(index, local.port()) == self.hosts.port(host, local.port(), false);
            let is_listed = socket.is_listening && socket.is_v6 == is_v6 && is_visible_to_host;
            if is_listed && is_closed(index, socket) == Ok(false) {
                listeners.push(ListenerRow {
                    index,
                    local,
                    inode,
                });
            }
        }

        // The numbers of inodes differ between runs, so they must not decide the order.
        listeners.sort();
        listeners
    }
}

/// A listening socket in the table. Rows sort by the socket's index.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ListenerRow {
    index: usize,
    local: SocketAddr,
    inode: u64,
}

/// An address as the kernel prints it: in words of 32 bits, each in the processor's byte order.
fn in_hex(address: SocketAddr, is_v6: bool) -> String {
    let bytes = match address.ip() {
        IpAddr::V4(ip) if is_v6 => ip.to_ipv6_mapped().octets().to_vec(),
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    };
    let (words, _) = bytes.as_chunks();
    let words = words
        .iter()
        .map(|word| format!("{:08X}", u32::from_ne_bytes(*word)));
    format!("{}:{:04X}", String::from_iter(words), address.port())
}

/// Formats the line of an idle listener.
fn format_row(row: usize, local: SocketAddr, inode: u64, is_v6: bool) -> String {
    let own = in_hex(local, is_v6);
    let peer = in_hex(address::unspecified(is_v6), is_v6);
    let state = State::Listen as u8;
    format!(
        "{row:4}: {own} {peer} {state:02X} 00000000:00000000 00:00000000 00000000 {USER:5} \
         0 {inode} 1 0000000000000000 100 0 0 10 0\n"
    )
}
