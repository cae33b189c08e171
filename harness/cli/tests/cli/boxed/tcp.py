"""Checks that TCP behaves as on Linux where the Unix sockets that carry it in the box would not."""

from __future__ import annotations

import errno
import os
import select
import signal
import socket
import struct
import time
from collections.abc import Callable
from select import POLLERR, POLLHUP, POLLIN, POLLRDHUP
from socket import AF_INET, AF_INET6, SO_REUSEADDR, SO_REUSEPORT, SOL_SOCKET

ENDED = POLLIN | POLLRDHUP
RESET = ENDED | POLLHUP | POLLERR


def error_of(act: Callable[..., object], *arguments: object) -> int | None:
    try:
        act(*arguments)
    except OSError as error:
        return error.errno
    return None


def connected() -> tuple[socket.socket, socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return socket.create_connection(server.getsockname()), server.accept()[0]


def with_options(*options: int, family: int = AF_INET, only_v6: bool = False) -> socket.socket:
    made = socket.socket(family)
    for option in options:
        made.setsockopt(SOL_SOCKET, option, 1)
    if family == AF_INET6:
        made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, only_v6)
    return made


def shows(it: socket.socket, expected: int) -> None:
    """Waits until both poll and epoll report exactly these events."""
    deadline = time.monotonic() + 20
    for poller in [select.poll(), select.epoll()]:
        poller.register(it, ENDED)
        while (found := poller.poll(0)) != [(it.fileno(), expected)]:
            assert time.monotonic() < deadline, (found, expected)
            time.sleep(0.001)


def abort(it: socket.socket) -> None:
    it.setsockopt(SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    it.close()


def listeners_share_the_connections_of_a_port() -> str:
    listeners = [with_options(SO_REUSEPORT) for _ in range(4)]
    address = ("127.0.0.1", 0)
    for listener in listeners:
        listener.bind(address)
        listener.listen()
        address = listener.getsockname()
    listeners.pop(1).close()
    order = ""
    for _ in range(60):
        with socket.create_connection(address):
            [ready], _, _ = select.select(listeners, [], [])
            ready.accept()[0].close()
            order += str(listeners.index(ready))
    assert set(order) == set("012"), order
    return order


def a_port_is_in_use_unless_both_sockets_share_it() -> None:
    for ours, theirs, listens, error in [
        ([], [], False, errno.EADDRINUSE),
        ([SO_REUSEADDR], [], False, errno.EADDRINUSE),
        ([SO_REUSEADDR], [SO_REUSEADDR], False, None),
        ([SO_REUSEADDR], [SO_REUSEADDR], True, errno.EADDRINUSE),
        ([SO_REUSEPORT], [SO_REUSEADDR], True, errno.EADDRINUSE),
        ([SO_REUSEPORT], [SO_REUSEPORT], True, None),
    ]:
        with with_options(*theirs) as holder, with_options(*ours) as it:
            holder.bind(("127.0.0.1", 0))
            if listens:
                holder.listen()
            assert error_of(it.bind, ("0.0.0.0", holder.getsockname()[1])) == error
    one, other, third = with_options(SO_REUSEADDR), with_options(SO_REUSEADDR), with_options()
    one.bind(("127.0.0.1", 0))
    other.bind(address := one.getsockname())
    one.listen()
    assert error_of(other.listen) == errno.EADDRINUSE
    with_options().bind(("127.0.0.2", address[1]))
    with one.dup():
        one.close()
        other.close()
        assert error_of(third.bind, address) == errno.EADDRINUSE
    third.bind(address)


def a_listener_for_ipv6_alone_leaves_ipv4_to_another() -> None:
    for only_v6 in [False, True]:
        with with_options() as other, with_options(SO_REUSEADDR) as holder:
            holder.bind(("", 0))
            port = holder.getsockname()[1]
            listener = with_options(SO_REUSEADDR, family=AF_INET6, only_v6=only_v6)
            listener.bind(("::", port))
            listener.listen()
            assert other.connect_ex(("127.0.0.1", port)) == (errno.ECONNREFUSED if only_v6 else 0)
            assert error_of(holder.listen) == (None if only_v6 else errno.EADDRINUSE)
            socket.create_connection(("::1", port)).close()


def a_close_is_no_hang_up_until_a_send_is_answered_with_a_reset() -> None:
    it, peer = connected()
    peer.sendall(b"last")
    peer.close()
    shows(it, ENDED)
    for poller, timeout in [(select.poll(), 10), (select.epoll(), 0.01)]:
        poller.register(it, 0)
        assert poller.poll(timeout) == []
    edges = select.epoll()
    edges.register(it, POLLIN | select.EPOLLET)
    assert edges.poll(20) == [(it.fileno(), POLLIN)]
    assert it.send(b"x") == 1
    assert edges.poll(20) == [(it.fileno(), POLLIN | POLLHUP | POLLERR)]
    assert (it.recv(9), it.recv(9)) == (b"last", b"")
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGPIPE])
    assert error_of(it.send, b"x", socket.MSG_NOSIGNAL) == errno.EPIPE and not signal.sigpending()
    assert error_of(it.send, b"x") == errno.EPIPE and signal.sigpending() == {signal.SIGPIPE}
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGPIPE])
    shows(it, ENDED | POLLHUP)


