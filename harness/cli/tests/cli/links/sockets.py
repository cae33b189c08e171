"""What TCP does between two programs: `sockets.py NODE IP PEER_PORT PEERS`, on n1 and on n2.

Both run each case twice, once as the side that acts, and print its name if it went as on Linux.
"""

import errno
import select
import socket
import struct
import sys
import time
from select import POLLHUP, POLLIN

PATIENCE = 30
PIECE = bytes(range(256)) * 256


def read_all(it):
    with it.makefile("rb") as stream:
        return stream.read()


def error_of(act, *arguments):
    try:
        act(*arguments)
    except OSError as error:
        return error.errno
    return None


def wait_for(it, event):
    poller = select.poll()
    poller.register(it, event)
    assert poller.poll(PATIENCE * 1000)


def abort(it):
    it.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    it.close()


def exchange(number=0):
    """Waits until the other side has come as far, and returns its number."""
    control.sendall(struct.pack("q", number))
    return struct.unpack("q", control.recv(8))[0]


def fill(it):
    """Sends until the window stays full, and returns how many bytes that took."""
    sent = 0
    it.setblocking(False)
    while select.select([], [it], [], 0.2)[1]:
        sent += it.send(PIECE[sent % len(PIECE) :])
        assert sent < 100 << 20, "a receiver that never reads has to stop its sender"
    return sent


def a_reply_follows_a_half_close(it, acts):
    if acts:
        it.sendall(b"request")
        it.shutdown(socket.SHUT_WR)
        assert read_all(it) == b"reply"
    else:
        assert read_all(it) == b"request"
        it.sendall(b"reply")


def a_full_window_and_a_close_behind_it_lose_nothing(it, acts):
    if acts:
        sent = fill(it)
        it.close()
        exchange(sent)
    else:
        sent = exchange()
        assert read_all(it) == (PIECE * (sent // len(PIECE) + 1))[:sent]


def a_reset_is_an_error_after_the_bytes_before_it(it, acts):
    if acts:
        it.sendall(b"last")
        exchange()
        abort(it)
    else:
        wait_for(it, POLLIN)
        exchange()
        wait_for(it, POLLHUP)
        assert it.recv(9) == b"last"
        assert error_of(it.recv, 9) == errno.ECONNRESET


def a_close_with_unread_bytes_is_a_reset(it, acts):
    if acts:
        wait_for(it, POLLIN)
    else:
        it.sendall(b"unread")
        assert error_of(it.recv, 9) == errno.ECONNRESET


def bytes_for_a_closed_peer_are_answered_with_a_reset(it, acts):
    if not acts:
        assert it.recv(9) == b""
        it.sendall(b"late")
        wait_for(it, POLLHUP)
        assert error_of(it.send, b"later") == errno.EPIPE


def a_reset_follows_a_half_close(it, acts):
    if acts:
        it.shutdown(socket.SHUT_WR)
        exchange()
        abort(it)
    else:
        assert it.recv(9) == b""
        exchange()
        wait_for(it, POLLHUP)
        assert error_of(it.send, b"late") == errno.EPIPE


def a_reset_overtakes_full_windows(it, acts):
    fill(it)
    exchange()
    if acts:
        abort(it)
    else:
        wait_for(it, POLLHUP)
        assert error_of(it.send, b"late") == errno.ECONNRESET


def connect():
    if node == "n1":
        return listener.accept()[0]
    return socket.create_connection(dict(p.split("=") for p in peers.split(","))["n1"].split(":"))


def meet():
    """Connects until n1 greets. A proxy accepts a connection even before n1 listens."""
    while True:
        try:
            it = connect()
            it.sendall(b"!")
            if it.recv(1):
                return it
        except OSError:
            time.sleep(0.02)


node, ip, peer_port, peers = sys.argv[1:]
socket.setdefaulttimeout(PATIENCE)
listener = socket.create_server((ip, int(peer_port))) if node == "n1" else None
control = meet()
for case in [
    a_reply_follows_a_half_close,
    a_full_window_and_a_close_behind_it_lose_nothing,
    a_reset_is_an_error_after_the_bytes_before_it,
    a_close_with_unread_bytes_is_a_reset,
    bytes_for_a_closed_peer_are_answered_with_a_reset,
    a_reset_follows_a_half_close,
    a_reset_overtakes_full_windows,
]:
    for actor in ["n1", "n2"]:
        with connect() as connection:
            exchange()
            case(connection, actor == node)
        exchange()
    print(case.__name__, flush=True)
