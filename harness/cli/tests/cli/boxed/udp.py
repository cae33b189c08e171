"""Checks that UDP behaves as on Linux, although the supervisor carries it in the box."""

import ctypes
import errno
import select
import socket
from collections.abc import Callable
from socket import AF_INET6, MSG_DONTWAIT, MSG_PEEK, SOCK_DGRAM


def bound() -> socket.socket:
    made = socket.socket(type=SOCK_DGRAM)
    made.bind(("127.0.0.1", 0))
    made.settimeout(20)
    return made


def fails_with(number: int, act: Callable[[], object]) -> None:
    try:
        act()
    except OSError as error:
        assert error.errno == number, error
    else:
        raise AssertionError(errno.errorcode[number])


ear, one, other = bound(), bound(), socket.socket(type=SOCK_DGRAM)
there = ear.getsockname()
one.sendto(b"first", there)
other.sendmsg([b"sec", b"ond"], [], 0, there)
one.sendto(b"", there)
assert ear.recvfrom(9, MSG_PEEK) == (b"first", one.getsockname())
assert ear.recvfrom(3) == (b"fir", one.getsockname())
assert ear.recvmsg(9) == (b"second", [], 0, ("127.0.0.1", other.getsockname()[1]))
assert ear.recvfrom(9) == (b"", one.getsockname())
assert not select.select([ear], [], [], 0)[0]
fails_with(errno.EAGAIN, lambda: other.recv(1, MSG_DONTWAIT))
fails_with(errno.EMSGSIZE, lambda: one.sendto(bytes(65508), there))
fails_with(errno.EDESTADDRREQ, lambda: one.send(b"x"))
fails_with(errno.EADDRINUSE, lambda: socket.socket(type=SOCK_DGRAM).bind(there))

# A connected socket hears only its partner, and learns that the partner's port is closed.
one.connect(there)
assert one.getpeername() == there
other.sendto(b"stranger", one.getsockname())
ear.sendto(b"partner", one.getsockname())
assert one.recv(9, MSG_DONTWAIT) == b"partner"
ear.close()
one.send(b"gone")
fails_with(errno.ECONNREFUSED, lambda: one.recv(9))

both = socket.socket(AF_INET6, SOCK_DGRAM)
both.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
both.bind(("::", there[1]))
other.sendto(b"mapped", there)
assert both.recvfrom(9)[1][0] == "::ffff:127.0.0.1"

# A disconnected socket forgets its source address. glibc relies on that to sort wildcard addresses.
other.connect(there)
assert other.getsockname()[0] == "127.0.0.1"
assert ctypes.CDLL(None).connect(other.fileno(), bytes(16), 16) == 0
assert other.getsockname()[0] == "0.0.0.0"
assert socket.getaddrinfo(None, 80, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