def a_closed_connection_hides_no_event_of_another() -> None:
    (idle, closed), (busy, sender), poller = connected(), connected(), select.epoll()
    closed.close()
    poller.register(idle, 0)
    sender.send(b"x")
    shows(busy, POLLIN)
    poller.register(busy, POLLIN)
    assert [poller.poll(0, 1) for _ in range(3)] == [[(busy.fileno(), POLLIN)]] * 3


def shutting_both_directions_is_a_hang_up() -> None:
    for end in [socket.socket.close, lambda it: it.shutdown(socket.SHUT_RDWR)]:
        it, peer = connected()
        end(peer)
        shows(it, ENDED)
        it.shutdown(socket.SHUT_WR)
        shows(it, ENDED | POLLHUP)
        assert error_of(it.send, b"x") == errno.EPIPE


def one_call_returns_the_error_of_a_reset() -> None:
    def close_unread(peer: socket.socket) -> None:
        shows(peer, POLLIN)
        peer.close()

    for end in [abort, close_unread]:
        for ask in [
            lambda it: it.getsockopt(SOL_SOCKET, socket.SO_ERROR),
            lambda it: error_of(it.recv, 1),
            lambda it: error_of(it.send, b"x"),
        ]:
            it, peer = connected()
            if end is close_unread:
                it.send(b"x")
            end(peer)
            shows(it, RESET)
            assert ask(it) == errno.ECONNRESET
            shows(it, ENDED | POLLHUP)
            assert it.getsockopt(SOL_SOCKET, socket.SO_ERROR) == 0 and it.recv(1) == b""
            assert error_of(it.send, b"x") == errno.EPIPE
            assert error_of(it.shutdown, socket.SHUT_WR) == errno.ENOTCONN


def a_connection_ignores_addresses() -> None:
    it, peer = connected()
    assert it.sendto(b"a", it.getpeername()) == it.sendmsg([b"b"], [], 0, it.getpeername()) == 1
    assert peer.recvfrom(1) == (b"a", None) and peer.recvmsg(1) == (b"b", [], 0, None)


def tcp_info_tells_the_state() -> None:
    def state(it: socket.socket) -> int:
        return it.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 104)[0]

    it, peer = connected()
    assert state(it) == 1 and state(socket.create_server(("127.0.0.1", 0))) == 10
    peer.close()
    shows(it, ENDED)
    assert state(it) == 8


def many_small_sends_fit_unread() -> None:
    it, peer = connected()
    it.settimeout(20)
    lines = [b"%019d\n" % number for number in range(2500)]
    for line in lines:
        os.write(it.fileno(), line) if int(line) % 2 else it.sendall(line)
    it.close()
    assert peer.makefile("rb").readlines() == lines


for part in [
    listeners_share_the_connections_of_a_port,
    a_port_is_in_use_unless_both_sockets_share_it,
    a_listener_for_ipv6_alone_leaves_ipv4_to_another,
    a_close_is_no_hang_up_until_a_send_is_answered_with_a_reset,
    a_closed_connection_hides_no_event_of_another,
    shutting_both_directions_is_a_hang_up,
    one_call_returns_the_error_of_a_reset,
    a_connection_ignores_addresses,
    tcp_info_tells_the_state,
    many_small_sends_fit_unread,
]:
    print(part.__name__, part(), flush=True)
