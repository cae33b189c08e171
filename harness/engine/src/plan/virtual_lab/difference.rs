//! The known ways in which the virtual lab behaves unlike Linux.

/// A known way in which the virtual lab behaves unlike Linux. A run's result lists the
/// differences that it has met.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "`stored` describes each variant")]
pub enum Difference {
    AnonymousChild,
    ControlMessages,
    EarlyBrokenPipe,
    FullSocket,
    Interfaces,
    Multicast,
    OtherFamily,
    OtherProtocol,
    Reuse,
    ShutForReading,
    SocketList,
    Splice,
    TcpInfo,
    TerminalStop,
    TimeWait,
}

impl Difference {
    /// Describes this difference between the deterministic sandbox (the "box") and real Linux.
    ///
    /// Plans and JSON results store the sentence as an identifier, so it must never change.
    pub fn stored(self) -> &'static str {
        match self {
            Difference::AnonymousChild => {
                "the SIGCHLD for a child that stopped or continued did not name the child; on \
                 Linux it does"
            }
            Difference::ControlMessages => {
                "a UDP socket asked for control messages, such as IP_PKTINFO, and got none"
            }
            Difference::EarlyBrokenPipe => {
                "sendfile or sendmmsg to a closed peer failed with EPIPE; Linux accepts the first \
                 such call"
            }
            Difference::FullSocket => {
                "a TCP socket was full or nearly so; it holds at most about 400 kB in the box, and \
                 megabytes on Linux"
            }
            Difference::Interfaces => {
                "a list of the network interfaces showed only 127.0.0.1, and not the node's address"
            }
            Difference::Multicast => "a datagram for broadcast or multicast was refused",
            Difference::OtherFamily => {
                "a connected UDP socket turned to the other family of addresses, and kept its \
                 source address; Linux has one for each family"
            }
            Difference::OtherProtocol => {
                "a socket for another protocol than TCP or UDP was refused"
            }
            Difference::Reuse => {
                "a TCP socket was used for bind, listen or connect after its connection had ended; \
                 Linux may answer those calls otherwise"
            }
            Difference::ShutForReading => {
                "bytes for a peer that had called shutdown(SHUT_RD) were dropped; Linux delivers \
                 them"
            }
            Difference::SocketList => "/proc/net/tcp listed the listeners, but no connections",
            Difference::Splice => "splice from or to a file was refused with EINVAL",
            Difference::TcpInfo => {
                "TCP_INFO gave the true state of a socket, but fixed times and sizes, and no counts"
            }
            Difference::TerminalStop => {
                "SIGTSTP, SIGTTIN or SIGTTOU did not stop a process; only SIGSTOP does in the box"
            }
            Difference::TimeWait => {
                "a port with earlier connections was bound without SO_REUSEADDR; Linux may fail \
                 that with EADDRINUSE until a minute after they end"
            }
        }
    }

    /// What a report says of a stored difference. One of a later release is shown as it is stored.
    pub fn in_words(stored: &str) -> &str {
        // The manual does not know the box, which these two sentences name.
        let mut reworded = [Difference::FullSocket, Difference::TerminalStop].into_iter();
        match reworded.find(|difference| difference.stored() == stored) {
            Some(Difference::FullSocket) => {
                "a TCP socket was full or nearly so; it holds at most about 400 kB in the virtual \
                 lab, and megabytes on Linux"
            }
            Some(Difference::TerminalStop) => {
                "SIGTSTP, SIGTTIN or SIGTTOU did not stop a process; only SIGSTOP does in the \
                 virtual lab"
            }
            _ => stored,
        }
    }
}
